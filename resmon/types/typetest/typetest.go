// Package typetest lets the tests of a family of resource types run real resources. It starts a
// monitor with its guardian and hosts in private network and mount namespaces, and checks for
// leftovers afterwards. Only tests import it.
package typetest

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"clusd/internal/host/crmclient"
	"clusd/internal/host/mounts"
	"clusd/resmon"
	"clusd/resmon/guard"
	"clusd/resmon/host"
	"clusd/resmon/scope"
	"clusd/resmon/types"
)

// Patience is the timeout of every wait. It is long enough for a very busy machine.
const Patience = 120 * time.Second

// inside is set in the process that runs the tests in namespaces.
const inside = "CLUSD_TYPETEST_INSIDE"

// Main is called by TestMain. If the first argument says so, the test binary acts as a guardian or
// a resource host. Otherwise it re-executes itself in new network and mount namespaces with an
// empty /run, and runs the tests there. Without root it fails.
func Main(m *testing.M, registry func() (*types.Registry, error)) {
	if code, isCommand := crmclient.Run(os.Args); isCommand {
		os.Exit(code)
	}
	mode := ""
	if len(os.Args) > 1 {
		mode = os.Args[1]
	}
	var err error
	switch {
	case mode == "guardian":
		err = guard.Run(guard.Options{Reporter: func(string) (guard.Reporter, error) { return nopReporter{}, nil }, Reboot: func() {}})
	case mode == "resource-host":
		var r *types.Registry
		if r, err = registry(); err == nil {
			err = host.Run(r)
		}
	case os.Geteuid() != 0:
		err = errors.New("these tests need root to create namespaces")
	case os.Getenv(inside) == "":
		os.Exit(reexec())
	case mode == "-test.fuzzworker": // its parent has set the namespaces up
		os.Exit(m.Run())
	default:
		if err = setUpNamespaces(); err == nil {
			os.Exit(m.Run())
		}
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	os.Exit(0)
}

// nopReporter is a guard.Reporter for a single-node cluster.
type nopReporter struct{}

func (nopReporter) ServerDead(context.Context, uint64) error { return nil }
func (nopReporter) Stopped(context.Context, uint64) error    { return nil }

// reexec re-executes this binary in new namespaces and returns its exit status.
func reexec() int {
	cmd := exec.Command("/proc/self/exe", os.Args[1:]...)
	cmd.Args[0] = os.Args[0]
	// The race detector sleeps for a second at each exit. Agents run this binary as crm_attribute,
	// so that sleep would use up their time to stop.
	cmd.Env = append(os.Environ(), inside+"=1", "GORACE=atexit_sleep_ms=0 "+os.Getenv("GORACE"))
	cmd.Stdin, cmd.Stdout, cmd.Stderr = os.Stdin, os.Stdout, os.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNS | syscall.CLONE_NEWNET | syscall.CLONE_NEWUTS}
	if err := cmd.Start(); err != nil {
		fmt.Fprintln(os.Stderr, "run the tests in namespaces, which needs root:", err)
		return 1
	}
	signals := make(chan os.Signal, 4) // go test requests stack dumps with SIGQUIT
	signal.Notify(signals, syscall.SIGQUIT, syscall.SIGTERM, syscall.SIGINT)
	go func() {
		for s := range signals {
			_ = cmd.Process.Signal(s)
		}
	}()
	err := cmd.Wait()
	exit := (*exec.ExitError)(nil)
	switch {
	case errors.As(err, &exit):
		return max(1, exit.ExitCode())
	case err != nil:
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	return 0
}

// setUpNamespaces sets up the mounts and the loopback interface of the new namespaces.
func setUpNamespaces() error {
	if err := unix.Mount("", "/", "", unix.MS_REC|unix.MS_PRIVATE, ""); err != nil {
		return fmt.Errorf("keep mounts private: %w", err)
	}
	if err := unix.Mount("tmpfs", "/run", "tmpfs", unix.MS_NOSUID, "mode=0755,size=64m"); err != nil {
		return fmt.Errorf("mount an empty /run: %w", err)
	}
	if err := errors.Join(os.MkdirAll("/run/lock", 0o777), unix.Sethostname([]byte("test"))); err != nil {
		return err
	}
	// sysfs shows the network interfaces of the namespace in which it was mounted.
	const fresh = "/run/.sys"
	if err := os.Mkdir(fresh, 0o755); err != nil {
		return err
	}
	if err := unix.Mount("sysfs", fresh, "sysfs", 0, ""); err != nil {
		return fmt.Errorf("mount a sysfs of the namespace: %w", err)
	}
	for _, dir := range []string{"/sys/class/net", "/sys/devices/virtual/net"} {
		if err := unix.Mount(fresh+strings.TrimPrefix(dir, "/sys"), dir, "", unix.MS_BIND, ""); err != nil {
			return fmt.Errorf("show the interfaces of the namespace: %w", err)
		}
	}
	lo, err := netlink.LinkByName("lo")
	if err != nil {
		return err
	}
	return netlink.LinkSetUp(lo)
}

// Node is a monitor and the events that it has sent.
type Node struct {
	*resmon.Monitor
	T   *testing.T
	Dir string

	seen   []resmon.Event
	number uint64
	log    *monitorLog
}

// monitorLog collects the log of a monitor and its guardian.
type monitorLog struct {
	mu   sync.Mutex // guards text
	text strings.Builder
}

func (l *monitorLog) add(_, text string, fields map[string]string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	fmt.Fprintln(&l.text, text, fields)
}

// Log returns the log of the monitor and its guardian. A field has the form name:value.
func (n *Node) Log() string {
	n.log.mu.Lock()
	defer n.log.mu.Unlock()
	return n.log.text.String()
}

// Logged reports whether the log contains a text.
func (n *Node) Logged(text string) bool { return strings.Contains(n.Log(), text) }

// Start starts a monitor with a long lease, and checks for leftovers when the test ends.
func Start(t *testing.T, registry *types.Registry) *Node {
	t.Helper()
	dir, err := os.MkdirTemp("/tmp", "clusd-type-") //nolint:usetesting // t.TempDir is too long for a socket
	if err != nil {
		t.Fatal(err)
	}
	before := leftovers(t, dir)
	n := &Node{T: t, Dir: dir, log: &monitorLog{}}
	if n.Monitor, err = resmon.Start(t.Context(), resmon.Options{Dir: dir, Types: registry, HostMemory: 256 << 20, Log: n.log.add}); err != nil {
		t.Fatal(err)
	}
	n.Lease(1, guard.Now()+int64(time.Hour))
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), Patience)
		defer cancel()
		if err := n.Stop(ctx); err != nil {
			t.Errorf("stop: %v", err)
		}
		Until(t, "nothing is left", func() (string, bool) {
			left := scopesOf(dir)
			for _, l := range leftovers(t, dir) {
				if !slices.Contains(before, l) {
					left = append(left, l)
				}
			}
			return strings.Join(left, "\n"), len(left) == 0
		})
		if t.Failed() {
			t.Logf("log: %s", n.Log())
			if b, err := os.ReadFile(filepath.Join(dir, "guardian.log")); err == nil {
				t.Logf("guardian.log: %s", b)
			}
		}
		_ = os.RemoveAll(dir)
	})
	return n
}

