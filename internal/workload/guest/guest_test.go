//go:build system || long

package guest

import (
	"crypto/sha256"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"clusd/internal/testkit/tooltest"
	"clusd/resmon"
	"clusd/resmon/types"
	"clusd/resmon/types/typetest"
)

// libvirt starts a libvirtd with only the test hypervisor. It returns the URI and the file in which
// libvirtd logs requests.
func libvirt(t *testing.T) (uri, log string) {
	t.Helper()
	dir := t.TempDir()
	log = dir + "/log"
	uri = "test+unix:///default?socket=" + dir + "/libvirt-sock"
	tooltest.Shell(t, `mkdir %[1]s/drivers; cat >%[1]s/conf <<.
unix_sock_dir = "%[1]s"
auth_unix_rw = "none"
auth_unix_ro = "none"
min_workers = 1
max_workers = 1
log_filters = "1:libvirt.domain"
log_outputs = "1:file:%[2]s"
.`, dir, log)
	daemon := exec.Command("libvirtd", "-f", dir+"/conf", "-p", dir+"/pid")
	daemon.Env = append(os.Environ(), "LIBVIRT_DRIVER_DIR="+dir+"/drivers", "XDG_RUNTIME_DIR="+dir)
	// The test driver loses its state with the last connection.
	holder := exec.Command("virsh", "-c", uri)
	for i, cmd := range []*exec.Cmd{daemon, holder} {
		stdin, err := cmd.StdinPipe()
		if err == nil {
			err = cmd.Start()
		}
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() {
			_ = stdin.Close()
			_ = cmd.Process.Kill()
			_ = cmd.Wait() // it was killed
		})
		typetest.Until(t, "libvirt answers", func() (string, bool) {
			out, err := exec.Command("virsh", "-c", uri, "list").CombinedOutput()
			return string(out), err == nil
		})
		if i == 1 { // it has its connection when it answers
			if _, err := stdin.Write([]byte("save test " + dir + "/saved\n")); err != nil {
				t.Fatal(err)
			}
			typetest.Until(t, "the connection is held", func() (string, bool) {
				out, err := exec.Command("virsh", "-c", uri, "list", "--name").CombinedOutput()
				return string(out), err == nil && strings.TrimSpace(string(out)) == ""
			})
		}
	}
	return uri, log
}

// deafLibvirt makes the next calls of virsh fail, as during a libvirtd restart. The returned file
// holds their number. In the same directory, the file "state" overrides the state of all guests,
// and the script "shutdown" replaces a shutdown.
func deafLibvirt(t *testing.T) (file string) {
	t.Helper()
	dir := t.TempDir()
	tooltest.Shell(t, `cp /usr/bin/virsh %[1]s; cat >%[1]s/script <<'.'
#!/bin/sh
case "$*" in *domstate*) test -e %[1]s/state && exec cat %[1]s/state ;;
*" shutdown "*) test -e %[1]s/shutdown && exec sh %[1]s/shutdown ;; esac
read -r n <%[1]s/calls
[ "$n" -gt 0 ] || exec %[1]s/virsh "$@"
echo $((n-1)) >%[1]s/calls
echo 'error: failed to connect to the hypervisor' >&2
exit 1
.
chmod 755 %[1]s/script; echo 0 >%[1]s/calls`, dir)
	tooltest.Replace(t, "/usr/bin/virsh", dir+"/script")
	return dir + "/calls"
}

