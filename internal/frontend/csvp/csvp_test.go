package csvp

import (
	"context"
	"encoding/json"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"clusd/internal/winproto/dcom"
	"clusd/msrpc"
	"clusd/msrpc/auth"
	"clusd/opnums/admin"
)

// fakeNode has one log line for each of its messages. The last is from now, and each other is an
// hour older than the next.
type fakeNode struct {
	level    admin.Level
	messages []string
	cleanups atomic.Int32
}

func (n *fakeNode) Access(context.Context, *auth.Identity) admin.Level { return n.level }
func (*fakeNode) State() string                                        { return "the state\n" }
func (n *fakeNode) CleanUp(context.Context, bool) error                { n.cleanups.Add(1); return nil }

func (n *fakeNode) Log(since time.Time) (lines []json.RawMessage) {
	for i, m := range n.messages {
		if at := time.Now().Add(time.Duration(i+1-len(n.messages)) * time.Hour); !at.Before(since) {
			lines = append(lines, fmt.Appendf(nil, `{"time":%q,"sub":%[2]q,"message":%[2]q}`, at.Format(time.RFC3339Nano), m))
		}
	}
	return lines
}

func newServer(t *testing.T, n *fakeNode) (*Server, *dcom.Call) {
	t.Helper()
	s := New(Config{Node: n, NodeName: "N1", Dir: t.TempDir(), Share: "Logs"})
	t.Cleanup(s.Close)
	return s, &dcom.Call{Call: &msrpc.Call{Identity: &auth.Identity{User: "alice"}}}
}

func readLog(t *testing.T, s *Server, name string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(s.cfg.Dir, name))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func TestLogSelection(t *testing.T) {
	s, c := newServer(t, &fakeNode{level: admin.LevelRead, messages: []string{"oldest", "detect", "new\nline"}})
	for _, test := range []struct {
		in   typedIn
		file string
		want string // those of the words below that the file has, in order
	}{
		{typedIn{}, "N1_cluster.log", "state oldest detect new\ufffdline"},
		{typedIn{Minutes: math.MaxUint32, Flags: flagSkipState}, "N1_cluster.log", "oldest detect new\ufffdline"},
		{typedIn{Minutes: 90}, "N1_cluster.log", "state detect new\ufffdline"},
		{typedIn{Type: typeNetwork, Flags: flagSkipState}, "N1_network.log", "detect"},
	} {
		if out := s.generate(c, test.in); out.Result != dcom.OK {
			t.Fatal(out.Result)
		}
		var got []string
		for word := range strings.FieldsSeq(readLog(t, s, test.file)) {
			if word == "state" || word == "oldest" || word == "detect" || word == "new\ufffdline" {
				got = append(got, word)
			}
		}
		if strings.Join(got, " ") != test.want {
			t.Errorf("%+v: got %q, want %q", test.in, got, test.want)
		}
	}
}

func TestLogKeepsTheNewestLines(t *testing.T) {
	large := strings.Repeat("x", maxLogBytes/2)
	s, c := newServer(t, &fakeNode{level: admin.LevelRead, messages: []string{"oldest", large, large, "newest"}})
	s.generate(c, typedIn{})
	if text := readLog(t, s, "N1_cluster.log"); len(text) > maxLogBytes || strings.Contains(text, "oldest") || !strings.HasSuffix(text, "newest\r\n") {
		t.Errorf("the file has %d bytes and ends with %q", len(text), text[len(text)-20:])
	}
}

func TestMethodsCheckAccess(t *testing.T) {
	n := &fakeNode{level: admin.LevelBackup}
	s, c := newServer(t, n)
	var out dcom.ResultOut
	if err := cleanUpEvictedNode(c, s, &cleanUpIn{Timeout: 1000}, &out); err != nil || out.Result != dcom.AccessDenied || n.cleanups.Load() != 0 {
		t.Errorf("cleanup without full access: %v, %v", out.Result, err)
	}
	n.level = admin.LevelNone
	if result := s.generate(c, typedIn{}).Result; result != dcom.AccessDenied {
		t.Errorf("log without access: %v", result)
	}
}

func TestCleanupTimers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := &fakeNode{level: admin.LevelAll}
		s, c := newServer(t, n)
		expect := func(in cleanUpIn, want dcom.HRESULT, cleanups int32) {
			t.Helper()
			var out dcom.ResultOut
			if err := cleanUpEvictedNode(c, s, &in, &out); err != nil || out.Result != want || n.cleanups.Load() != cleanups {
				t.Fatalf("%+v: %v, %v after %d cleanups; want %v after %d", in, out.Result, err, n.cleanups.Load(), want, cleanups)
			}
		}
		expect(cleanUpIn{Delay: 1000, Timeout: 2000}, dcom.OK, 1)
		expect(cleanUpIn{Delay: math.MaxUint32}, dcom.InvalidArgument, 1)
		for range maxCleanups {
			expect(cleanUpIn{Delay: 60000, Timeout: 1}, errTimeout, 1)
		}
		expect(cleanUpIn{Timeout: 1}, errBusy, 1)
		time.Sleep(2 * time.Minute) // the cleanups continue after their timeouts
		expect(cleanUpIn{Delay: 60000, Timeout: 1}, errTimeout, 1+maxCleanups)
		if s.Close(); n.cleanups.Load() != 1+maxCleanups {
			t.Error("Close did not cancel the delayed cleanup")
		}
	})
}

func TestDelayedCleanupEndsWithTheAccount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := &fakeNode{level: admin.LevelAll}
		s, c := newServer(t, n)
		defer s.Close()
		c.Identity.Ended = func() error { return auth.ReasonDisabled }
		var out dcom.ResultOut
		err := cleanUpEvictedNode(c, s, &cleanUpIn{Delay: 1000, Timeout: 2000}, &out)
		if err != nil || out.Result != dcom.AccessDenied || n.cleanups.Load() != 0 {
			t.Errorf("got %v, %v after %d cleanups", out.Result, err, n.cleanups.Load())
		}
	})
}