// leftovers lists the current mounts and addresses, and the loop devices of the files in dir. Loop
// devices have no namespace, so the others may belong to the tests of another package.
func leftovers(t *testing.T, dir string) []string {
	t.Helper()
	table, err := mounts.Of("self")
	if err != nil {
		t.Fatal(err)
	}
	var all []string
	for _, m := range table {
		all = append(all, "mount "+m.Point)
	}
	addresses, err := netlink.AddrList(nil, netlink.FAMILY_ALL)
	if err != nil {
		t.Fatal(err)
	}
	for _, a := range addresses {
		all = append(all, "address "+a.String())
	}
	loops, _ := filepath.Glob("/sys/block/loop*/loop/backing_file")
	for _, l := range loops {
		b, _ := os.ReadFile(l)
		if strings.Contains(string(b), filepath.Base(dir)+"/") {
			all = append(all, l+" "+strings.TrimSpace(string(b)))
		}
	}
	return all
}

// scopesOf lists the root cgroup of a node's scopes, the processes in the scopes, and the node's
// own processes.
func scopesOf(dir string) []string {
	var root scope.Root
	mark := dir
	if b, err := os.ReadFile(filepath.Join(dir, guard.RootOf)); err == nil && json.Unmarshal(b, &root) == nil {
		mark = "CLUSD_SCOPE=" + root.Mark
	}
	var found []string
	if _, err := os.Stat(root.Cgroup); err == nil {
		found = append(found, root.Cgroup)
	}
	all, _ := filepath.Glob("/proc/[0-9]*")
	for _, p := range all {
		env, _ := os.ReadFile(p + "/environ")
		args, _ := os.ReadFile(p + "/cmdline")
		if p != fmt.Sprint("/proc/", os.Getpid()) && (strings.Contains(string(env), mark) || strings.Contains(string(args), dir)) {
			found = append(found, fmt.Sprintf("%s %q", p, args))
		}
	}
	return found
}

