//go:build system || long

package fileserver

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"clusd/internal/testkit/tooltest"
	"clusd/resmon"
	"clusd/resmon/types"
)

// serveNFS fakes a running kernel NFS server for the duration of the test.
func serveNFS(t *testing.T) {
	t.Helper()
	tooltest.Shell(t, "mount -t tmpfs proc /proc/fs; mkdir /proc/fs/nfsd; echo 8 >/proc/fs/nfsd/threads")
	tooltest.Shell(t, "mkdir -p %s; mount -t tmpfs exports %[1]s", exportsDir)
	t.Cleanup(func() { tooltest.Shell(t, "umount /proc/fs %s", exportsDir) })
}

// A directory is in the real export table while its resource is online. The kernel's NFS server is
// a stand-in, and nothing is mounted: `make test-vm` covers that.
func TestNFSShareWithStandInServer(t *testing.T) {
	tooltest.Shell(t, "mount -t tmpfs exports /var/lib/nfs") // as on a node that has never exported anything
	serveNFS(t)
	n := tooltest.Start(t, Kinds(nil)...)
	dir, link := filepath.Join(n.Dir, "home"), filepath.Join(n.Dir, "link")
	tooltest.Shell(t, "mkdir %s; ln -s home %s", dir, link)
	r := tooltest.Resource(1, "NFS Share", types.Properties{"Path": link, "Clients": []string{"192.0.2.0/24", "2001:db8::/64"}, "Options": "ro,fsid=7,no_subtree_check"})
	r.LooksAlive, r.IsAlive = 100*time.Millisecond, 100*time.Millisecond
	table := func() int { return strings.Count(tooltest.Shell(t, exporter+" -s"), dir+" ") }
	n.Run(resmon.Check, r, resmon.Stopped)
	for _, end := range []resmon.Kind{resmon.Offline, resmon.Terminate} {
		n.Run(resmon.Online, r, resmon.Onlined)
		if got := table(); got != 2 {
			t.Fatalf("exported to %d networks, want 2", got)
		}
		n.Run(resmon.Check, r, resmon.Active)
		n.Run(end, r, resmon.Stopped)
		if got := table(); got != 0 {
			t.Fatalf("exported to %d networks still", got)
		}
	}
	n.Run(resmon.Online, r, resmon.Onlined)
	// A second share of the same directory has its own clients, and stopping it leaves the first
	// one's alone.
	other := tooltest.Resource(2, "NFS Share", types.Properties{"Path": dir, "Clients": []string{"198.51.100.0/24", "localhost"}})
	n.Run(resmon.Online, other, resmon.Onlined)
	n.Run(resmon.Offline, r, resmon.Stopped)
	if got := table(); got != 2 {
		t.Errorf("exported to %d clients of the second share, want 2", got)
	}
	n.Run(resmon.Check, other, resmon.Active)
	// A share with another share's client is refused, and leaves that export alone.
	r.Properties = types.Properties{"Path": dir, "Clients": []string{"192.0.2.0/24", "127.0.0.1"}}
	n.Run(resmon.Configure, r, resmon.Configured)
	if e := n.Run(resmon.Online, r, resmon.OnlineFailed); !strings.Contains(e.Reason, "already") || !e.Proved {
		t.Errorf("%+v", e)
	}
	if got := table(); got != 2 {
		t.Errorf("exported to %d clients of the second share after the first was refused, want 2", got)
	}
	n.Run(resmon.Offline, other, resmon.Stopped)
	n.Run(resmon.Online, r, resmon.Onlined)
	tooltest.Shell(t, ": >%s", exportFileOf(r.ID).text)    // so that nothing can restore the export
	tooltest.Shell(t, exporter+" -u 192.0.2.0/24:%s", dir) // one of two is a failure
	n.Failure(r)
	if got := table(); got != 0 {
		t.Errorf("exported to %d clients still", got)
	}

	// An NFS server that stays stopped is a failure, whatever is in the table.
	n.Run(resmon.Online, r, resmon.Onlined)
	tooltest.Shell(t, "echo 0 >/proc/fs/nfsd/threads")
	if e := n.Failure(r); !strings.Contains(e.Reason, "does not run") {
		t.Errorf("%+v", e)
	}
	refused := func() {
		t.Helper()
		if e := n.Run(resmon.Online, r, resmon.OnlineFailed); !e.Proved || e.Retry != types.RetryElsewhere {
			t.Errorf("%+v", e)
		}
	}
	refused()
	// The same holds for a server that has not been started since boot, whether it is a module or
	// loaded.
	tooltest.Shell(t, `rm /proc/fs/nfsd/threads; cd %s; m=lib/modules/$(uname -r)/kernel/fs/nfsd; mkdir -p $m; touch $m/nfsd.ko.xz; printf 'nodev\tnfsd\n' >known
mount -t overlay -o lowerdir=$PWD/lib:/usr/lib modules /usr/lib`, n.Dir)
	refused()
	tooltest.Shell(t, "umount -l /usr/lib") // programs have libraries from there
	tooltest.Replace(t, "/proc/filesystems", filepath.Join(n.Dir, "known"))
	refused()
}

