//go:build system || long

package resmon

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

func (n *node) routine(r Resource) uint64 {
	n.number++
	n.Do(Command{Number: n.number, Kind: Check, Resource: r, Routine: true})
	return n.number
}

func (n *node) result(number uint64) Event {
	n.t.Helper()
	return n.wait("a result", func(e Event) bool { return e.Number == number && e.Kind.ends() })
}

// A routine probe that hangs does not delay a start, and causes no stop before it.
func TestRoutineCheckYields(t *testing.T) {
	n := newNode(t, nil)
	r := n.script(`online) sleep 1000 >/dev/null 2>&1 & touch up;;
isalive) test -e up || exec sleep 1000; ! test -e down;;`)
	probe := n.routine(r)
	until(t, "the probe runs", func() (string, bool) { return n.verbs(), strings.HasSuffix(n.verbs(), "isalive") })
	start := n.do(Online, r)
	if e := n.result(probe); e.Reason != errInterrupted.Error() {
		t.Errorf("%+v", e)
	}
	if e := n.result(start); e.Kind != Onlined || n.verbs() != "open isalive online" {
		t.Errorf("%+v after %q", e, n.verbs())
	}
	if err := os.WriteFile(filepath.Join(n.dir, "down"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	n.run(Offline, r, Stopped)
}

// A probe uses the present properties, although the resource was opened with others.
func TestProbeFollowsProperties(t *testing.T) {
	n := newNode(t, nil)
	r := n.script(`isalive) exit 1;;`)
	if e := n.result(n.routine(r)); e.Kind != Stopped {
		t.Fatalf("%+v", e)
	}
	other := filepath.Join(n.dir, "other.sh")
	if err := os.WriteFile(other, []byte("#!/bin/sh\ntouch "+other+".$1\ntest $1 != isalive\n"), 0o700); err != nil {
		t.Fatal(err)
	}
	r.Properties = Properties{"ScriptFilepath": other}
	n.result(n.routine(r))
	if _, err := os.Stat(other + ".isalive"); err != nil {
		t.Errorf("the new script was not asked: %v", err)
	}
}

// The host names the changed properties until they are changed back, or the resource restarts.
func TestPendingProperties(t *testing.T) {
	n := newNode(t, nil)
	r := app("a1", "sleep")
	awaitPending := func(want ...string) {
		t.Helper()
		n.wait("the pending properties", func(e Event) bool {
			return e.Kind == StatusText && (e.Facts == nil && want == nil || e.Facts != nil && slices.Equal(e.Facts.Pending, want))
		})
	}
	changed := r
	changed.Properties = Properties{"CommandLine": r.Properties.Get("CommandLine"), "CurrentDirectory": "/tmp", "UseNetworkName": uint32(0)}
	n.run(Online, r, Onlined)
	n.run(Configure, changed, Configured)
	awaitPending("CurrentDirectory")
	n.run(Configure, r, Configured)
	awaitPending()
	n.run(Configure, changed, Configured)
	awaitPending("CurrentDirectory")
	n.run(Offline, changed, Stopped)
	awaitPending()
}

// A script that cannot be run is trouble and no failure, wherever its work is.
func TestScriptCannotRun(t *testing.T) {
	for name, verbs := range map[string]string{
		"daemon":  `online) sleep 1000 >/dev/null 2>&1 & touch on;; offline) rm on;; isalive) test -e on;;`,
		"outside": `online) touch on;; offline) rm on;; isalive) test -e on;;`,
	} {
		t.Run(name, func(t *testing.T) {
			n := newNode(t, nil)
			r := n.script(verbs)
			r.IsAlive = 50 * time.Millisecond
			n.run(Online, r, Onlined)
			for _, mode := range []os.FileMode{0o600, 0o700} {
				if err := os.Chmod(r.Properties.Text("ScriptFilepath"), mode); err != nil {
					t.Fatal(err)
				}
				e := n.wait("a change of the trouble", func(e Event) bool {
					troubled := e.Facts != nil && len(e.Facts.Troubles) > 0
					return e.Kind == Failing || e.Kind == StatusText && troubled == (mode == 0o600)
				})
				if e.Kind == Failing {
					t.Fatalf("%+v", e)
				}
				n.seen = nil // earlier events have no trouble either
			}
			n.run(Offline, r, Stopped)
		})
	}
}
