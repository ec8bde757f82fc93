//go:build system || long

package fileserver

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

// The commands of Debian's nfs-server.service, for the stand-in of the kernel's server.
const (
	stopNFS  = "echo 0 >/proc/fs/threads; mv /proc/fs/threads /proc/fs/nfsd; exportfs -au; exportfs -f"
	startNFS = "exportfs -r; echo 8 >/proc/fs/threads; mv /proc/fs/threads /proc/fs/nfsd"
)

func exportTable(t *testing.T) string {
	t.Helper()
	return tooltest.Shell(t, "exportfs -s | sort")
}

func exportNode(t *testing.T) (*typetest.Node, types.Resource) {
	t.Helper()
	tooltest.Replace(t, "/var/lib/nfs", t.TempDir())
	serveNFS(t)
	n := tooltest.Start(t, Kinds(nil)...)
	dir := filepath.Join(n.Dir, `a "b" #ü`)
	if err := os.Mkdir(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	r := tooltest.Resource(1, "NFS Share", types.Properties{
		"Path": dir, "Clients": []string{"192.0.2.0/24", "2001:db8::/64", "2001:db8:1::7"}, "Options": "rw,fsid=7,no_subtree_check",
	})
	return n, r
}

// The NFS server's own start restores the export, and its restart is no failure.
func TestNFSShareSurvivesRestartOfStandInServer(t *testing.T) {
	n, r := exportNode(t)
	r.LooksAlive = 300 * time.Millisecond
	n.Run(resmon.Online, r, resmon.Onlined)
	before := exportTable(t)
	if strings.Count(before, "fsid=7") != 3 {
		t.Fatalf("the table has\n%s", before)
	}
	tooltest.Shell(t, "exportfs -ra")
	if got := exportTable(t); got != before {
		t.Errorf("a reload has changed\n%s\ninto\n%s", before, got)
	}
	tooltest.Shell(t, "cd /var/lib/nfs; touch unpacked; mv unpacked etab") // as dpkg does
	tooltest.Shell(t, "timeout 60 sh -c 'until [ $(grep -c fsid=7 /var/lib/nfs/etab) = 3 ]; do sleep 0.1; done'")
	tooltest.Shell(t, stopNFS)
	n.AwaitTrouble(types.CannotServe, "server")
	tooltest.Shell(t, startNFS)
	if got := exportTable(t); got != before {
		t.Errorf("a restart has changed\n%s\ninto\n%s", before, got)
	}
	n.AwaitNoTrouble()
	n.Run(resmon.Check, r, resmon.Active)

	// A boot has the files of /etc, but not the mounts.
	booted := tooltest.Shell(t, `unshare --mount sh -ec 'umount %s/*; mount -t tmpfs none /var/lib/nfs; touch /var/lib/nfs/etab
exportfs -r; exportfs -s'`, exportsDir)
	if booted != "" {
		t.Errorf("after a crash, the node exports\n%s", booted)
	}

	tooltest.Shell(t, stopNFS)
	n.Run(resmon.Offline, r, resmon.Stopped)
	tooltest.Shell(t, startNFS)
	if left := exportTable(t) + tooltest.Shell(t, "find %s %s -name '*%s*'", exportsDir, exports, r.ID); left != "" {
		t.Errorf("a stop during the restart has left\n%s", left)
	}
}

// A share works where /etc is read-only, and says what it lacks.
func TestNFSShareWithReadOnlyFilesAndStandInServer(t *testing.T) {
	n, r := exportNode(t)
	tooltest.Shell(t, "mount -o remount,ro %s", exportsDir)
	n.Run(resmon.Online, r, resmon.Onlined)
	n.AwaitTrouble(types.InDanger, "file")
	n.Run(resmon.Offline, r, resmon.Stopped)
	if got := exportTable(t); got != "" {
		t.Errorf("exported still: %s", got)
	}
}
