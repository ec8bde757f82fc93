//go:build system || long

package fileserver

import (
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"clusd/internal/api/fileserver"
	"clusd/internal/testkit/tooltest"
	"clusd/resmon"
	"clusd/resmon/types"
	"clusd/resmon/types/typetest"
)

const labAddress = "192.0.2.96"

// sambaLab is a node with a server that is not online yet.
type sambaLab struct {
	*typetest.Node
	server types.Resource
}

func newSambaLab(t *testing.T) *sambaLab {
	t.Helper()
	n := tooltest.Start(t, Kinds(nil)...)
	tooltest.Shell(t, "chmod 755 %s; mkdir -m 777 %[1]s/data; ip addr add %s/32 dev lo", n.Dir, labAddress)
	t.Cleanup(func() { tooltest.Shell(t, "ip addr del %s/32 dev lo", labAddress) })
	server := tooltest.Resource(1, "File Server", types.Properties{"Name": "FILES", "PasswordDatabase": filepath.Join(n.Dir, "passdb.tdb")})
	server.Providers = []types.Provider{{ID: "1", Type: "IP Address", Properties: types.Properties{"Address": labAddress}}}
	server.LooksAlive, server.IsAlive = 100*time.Millisecond, 200*time.Millisecond
	return &sambaLab{n, server}
}

// share returns a share for guests, named s2 for the number 2.
func (l *sambaLab) share(number int) types.Resource {
	r := tooltest.Resource(number, "File Share", types.Properties{"ShareName": fmt.Sprint("s", number), "Path": l.Dir + "/data", "GuestAccess": uint32(1)})
	r.Providers = []types.Provider{{ID: l.server.ID, Type: l.server.Type}}
	return r
}

func (l *sambaLab) runWith(kind resmon.Kind, r types.Resource, input string, want resmon.EventKind) {
	l.T.Helper()
	if e := l.EndWith(kind, r, []byte(input)); e.Kind != want {
		l.T.Fatalf("%+v, want kind %d", e, want)
	}
}

// client runs a program of Samba against the server, and returns its output.
func (l *sambaLab) client(program string, args ...string) string {
	out, _ := exec.Command(program, args...).CombinedOutput() // the callers check the output
	return string(out)
}

func (l *sambaLab) serves(share string) {
	l.T.Helper()
	if out := l.client("smbclient", "-N", "//"+labAddress+"/"+share, "-c", "ls"); !strings.Contains(out, "blocks available") {
		l.T.Errorf("%s is not served: %s", share, out)
	}
}

func (l *sambaLab) refusesConnections(when string) {
	l.T.Helper()
	c, err := net.Dial("tcp", labAddress+":445")
	if err == nil {
		c.Close()
	}
	if !errors.Is(err, unix.ECONNREFUSED) {
		l.T.Errorf("%s, a connection gets %v, want a refusal", when, err)
	}
}

func (l *sambaLab) smbd() string {
	pid, _ := os.ReadFile(serverDir(l.server.ID) + "/pid/smbd.pid") // it is missing during a restart
	return strings.TrimSpace(string(pid))
}

// No client reaches a server that lacks a share because the whole server starts or stops.
func TestServerListensOnlyWithItsShares(t *testing.T) {
	l := newSambaLab(t)
	first, last, broken := l.share(2), l.share(3), l.share(4)
	broken.Properties["Path"] = "/missing/data"
	l.runWith(resmon.Online, l.server, first.ID+" "+last.ID+" "+broken.ID, resmon.Onlined)
	l.Run(resmon.Online, first, resmon.Onlined)
	l.Run(resmon.Online, broken, resmon.OnlineFailed)
	l.refusesConnections("before the last share")
	l.Run(resmon.Online, last, resmon.Onlined)
	if l.smbd() == "" || awaitedBy(configOf(l.server.ID)).exists() {
		t.Error("the last share is online before smbd")
	}
	l.serves("s3")

	// The stop of the server is called off.
	l.runWith(resmon.Offline, first, fileserver.ServerStops, resmon.Stopped)
	l.refusesConnections("after the first share's stop")
	l.Run(resmon.Online, first, resmon.Onlined)
	l.serves("s2")

	// A share that stops alone leaves the server running.
	before := l.smbd()
	l.Run(resmon.Offline, first, resmon.Stopped)
	l.serves("s3")
	if l.smbd() != before {
		t.Error("smbd has restarted")
	}
	l.runWith(resmon.Offline, last, fileserver.ServerStops, resmon.Stopped)
	l.Run(resmon.Offline, l.server, resmon.Stopped)
}

// An smbd that fails after the shares have started fails its server.
func TestLateStartFails(t *testing.T) {
	l := newSambaLab(t)
	share := l.share(2)
	other, err := net.Listen("tcp4", ":445")
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close()
	l.runWith(resmon.Online, l.server, share.ID, resmon.Onlined)
	l.Run(resmon.Online, share, resmon.OnlineFailed)
	if e := l.Failure(l.server); !strings.Contains(e.Reason, "smbd ended at once") {
		t.Errorf("%+v", e)
	}
}

// While an upgrade has replaced only some files, Samba's programs do not start. The old smbd serves
// until they do, and the new one then has the shares.
func TestServerFollowsUpgrade(t *testing.T) {
	l := newSambaLab(t)
	dir := tooltest.Intercept(t, "/usr/bin/net", `if [ -e $dir/broken ]; then echo version SAMBA_4.99 not found; exit 1; fi`)
	share := l.share(2)
	share.IsAlive = 300 * time.Millisecond
	l.Run(resmon.Online, l.server, resmon.Onlined)
	l.Run(resmon.Online, share, resmon.Onlined)
	old := l.smbd()
	tooltest.Shell(t, "touch %s/broken; cp /usr/sbin/smbd %[1]s", dir)
	l.AwaitTrouble(types.CannotCheck, "tool")
	tooltest.Replace(t, "/usr/sbin/smbd", dir+"/smbd")
	l.AwaitTrouble(types.InDanger, "upgrade")
	l.serves("s2")
	if l.smbd() != old {
		t.Error("smbd has restarted in the middle of the upgrade")
	}
	tooltest.Shell(t, "rm %s/broken", dir)
	typetest.Until(t, "a new smbd listens", func() (string, bool) {
		pid := l.smbd()
		listening, _ := listeners(smbPort)
		return pid, pid != "" && pid != old && len(listening) > 0
	})
	l.serves("s2")
	l.Run(resmon.Check, share, resmon.Active)
	l.Run(resmon.Offline, share, resmon.Stopped)
	l.Run(resmon.Offline, l.server, resmon.Stopped)
}
