//go:build system || long

package guest

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"clusd/internal/testkit/tooltest"
	"clusd/resmon"
	"clusd/resmon/types"
	"clusd/resmon/types/typetest"
)

// OfflineAction 3 turns a guest off that ignores the request to shut down, or cannot be asked.
func TestMachineForcedOff(t *testing.T) {
	uri, _ := libvirt(t)
	dir := filepath.Dir(deafLibvirt(t))
	n := tooltest.Start(t, Kind())
	r := tooltest.Resource(1, "Virtual Machine", types.Properties{"Domain": "test", "URI": uri, "OfflineAction": uint32(forceOff)})
	r.PendingTimeout = 6 * time.Second
	for _, status := range []int{0, 1} {
		tooltest.Shell(t, "echo 'touch %[1]s/asked; exit %[2]d' >%[1]s/shutdown", dir, status)
		n.Run(resmon.Online, r, resmon.Onlined)
		n.Run(resmon.Offline, r, resmon.Stopped)
		if got := tooltest.Shell(t, "rm %s/asked && virsh -q -c '%s' domstate --reason test", dir, uri); got != "shut off (destroyed)" {
			t.Errorf("the guest is %s", got)
		}
	}
}

// A guest that misses the first request, as during its boot, is still shut down in order.
func TestMachineAskedAgain(t *testing.T) {
	uri, _ := libvirt(t)
	dir := filepath.Dir(deafLibvirt(t))
	n := tooltest.Start(t, Kind())
	r := tooltest.Resource(1, "Virtual Machine", types.Properties{"Domain": "test", "URI": uri})
	r.PendingTimeout = 3 * shutdownInterval
	tooltest.Shell(t, "echo 'mv %[1]s/shutdown %[1]s/missed' >%[1]s/shutdown", dir)
	n.Run(resmon.Online, r, resmon.Onlined)
	n.Run(resmon.Offline, r, resmon.Stopped)
	if got := tooltest.Shell(t, "rm %s/missed && virsh -q -c '%s' domstate --reason test", dir, uri); got != "shut off (shutdown)" {
		t.Errorf("the guest is %s", got)
	}
}

// A start that waits in libvirt's queue counts as running, although libvirt does not list the guest.
func TestMachineStartQueued(t *testing.T) {
	uri, log := libvirt(t)
	// The only worker thread reads a saved guest from a pipe, so the start has to wait. The option
	// --force-boot would make virsh wait one request earlier.
	dir := tooltest.Intercept(t, "/usr/bin/virsh", `case $4 in
start) mkfifo $dir/pipe; $real -c "$3" restore $dir/pipe &
	until grep -q virDomainRestore `+log+`; do sleep 0.01; done
	LIBVIRT_DEBUG=1 exec $real -c "$3" start test 2>$dir/debug ;;
esac`)
	n := tooltest.Start(t, Kind())
	r := tooltest.Resource(1, "Virtual Machine", types.Properties{"Domain": "test", "URI": uri})
	r.DeadlockTimeout = 3 * time.Second
	n.Do(resmon.Online, r)
	typetest.Until(t, "virsh has sent the start", func() (string, bool) {
		b, _ := os.ReadFile(dir + "/debug")
		_, after, _ := strings.Cut(string(b), "virDomainCreate")
		return after, strings.Contains(after, "We have the buck")
	})
	early := n.End(resmon.Terminate, r)
	tooltest.Shell(t, "echo >%s/pipe", dir)
	if early.Kind != resmon.NotStopped {
		t.Errorf("with a start in the queue: %+v", early)
	}
	typetest.Until(t, "libvirt has carried out the start", func() (string, bool) {
		b, _ := os.ReadFile(log)
		return "", strings.Contains(string(b), "virDomainCreate")
	})
	n.Run(resmon.Terminate, r, resmon.Stopped)
	if got := tooltest.Shell(t, "virsh -q -c '%s' domstate --reason test", uri); got != "shut off (destroyed)" {
		t.Errorf("the guest is %s", got)
	}
}

// libvirt does not start a guest at the next boot that the cluster has found running.
func TestMachineAdoptedLosesAutostart(t *testing.T) {
	uri, _ := libvirt(t)
	tooltest.Shell(t, "virsh -c '%s' 'autostart test; start test'", uri)
	tooltest.Start(t, Kind()).Run(resmon.Online, tooltest.Resource(1, "Virtual Machine", types.Properties{"Domain": "test", "URI": uri}), resmon.Onlined)
	if got := tooltest.Shell(t, "virsh -q -c '%s' list --autostart --name", uri); got != "" {
		t.Errorf("libvirt starts %q by itself", got)
	}
}
