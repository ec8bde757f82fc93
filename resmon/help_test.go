//go:build system || long

package resmon

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"clusd/internal/testkit/need"
	"clusd/resmon/guard"
)

// patience is the timeout of every wait. It is long, so that results do not depend on the machine's
// speed.
const patience = 60 * time.Second

// node is a monitor that runs in the test process.
type node struct {
	*Monitor
	t      *testing.T
	dir    string
	seen   []Event // events not yet consumed
	number uint64
	stop   chan struct{}
}

// shortDir makes the directory of a node, with a name that is short enough for sockets.
func shortDir(t *testing.T) string {
	t.Helper()
	need.Root(t, "for the cgroups of a node")
	dir, err := os.MkdirTemp("/tmp", "rm") //nolint:usetesting // sockets need a short name
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if t.Failed() {
			b, _ := os.ReadFile(filepath.Join(dir, "guardian.log"))
			for line := range strings.Lines(string(b)) {
				if !strings.Contains(line, "xxxx") { // floods
					t.Logf("guardian.log: %s", line[:min(len(line), 400)])
				}
			}
		}
		os.RemoveAll(dir)
	})
	return dir
}

// newNode starts a monitor with a long lease, and checks for leftovers when the test ends.
func newNode(t *testing.T, change func(*Options)) *node {
	t.Helper()
	n := &node{t: t, dir: shortDir(t), stop: make(chan struct{})}
	o := Options{Dir: n.dir, HostMemory: 256 << 20, Types: testTypes()}
	if change != nil {
		change(&o)
	}
	var err error
	if n.Monitor, err = Start(t.Context(), o); err != nil {
		t.Fatal(err)
	}
	n.Lease(1, guard.Now()+int64(time.Hour))
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), patience)
		defer cancel()
		if err := n.Stop(ctx); err != nil {
			t.Errorf("stop: %v", err)
		}
		nothingLeft(t, n.dir)
	})
	return n
}

// nothingLeft waits until the node in dir has no processes, zombies or cgroups.
func nothingLeft(t *testing.T, dir string) {
	t.Helper()
	until(t, "nothing is left", func() (string, bool) {
		left := processesOf(dir)
		b, err := os.ReadFile(filepath.Join(dir, guard.RootOf))
		if err == nil {
			if _, cgroup, ok := bytes.Cut(b, []byte(`"Cgroup":"`)); ok {
				path, _, _ := bytes.Cut(cgroup, []byte(`"`))
				if _, err := os.Stat(string(path)); err == nil && len(path) > 0 {
					left = append(left, string(path))
				}
			}
		}
		return strings.Join(left, "\n"), len(left) == 0
	})
}

// processesOf lists the processes that have the node's directory or tag in their environment or
// arguments, and the zombies whose parent is one of them or this process.
func processesOf(dir string) []string {
	mark := []byte(dir)
	if b, err := os.ReadFile(filepath.Join(dir, guard.RootOf)); err == nil {
		if _, m, ok := bytes.Cut(b, []byte(`"Mark":"`)); ok {
			m, _, _ = bytes.Cut(m, []byte(`"`))
			mark = append([]byte("CLUSD_SCOPE="), m...)
		}
	}
	var found []string
	dirs, _ := filepath.Glob("/proc/[0-9]*")
	for _, p := range dirs {
		if p == "/proc/"+strconv.Itoa(os.Getpid()) {
			continue
		}
		env, _ := os.ReadFile(p + "/environ")
		args, _ := os.ReadFile(p + "/cmdline")
		stat, _ := os.ReadFile(p + "/stat")
		parent := fmt.Sprintf(" %d ", os.Getpid())
		_, after, _ := bytes.Cut(stat, []byte(") "))
		zombie := bytes.HasPrefix(after, []byte("Z"+parent))
		if bytes.Contains(env, mark) || bytes.Contains(env, []byte(dir)) || bytes.Contains(args, []byte(dir)) || zombie {
			found = append(found, fmt.Sprintf("%s %q %s", p, args, after))
		}
	}
	return found
}

