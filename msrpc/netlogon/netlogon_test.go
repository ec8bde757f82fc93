package netlogon

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"clusd/msrpc"
	"clusd/msrpc/auth"
)

// The only reachable controller is found within the logon timeout, wherever it is in the list, and
// is tried first afterwards.
func TestControllersOutOfReach(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		hosts := make([]string, 20)
		for i := range hosts {
			hosts[i] = fmt.Sprint("dc", i)
		}
		const near = "dc19"
		d := New(Config{Domain: "CORP", Controllers: func(context.Context) ([]string, error) { return hosts, nil }})
		var tried atomic.Int32
		d.dial = func(ctx context.Context, host string) (*channel, error) {
			tried.Add(1)
			if host == near {
				return &channel{server: host}, nil
			}
			select { // like a firewall that drops packets
			case <-ctx.Done():
			case <-time.After(connectTimeout):
			}
			return nil, errors.New("no answer")
		}
		for _, limit := range []int32{int32(len(hosts)), 1} {
			ctx, cancel := context.WithTimeout(t.Context(), logonTimeout)
			tried.Store(0)
			if err := d.connect(ctx); err != nil || d.open.server != near || tried.Load() > limit {
				t.Fatalf("%v, after %d controllers, want %d at most", err, tried.Load(), limit)
			}
			cancel()
			d.open = nil
		}
	})
}

// A controller that accepts the machine account but answers no logon is tried last afterwards. One
// that only closed an idle connection is tried again.
func TestControllerWithoutAnswer(t *testing.T) {
	hosts := []string{"dc0", "dc1"}
	d := New(Config{Domain: "CORP", Controllers: func(context.Context) ([]string, error) { return hosts, nil }})
	var tried []string
	d.dial = func(_ context.Context, host string) (*channel, error) {
		tried = append(tried, host)
		near, far := net.Pipe()
		go func() {
			_, _ = far.Read(make([]byte, 1<<16))
			_ = far.Close()
		}()
		return &channel{Client: msrpc.NewClient(near), cfg: &d.cfg, server: host}, nil
	}
	logon := func() {
		if _, _, err := d.Logon(&auth.NetworkLogon{User: "alice"}); err == nil {
			t.Error("an unanswered logon succeeded")
		}
	}
	logon()
	logon()
	if err := d.connect(t.Context()); err != nil {
		t.Fatal(err)
	}
	logon() // on that connection, and on a new one
	if want := []string{"dc0", "dc1", "dc0", "dc0"}; !slices.Equal(tried, want) {
		t.Errorf("asked %v, want %v", tried, want)
	}
}