// A real libvirt domain runs exactly while its resource is online, however it is stopped.
func TestMachine(t *testing.T) {
	uri, log := libvirt(t)
	calls := deafLibvirt(t)
	n := tooltest.Start(t, Kind())
	file := filepath.Join(n.Dir, "guest.xml")
	tooltest.Shell(t, `virsh -c '%s' dumpxml test | sed 's/<name>test/<name>guest/; /<uuid>/d; /<mac /d' >%s`, uri, file)
	r := tooltest.Resource(1, "Virtual Machine", types.Properties{"Domain": "guest", "URI": uri, "ConfigFile": file})
	r.LooksAlive, r.IsAlive = 500*time.Millisecond, 500*time.Millisecond
	runs := func() bool { return tooltest.Shell(t, "virsh -q -c '%s' list --name", uri) == "guest" }
	n.Run(resmon.Check, r, resmon.Stopped)
	identity := ""
	for _, action := range []uint32{save, shutDown} {
		r.Properties["OfflineAction"] = action
		n.Run(resmon.Configure, r, resmon.Configured)
		n.Run(resmon.Online, r, resmon.Onlined)
		if !runs() {
			t.Fatal("the guest does not run")
		}
		n.Run(resmon.Check, r, resmon.Active)
		now := tooltest.Shell(t, "virsh -c '%s' dumpxml guest | grep '<uuid>\\|<mac '", uri)
		if identity != "" && now != identity {
			t.Errorf("the guest is another machine now: %s, not %s", now, identity)
		}
		identity = now
		n.Run(resmon.Offline, r, resmon.Stopped)
		if how := tooltest.Shell(t, "virsh -q -c '%s' domstate --reason guest", uri); how != "shut off (shutdown)" {
			t.Fatalf("after the action %d the guest is %s", action, how)
		}
		tooltest.Shell(t, "virsh -c '%s' undefine guest", uri) // as on another node
	}
	n.Run(resmon.Online, r, resmon.Onlined)
	tooltest.Shell(t, "virsh -c '%s' managedsave guest", uri)
	n.Failure(r)
	n.Run(resmon.Online, r, resmon.Onlined)
	tooltest.Shell(t, "grep -q virDomainManagedSaveRemove %s", log) // it boots, and its old memory is gone
	n.Run(resmon.Terminate, r, resmon.Stopped)
	if runs() {
		t.Error("the guest runs after Terminate")
	}

	// libvirt must not start a second instance when the node boots.
	tooltest.Shell(t, "virsh -c '%s' autostart guest", uri)
	n.Run(resmon.Online, r, resmon.Onlined)
	if got := tooltest.Shell(t, "virsh -c '%s' dominfo guest | grep Autostart", uri); !strings.HasSuffix(got, "disable") {
		t.Error(got)
	}

	// While libvirtd restarts, its guests keep running, and a stop still completes.
	const more = "4" // more than a caller without retries would make
	if err := os.WriteFile(calls, []byte(more+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	typetest.Until(t, "libvirt answers again", func() (string, bool) {
		left, err := os.ReadFile(calls)
		return string(left), err == nil && string(left) == "0\n"
	})
	n.Run(resmon.Check, r, resmon.Active)
	if !runs() {
		t.Error("the guest ended while libvirt did not answer")
	}
	r.LooksAlive, r.IsAlive = time.Hour, time.Hour
	n.Run(resmon.Configure, r, resmon.Configured)
	if err := os.WriteFile(calls, []byte(more+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	n.Run(resmon.Terminate, r, resmon.Stopped)
	tooltest.WithoutTool(n, r, "/usr/bin/virsh")

	// A guest that is waiting for disk space shows that in its status, and a crashed one fails,
	// although libvirt lists both.
	r.LooksAlive, r.IsAlive = 500*time.Millisecond, 500*time.Millisecond
	n.Run(resmon.Configure, r, resmon.Configured)
	n.Run(resmon.Online, r, resmon.Onlined)
	tooltest.Shell(t, "echo 'paused (I/O error)' >%s", filepath.Join(filepath.Dir(calls), "state"))
	if e, _ := n.AwaitTrouble(types.CannotServe, "guest"); !strings.Contains(e.Text, "make room") {
		t.Errorf("%+v", e)
	}
	tooltest.Shell(t, "echo 'crashed (panicked)' >%s", filepath.Join(filepath.Dir(calls), "state"))
	if e := n.Failure(r); !strings.Contains(e.Reason, "the guest is crashed") {
		t.Errorf("%+v", e)
	}
}

// Each interface without a MAC address gets a unique and stable one.
func TestMACs(t *testing.T) {
	for text, want := range map[string]string{
		`<a><!--<interface/>--><interface type='user' /><interface><b/></interface></a>`: `<a><!--<interface/>--><interface type='user' ><mac 1/></interface><interface><b/><mac 2/></interface></a>`,
		`<interface><mac address='x'/></interface><interface></interface>`:               `<interface><mac address='x'/></interface><interface><mac 2/></interface>`,
		`<interface><interface`: `<interface><interface`,
	} {
		got := withMACs(text, "id")
		for i, h := range []string{"1", "2"} {
			sum := sha256.Sum256([]byte("id" + h))
			got = strings.ReplaceAll(got, fmt.Sprintf("address='52:54:00:%02x:%02x:%02x'", sum[0], sum[1], sum[2]), fmt.Sprint(i+1))
		}
		if got != want {
			t.Errorf("%s became %s, want %s", text, got, want)
		}
	}
}

// A guest that was migrated by hand runs elsewhere on the same disks. No node starts it, and the
// node that has it takes it over.
func TestMachineMigrated(t *testing.T) {
	uri, log := libvirt(t)
	stateOf := filepath.Join(filepath.Dir(deafLibvirt(t)), "state")
	n := tooltest.Start(t, Kind())
	file := filepath.Join(n.Dir, "guest.xml")
	tooltest.Shell(t, `virsh -c '%s' dumpxml test | sed 's/<name>test/<name>guest/' >%s; virsh -c '%[1]s' undefine test`, uri, file)
	r := tooltest.Resource(1, "Virtual Machine", types.Properties{"Domain": "guest", "URI": uri, "ConfigFile": file})
	r.Node = "NODE1"
	published := func(from string) {
		t.Helper()
		n.Wait("MigratedFrom="+from, func(e resmon.Event) bool { return e.Kind == resmon.Published && e.Published[migratedFrom] == from })
	}
	begun := func() string { return tooltest.Shell(t, "grep -c 'virDomainCreate\\|virDomainDefine' %s", log) }
	// How the guest ends on shutdown, and virsh's exit status.
	ends := func(state string, status int) string {
		return fmt.Sprintf(`echo "virsh -c '%s' destroy guest; echo 'shut off (%s)' >%s; exit %d" >%s/shutdown`, uri, state, stateOf, status, filepath.Dir(stateOf))
	}

	// A guest that shut down on request can start again, even if libvirt does not know how it
	// ended.
	r.LooksAlive, r.IsAlive = time.Hour, time.Hour
	tooltest.Shell(t, "%s", ends("unknown", 0))
	for range 2 {
		n.Run(resmon.Online, r, resmon.Onlined)
		if e := n.Wait("what it says of migrations", func(e resmon.Event) bool { return e.Kind == resmon.Published }); e.Published[migratedFrom] != "" {
			t.Errorf("%+v", e)
		}
		n.Run(resmon.Offline, r, resmon.Stopped)
		tooltest.Shell(t, "rm %s", stateOf)
	}
	for _, c := range []struct {
		how     string
		failure string // "migrated": a poll finds it; "": it is stopped before any poll
	}{
		{ends("migrated", 1), ""}, // while libvirt let the shutdown wait
		{ends("migrated", 0), ""}, // and the guest has received the shutdown
		{"echo 'shut off (migrated)' >" + stateOf, "migrated"},
		{"echo 'shut off (unknown)' >" + stateOf, "migrated"}, // libvirtd was restarted since
		{fmt.Sprintf("virsh -c '%[1]s' undefine guest; virsh -c '%[1]s' destroy guest", uri), "migrated"}, // as with --undefinesource
		{fmt.Sprintf("virsh -c '%s' destroy guest; echo 'shut off (migrated)' >%s", uri, stateOf), ""},
		{fmt.Sprintf("virsh -c '%s' destroy guest; echo 'shut off (migrated)' >%s; kill -9 $host", uri, stateOf), "the resource host"},
	} {
		r.Properties[migratedFrom] = ""
		r.LooksAlive, r.IsAlive = time.Hour, time.Hour
		if c.failure == "migrated" {
			r.LooksAlive, r.IsAlive = 500*time.Millisecond, 500*time.Millisecond
		}
		n.Run(resmon.Configure, r, resmon.Configured)
		host := n.Run(resmon.Online, r, resmon.Onlined).Host
		published("")
		tooltest.Shell(t, "host=%d; %s", host, c.how)
		if c.failure == "" {
			n.Run(resmon.Offline, r, resmon.Stopped)
		} else if e := n.Failure(r); !strings.Contains(e.Reason, c.failure) {
			t.Errorf("%+v", e)
		}
		published("NODE1")
		tooltest.Shell(t, "rm -f %s", stateOf)
		r.Properties[migratedFrom] = "NODE1"
		n.Run(resmon.Configure, r, resmon.Configured)
		before := begun()
		if e := n.Run(resmon.Online, r, resmon.OnlineFailed); !e.Proved || e.Retry != types.RetryElsewhere || !strings.Contains(e.Reason, "from NODE1") {
			t.Errorf("%+v", e)
		}
		if after := begun(); after != before {
			t.Errorf("a guest that runs elsewhere was defined or started: %s calls, and %s before", after, before)
		}
	}
	// The guest has been migrated to this node as a transient domain.
	tooltest.Shell(t, "virsh -c '%s' create %s", uri, file)
	n.Run(resmon.Online, r, resmon.Onlined)
	published("")
	if got := tooltest.Shell(t, "virsh -q -c '%s' list --persistent --name", uri); got != "guest" {
		t.Errorf("libvirt keeps %q", got)
	}
}

// The client's offline action overrides the resource's.
func TestMachineAsked(t *testing.T) {
	uri, _ := libvirt(t)
	n := tooltest.Start(t, Kind())
	r := tooltest.Resource(1, "Virtual Machine", types.Properties{"Domain": "test", "URI": uri})
	number := uint64(0)
	run := func(k resmon.Kind, in []byte, want resmon.EventKind) {
		t.Helper()
		number++
		n.Monitor.Do(resmon.Command{Number: number, Kind: k, Resource: r, In: in})
		n.Wait(fmt.Sprintf("the end of command %d", k), func(e resmon.Event) bool { return e.Kind == want && e.Number == number })
	}
	list := func(name string, value byte) []byte { // [MS-CMRP] 2.2.3.10, with another type's value before it
		b := []byte{2, 0, 0, 0}
		for _, p := range []string{"Generic Service", name} {
			b = append(b, 3, 0, 4, 0, byte(2*len(p)+2), 0, 0, 0)
			for _, c := range []byte(p + "\x00") {
				b = append(b, c, 0)
			}
			b = append(b, make([]byte, -len(b)&3)...)
			b = append(b, 2, 0, 1, 0, 4, 0, 0, 0, value, 0, 0, 0, 0, 0, 0, 0)
		}
		return b
	}
	for _, c := range []struct {
		action uint32
		in     []byte
		want   string
	}{
		{shutDown, list("Virtual Machine", turnOff), "destroyed"},
		{turnOff, list("Virtual Machine", forceOff), "shutdown"},
		{turnOff, list("Virtual Machine", shutDown), "shutdown"},
		{turnOff, list("Virtual Machine", save), "destroyed"}, // only an order saves or migrates
		{turnOff, list("Virtual Machine", 4), "destroyed"},
		{turnOff, list("Container", shutDown), "destroyed"},
		{shutDown, []byte("Virtual Machine"), "shutdown"},
	} {
		r.Properties["OfflineAction"] = c.action
		run(resmon.Online, nil, resmon.Onlined)
		run(resmon.Offline, c.in, resmon.Stopped)
		if got := tooltest.Shell(t, "virsh -q -c '%s' domstate --reason test", uri); got != "shut off ("+c.want+")" {
			t.Errorf("OfflineAction=%d, asked with %x: %s", c.action, c.in, got)
		}
		run(resmon.Close, nil, resmon.Closed)
	}
}

// A guest stays online while it is paused, and while libvirt fails.
func TestGuestTroubles(t *testing.T) {
	uri, _ := libvirt(t)
	calls := deafLibvirt(t)
	n := tooltest.Start(t, Kind())
	r := tooltest.Resource(1, "Virtual Machine", types.Properties{"Domain": "test", "URI": uri})
	r.LooksAlive = 100 * time.Millisecond
	n.Run(resmon.Online, r, resmon.Onlined)
	tooltest.Shell(t, "virsh -c '%s' suspend test", uri)
	tooltest.FollowAdvice(n, "guest")

	dir := filepath.Dir(calls)
	tooltest.Shell(t, "cp %s/script %[1]s/saved; printf '#!/bin/sh\\nexit 1\\n' >%[1]s/script", dir)
	n.AwaitTrouble(types.CannotCheck, "tool")
	tooltest.Shell(t, "cat %s/saved >%[1]s/script", dir)
	n.AwaitNoTrouble()
	n.Run(resmon.Check, r, resmon.Active)
}