// until waits for a condition.
func until(t *testing.T, what string, f func() (string, bool)) {
	t.Helper()
	for end := time.Now().Add(patience); ; time.Sleep(2 * time.Millisecond) {
		got, ok := f()
		if ok {
			return
		}
		if time.Now().After(end) {
			t.Fatalf("%s: not so after %v: %s", what, patience, got)
		}
	}
}

// do issues a command and returns its number.
func (n *node) do(k Kind, r Resource) uint64 {
	n.number++
	n.Do(Command{Number: n.number, Kind: k, Resource: r})
	return n.number
}

// wait returns the first matching event, and keeps the others for later calls.
func (n *node) wait(what string, fits func(Event) bool) Event {
	n.t.Helper()
	for i, e := range n.seen {
		if fits(e) {
			n.seen = append(n.seen[:i:i], n.seen[i+1:]...)
			return e
		}
	}
	timeout := time.After(patience)
	for {
		select {
		case e, ok := <-n.Events():
			if !ok {
				n.t.Fatalf("waiting for %s: the events have ended", what)
			}
			if fits(e) {
				return e
			}
			n.seen = append(n.seen, e)
		case <-timeout:
			n.t.Fatalf("waiting for %s: only %+v", what, n.seen)
		}
	}
}

// ends reports whether an event ends a command.
func (k EventKind) ends() bool { return k >= Opened && k <= Configured || k == Received || k == Kept }

// run issues a command and returns the event that ends it, which must be of kind want.
func (n *node) run(k Kind, r Resource, want EventKind) Event {
	n.t.Helper()
	e := n.end(k, r)
	if e.Kind != want {
		n.t.Fatalf("command %d of %s ended with %+v, want kind %d", k, r.ID, e, want)
	}
	return e
}

// end issues a command and returns the event that ends it.
func (n *node) end(k Kind, r Resource) Event {
	n.t.Helper()
	number := n.do(k, r)
	return n.wait(fmt.Sprintf("the end of command %d", number), func(e Event) bool {
		return e.Kind.ends() && e.Number == number && e.Resource == r.ID
	})
}

// app is a Generic Application that runs this program as test-app.
func app(id string, args ...string) Resource {
	return Resource{
		ID: id, Name: id, Type: "Generic Application",
		Properties: Properties{"CommandLine": self() + " test-app " + strings.Join(args, " ")},
	}
}

func self() string {
	p, err := os.Executable()
	if err != nil {
		panic(err)
	}
	return p
}

// faultyResource is a resource of the type Faulty with properties in pairs.
func faultyResource(id string, pairs ...string) Resource {
	r := Resource{ID: id, Name: id, Type: "Faulty", Properties: Properties{}, PendingTimeout: patience, DeadlockTimeout: patience}
	for i := 0; i < len(pairs); i += 2 {
		r.Properties[pairs[i]] = pairs[i+1]
	}
	return r
}

// root returns the parent cgroup of the scopes.
func (n *node) root() string {
	// The root stays the same even while the guardian is being replaced.
	text, _ := os.ReadFile(filepath.Join(n.dir, guard.RootOf))
	var root struct{ Cgroup string }
	if err := json.Unmarshal(text, &root); err != nil {
		n.t.Fatal(err)
	}
	return root.Cgroup
}

// inScope returns the processes in the scope of a resource.
func (n *node) inScope(id string) []int {
	b, err := os.ReadFile(filepath.Join(n.root(), id, "cgroup.procs"))
	if err != nil {
		return nil
	}
	var pids []int
	for f := range strings.FieldsSeq(string(b)) {
		pid, _ := strconv.Atoi(f)
		pids = append(pids, pid)
	}
	return pids
}

// childrenOf returns the children of a process, zombies too.
func childrenOf(parent int) []int {
	files, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/children", parent))
	var pids []int
	for _, f := range files {
		b, _ := os.ReadFile(f)
		for f := range strings.FieldsSeq(string(b)) {
			if pid, err := strconv.Atoi(f); err == nil {
				pids = append(pids, pid)
			}
		}
	}
	return pids
}

// hostsOf returns the resource hosts of a guardian.
func hostsOf(guardian int) []int {
	return slices.DeleteFunc(childrenOf(guardian), func(pid int) bool {
		args, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid))
		return !bytes.Contains(args, []byte("\x00resource-host\x00"))
	})
}
