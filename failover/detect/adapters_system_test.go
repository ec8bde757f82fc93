//go:build system || long

package detect

import (
	"context"
	"net/netip"
	"os/exec"
	"runtime"
	"slices"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"clusd/internal/testkit/need"
)

// TestWatchAdapters checks that a new address is reported and a resource's address is not.
func TestWatchAdapters(t *testing.T) {
	need.Root(t, "to create a network namespace")
	need.Programs(t, "ip")
	for _, there := range []string{"10.0.0.100/32", "10.0.0.100/24"} { // a resource's address; with /24 the node's own address is secondary
		t.Run(there, func(t *testing.T) { watchAdapters(t, there) })
	}
}

// TestIdleBridge checks that a bridge is listed until its last port is removed.
func TestIdleBridge(t *testing.T) {
	need.Root(t, "to create a network namespace")
	need.Programs(t, "ip")
	runtime.LockOSThread() // never unlocked, as in watchAdapters
	if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
		t.Fatal(err)
	}
	for _, step := range []struct {
		script string
		want   []string
	}{
		{"ip link add br0 type bridge; ip link set br0 up; ip addr add 172.17.0.1/16 dev br0", []string{"br0"}}, // like a bridge for routed guests
		{"ip link add guest0 type veth peer name inside0; ip link set guest0 master br0 up; ip link set inside0 up", []string{"br0", "guest0", "inside0"}},
		{"ip link del guest0", nil},
	} {
		if out, err := exec.CommandContext(t.Context(), "sh", "-ec", step.script).CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
		var names []string
		for end := time.Now().Add(time.Minute); ; <-time.After(10 * time.Millisecond) { // the kernel reports carrier changes once a second
			list, err := Adapters()
			names = nil
			for _, a := range list {
				names = append(names, a.Name)
			}
			if slices.Sort(names); err == nil && slices.Equal(names, step.want) {
				break
			}
			if time.Now().After(end) {
				t.Fatalf("after %q: %v, %v", step.script, names, err)
			}
		}
	}
}

func watchAdapters(t *testing.T, there string) {
	t.Helper()
	runtime.LockOSThread() // never unlocked: the thread and its namespace end with the test
	if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
		t.Fatal(err)
	}
	sh := func(script string) *exec.Cmd { return exec.CommandContext(t.Context(), "sh", "-ec", script) }
	if out, err := sh("ip link add eth0 type veth peer name far0; ip link set far0 up; ip link set eth0 up;" +
		"ip addr add " + there + " dev eth0 preferred_lft 0").CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	want, calls, reported := netip.MustParsePrefix("10.0.0.1/24"), 0, false
	err := WatchAdapters(ctx, func(list []Adapter) {
		if calls++; calls == 1 {
			if out, err := sh("ip addr add 10.0.0.1/24 dev eth0").CombinedOutput(); err != nil {
				t.Errorf("%v: %s", err, out)
			}
		}
		if slices.ContainsFunc(list, func(a Adapter) bool { return a.Name == "eth0" && slices.Equal(a.Prefixes, []netip.Prefix{want}) }) {
			reported = true
			cancel()
		}
	})
	if err != nil || !reported {
		t.Errorf("after %d calls %s was not reported: %v", calls, want, err)
	}
}

// TestWatchRouter checks that a route is noticed which appears after the address.
func TestWatchRouter(t *testing.T) {
	need.Root(t, "to create a network namespace")
	need.Programs(t, "ip")
	runtime.LockOSThread() // never unlocked, as in watchAdapters
	if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
		t.Fatal(err)
	}
	sh := func(script string) {
		if out, err := exec.CommandContext(t.Context(), "sh", "-ec", script).CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
	}
	// Without a carrier, no event of the link or of IPv6 follows.
	sh("ip link add eth0 type veth peer name far0; ip link set eth0 up; ip addr add 10.0.0.5/32 dev eth0")
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	reported := false
	err := WatchAdapters(ctx, func(list []Adapter) {
		reported = slices.ContainsFunc(list, func(a Adapter) bool { return a.Router.String() == "10.0.0.1" })
		if reported {
			cancel()
		} else {
			sh("ip route replace default via 10.0.0.1 dev eth0 onlink")
		}
	})
	if err != nil || !reported {
		t.Errorf("the router was not reported: %v", err)
	}
}