// Until waits for a condition.
func Until(t *testing.T, what string, f func() (string, bool)) {
	t.Helper()
	for end := time.Now().Add(Patience); ; time.Sleep(5 * time.Millisecond) {
		got, ok := f()
		if ok {
			return
		}
		if time.Now().After(end) {
			t.Fatalf("%s: not so after %v: %s", what, Patience, got)
		}
	}
}

// Do issues a command and returns its number.
func (n *Node) Do(k resmon.Kind, r types.Resource) uint64 {
	n.number++
	n.Monitor.Do(resmon.Command{Number: n.number, Kind: k, Resource: r})
	return n.number
}

// Wait returns the first matching event, and keeps the others for later calls.
func (n *Node) Wait(what string, fits func(resmon.Event) bool) resmon.Event {
	n.T.Helper()
	for i, e := range n.seen {
		if fits(e) {
			n.seen = slices.Delete(n.seen, i, i+1)
			return e
		}
	}
	timeout := time.After(Patience)
	for {
		select {
		case e, ok := <-n.Events():
			if !ok {
				n.T.Fatalf("waiting for %s: the events have ended", what)
			}
			if fits(e) {
				return e
			}
			n.seen = append(n.seen, e)
		case <-timeout:
			n.T.Fatalf("waiting for %s: only %+v", what, n.seen)
		}
	}
}

// End issues a command and returns the event that ends it.
func (n *Node) End(k resmon.Kind, r types.Resource) resmon.Event {
	n.T.Helper()
	return n.EndWith(k, r, nil)
}

// EndWith is End for a command with an input.
func (n *Node) EndWith(k resmon.Kind, r types.Resource, input []byte) resmon.Event {
	n.T.Helper()
	n.number++
	number := n.number
	n.Monitor.Do(resmon.Command{Number: number, Kind: k, Resource: r, In: input})
	return n.Wait(fmt.Sprintf("the end of command %d of %s", k, r.Name), func(e resmon.Event) bool {
		return e.Kind >= resmon.Opened && e.Kind <= resmon.Configured && e.Number == number && e.Resource == r.ID
	})
}

// Run issues a command and returns the event that ends it, which must be of kind want.
func (n *Node) Run(k resmon.Kind, r types.Resource, want resmon.EventKind) resmon.Event {
	n.T.Helper()
	e := n.End(k, r)
	if e.Kind != want {
		n.T.Fatalf("command %d of %s ended with %+v, want kind %d", k, r.Name, e, want)
	}
	return e
}

// Failure waits for an online resource to fail, and checks that it was proved stopped.
func (n *Node) Failure(r types.Resource) resmon.Event {
	n.T.Helper()
	e := n.Wait("the failure of "+r.Name, func(e resmon.Event) bool { return e.Kind == resmon.Failed && e.Resource == r.ID })
	if !e.Proved {
		n.T.Fatalf("%s was not proved stopped: %+v", r.Name, e)
	}
	return e
}