// A share for a named host stays online, and can be stopped, when the name no longer resolves.
func TestNFSShareWithoutDNS(t *testing.T) {
	serveNFS(t)
	n := tooltest.Start(t, Kinds(nil)...)
	hosts, dir := filepath.Join(n.Dir, "hosts"), filepath.Join(n.Dir, "home")
	tooltest.Shell(t, "mkdir %s; echo 192.0.2.7 web1.example.com web1 >%s; echo nameserver 192.0.2.1 >%[2]s.dns", dir, hosts)
	tooltest.Replace(t, "/etc/hosts", hosts)
	tooltest.Replace(t, "/etc/resolv.conf", hosts+".dns")
	r := tooltest.Resource(1, "NFS Share", types.Properties{"Path": dir, "Clients": []string{"web1"}})
	n.Run(resmon.Online, r, resmon.Onlined)
	tooltest.Shell(t, ": >%s", hosts)
	if e := n.Run(resmon.Check, r, resmon.Active); e.Reason != "" {
		t.Errorf("%+v", e)
	}
	n.Run(resmon.Terminate, r, resmon.Stopped)
	tooltest.Shell(t, "echo 192.0.2.7 web1.example.com >%s", hosts)
	if got := tooltest.Shell(t, exporter+" -s"); strings.Contains(got, dir) {
		t.Errorf("exported still: %s", got)
	}
}

// An exportfs that was killed after it had written its table may have left the export in the kernel.
func TestNFSShareInterruptedWithStandInServer(t *testing.T) {
	tooltest.Replace(t, "/var/lib/nfs", t.TempDir())
	serveNFS(t)
	dir := tooltest.Intercept(t, "/usr/sbin/exportfs", `case $1 in -u) $real "$@"; kill -9 $$ ;; -f) touch $dir/flushed ;; esac`)
	n := tooltest.Start(t, Kinds(nil)...)
	r := tooltest.Resource(1, "NFS Share", types.Properties{"Path": dir, "Clients": []string{"192.0.2.0/24"}})
	n.Run(resmon.Online, r, resmon.Onlined)
	n.Run(resmon.Terminate, r, resmon.Stopped)
	tooltest.Shell(t, "test -e %s/flushed", dir)
}

// An export leaves the real table while exportfs is missing or broken. The others stay.
func TestNFSShareStopsWithoutExportfsWithStandInServer(t *testing.T) {
	n, r := exportNode(t)
	other := tooltest.Resource(2, "NFS Share", types.Properties{"Path": r.Properties["Path"], "Clients": []string{"198.51.100.0/24"}})
	n.Run(resmon.Online, other, resmon.Onlined)
	want := exportTable(t)
	for _, replacement := range []string{"/dev/null", "/bin/false"} {
		n.Run(resmon.Online, r, resmon.Onlined)
		tooltest.Shell(t, "mount --bind %s /usr/sbin/exportfs", replacement)
		e := n.End(resmon.Offline, r)
		tooltest.Shell(t, "umount /usr/sbin/exportfs")
		if got := exportTable(t); e.Kind != resmon.Stopped || got != want {
			t.Fatalf("the stop ended with %+v, and the table is\n%s", e, got)
		}
	}
	n.Run(resmon.Offline, other, resmon.Stopped)
}
