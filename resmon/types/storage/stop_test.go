//go:build system || long

package storage

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"clusd/internal/testkit/tooltest"
	"clusd/resmon"
	"clusd/resmon/guard"
	"clusd/resmon/types"
	"clusd/resmon/types/typetest"
)

// A client that is connected when its share goes offline cannot write any more, and cannot connect
// to the share again in the same session.
func TestShareDisconnectsClients(t *testing.T) {
	t.Run("offline", func(t *testing.T) {
		testShareDisconnects(t, func(n *typetest.Node, share types.Resource) { n.Run(resmon.Offline, share, resmon.Stopped) })
	})
	t.Run("interrupted stop", func(t *testing.T) {
		testShareDisconnects(t, func(n *typetest.Node, share types.Resource) {
			dir := tooltest.Intercept(t, "/usr/bin/smbcontrol", `mkdir $dir/reached && sleep 1000`)
			n.Do(resmon.Offline, share)
			tooltest.AwaitFile(t, dir+"/reached")
			n.Run(resmon.Terminate, share, resmon.Stopped)
		})
	})
	t.Run("lost message", func(t *testing.T) {
		testShareDisconnects(t, func(n *typetest.Node, share types.Resource) {
			tooltest.Intercept(t, "/usr/bin/smbcontrol", `exit 1`)
			n.Run(resmon.Terminate, share, resmon.Stopped)
		})
	})
}

func testShareDisconnects(t *testing.T, stop func(*typetest.Node, types.Resource)) {
	t.Helper()
	n := start(t)
	dir := filepath.Join(n.Dir, "data")
	tooltest.Shell(t, "chmod 755 %s; mkdir -m 777 %s; ip addr add 192.0.2.90/32 dev lo", n.Dir, dir)
	defer tooltest.Shell(t, "ip addr del 192.0.2.90/32 dev lo")
	port := freePort(t)
	server := tooltest.Resource(1, "File Server", types.Properties{"Name": "FILES", "Port": port, "PasswordDatabase": filepath.Join(n.Dir, "passdb.tdb")})
	server.Providers = []types.Provider{{ID: "1", Type: "IP Address", Properties: types.Properties{"Address": "192.0.2.90"}}}
	share := tooltest.Resource(2, "File Share", types.Properties{"ShareName": "data", "Path": dir, "GuestAccess": uint32(1)})
	share.Providers = []types.Provider{{ID: server.ID, Name: server.Name, Type: server.Type, Properties: server.Properties}}
	n.Run(resmon.Online, server, resmon.Onlined)
	n.Run(resmon.Online, share, resmon.Onlined)

	var said strings.Builder
	client := exec.Command("smbclient", "-N", "-p", fmt.Sprint(port), "//192.0.2.90/data")
	client.Stdout, client.Stderr = &said, &said
	commands, err := client.StdinPipe()
	if err == nil {
		err = client.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	defer commands.Close()
	_, _ = io.WriteString(commands, "mkdir before\n") // the wait below notices a failure
	typetest.Until(t, "the client has written", func() (string, bool) {
		_, missing := os.Stat(filepath.Join(dir, "before"))
		return "", missing == nil
	})
	stop(n, share)
	for _, command := range []string{"mkdir after", "tcon data", "mkdir again"} {
		_, _ = io.WriteString(commands, command+"\n") // it may have exited
		time.Sleep(100 * time.Millisecond)            // smbclient reads only one line of each write
	}
	commands.Close()
	_ = client.Wait() // its commands have failed
	if got := tooltest.Shell(t, "ls %s", dir); got != "before" || !strings.Contains(said.String(), "NT_STATUS_") {
		t.Errorf("the directory has %q, and the client says %s", got, &said)
	}
	n.Run(resmon.Offline, server, resmon.Stopped)
}

// An exportfs that was killed after it had written its table may have left the export in the kernel.
func TestNFSShareInterruptedWithStandInServer(t *testing.T) {
	tooltest.Replace(t, "/var/lib/nfs", t.TempDir())
	serveNFS(t)
	dir := tooltest.Intercept(t, "/usr/sbin/exportfs", `case $1 in -u) $real "$@"; kill -9 $$ ;; -f) touch $dir/flushed ;; esac`)
	n := start(t)
	r := tooltest.Resource(1, "NFS Share", types.Properties{"Path": dir, "Clients": []string{"192.0.2.0/24"}})
	n.Run(resmon.Online, r, resmon.Onlined)
	n.Run(resmon.Terminate, r, resmon.Stopped) // at the second attempt
	tooltest.Shell(t, "test -e %s/flushed", dir)
}

// A unit with PrivateTmp= has its own copy of each mount. A forced stop kills a process that uses
// the copy, even on a subvolume, and spares one that only has it.
func TestDiskInPrivateNamespace(t *testing.T) {
	shared := t.TempDir()
	tooltest.Replace(t, shared, shared)
	tooltest.Shell(t, "mount --make-shared %s", shared) // as systemd does with all mounts
	n := start(t)
	r := tooltest.Resource(1, "Physical Disk", types.Properties{"Device": image(t, n, "btrfs"), "MountPoint": shared + "/mnt"})
	r.DeadlockTimeout = 10 * time.Second
	n.Run(resmon.Online, r, resmon.Onlined)
	tooltest.Shell(t, "btrfs subvolume create %s/mnt/sub", shared)
	var pids []string
	for _, dir := range []string{shared + "/mnt/sub", shared} {
		unit := exec.Command("unshare", "--mount", "--propagation=slave", "sh", "-c", ": >ready; exec sleep 1000")
		unit.Dir = dir
		if err := unit.Start(); err != nil {
			t.Fatal(err)
		}
		defer unit.Wait()
		defer unit.Process.Kill()
		tooltest.AwaitFile(t, dir+"/ready")
		pids = append(pids, fmt.Sprint(unit.Process.Pid))
	}
	n.Run(resmon.Terminate, r, resmon.Stopped)
	if tooltest.Lives(pids[0]) || !tooltest.Lives(pids[1]) {
		t.Errorf("the user lives: %v; the bystander lives: %v", tooltest.Lives(pids[0]), tooltest.Lives(pids[1]))
	}
}

// A witness has no process, which does not keep its group from being suspended.
func TestWitnessIsSuspended(t *testing.T) {
	const budget = 4 * time.Second
	n := start(t)
	r := tooltest.Resource(1, "File Share Witness", types.Properties{"SharePath": n.Dir})
	r.Group = "core"
	n.Run(resmon.Online, r, resmon.Onlined)
	n.StopBudget(budget)
	n.Lease(2, guard.Now()+int64(budget))
	e := n.Wait("the end of the lease", func(e resmon.Event) bool { return e.Kind == resmon.Suspended || e.Kind == resmon.Failed })
	if e.Kind != resmon.Suspended {
		t.Errorf("%+v", e)
	}
}
