package connectivity

import (
	"context"
	"net/netip"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"clusd/resmon/types"
)

// node is the Env of a check, and its cluster.
type node struct {
	types.Env
	store *store
}

func (n node) Cluster() types.Cluster { return n.store }
func (node) Status(string, uint64)    {}

// store holds one attribute.
type store struct {
	types.Cluster
	discards atomic.Bool

	mu    sync.Mutex
	value *string
}

func (s *store) Attribute(context.Context, string, types.Attribute) (string, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.value == nil {
		return "", types.ErrNoAttribute
	}
	return *s.value, nil
}

func (s *store) SetAttribute(_ context.Context, _ string, _ types.Attribute, value *string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.discards.Load() {
		s.value = value
	}
	return nil
}

func TestCheckCountsHosts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, silent := &store{}, new(atomic.Bool)
		c := &check{env: node{store: s}, resource: types.Resource{
			Clone: &types.Clone{}, Properties: types.Properties{"Hosts": []string{"192.0.2.1", "192.0.2.2", "192.0.2.3"}, "Multiplier": uint32(100)},
		}, probe: func(ctx context.Context, address netip.Addr) error {
			if last := address.As4()[3]; last == 3 || last == 2 && silent.Load() {
				<-ctx.Done()
			}
			return ctx.Err()
		}}
		after := func(d time.Duration, want string) {
			t.Helper()
			time.Sleep(d)
			if got, _ := s.Attribute(t.Context(), "", types.Attribute{}); got != want {
				t.Errorf("the attribute is %q, not %q", got, want)
			}
		}
		if err := c.Online(t.Context()); err != nil {
			t.Fatal(err)
		}
		after(0, "200")
		silent.Store(true)
		after(2*probeInterval, "200")
		s.discards.Store(true)
		after(3*probeInterval, "200")
		s.discards.Store(false)
		after(probeInterval, "100")
		if err := c.Offline(t.Context()); err != nil {
			t.Error(err)
		}
		after(time.Minute, "")
	})
}

func TestValidHosts(t *testing.T) {
	for host, want := range map[string]bool{
		"192.0.2.1": true, "fe80::1%eth0": true, "gateway": true, "gw-1.example.com.": true,
		"192.0.2.1 192.0.2.2": false, "192.0.2.256": false, "192.0.2.0/24": false, "0.0.0.0": false, "ff02::1": false, "": false,
	} {
		if validHost(host) != want {
			t.Errorf("%q: valid is %v", host, !want)
		}
	}
}
