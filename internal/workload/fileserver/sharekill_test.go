//go:build system || long

package fileserver

import (
	"os/exec"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"clusd/internal/api/fileserver"
	"clusd/internal/testkit/tooltest"
	"clusd/resmon"
	"clusd/resmon/types"
	"clusd/resmon/types/typetest"
)

// breakProgram makes a program fail as it does while its libraries are of another version.
func breakProgram(t *testing.T, path string) {
	t.Helper()
	tooltest.Intercept(t, path, `echo "version SAMBA_4.99 not found"; exit 1`)
}

func removeNet(t *testing.T) (reinstall func()) {
	t.Helper()
	tooltest.Shell(t, "mount --bind /dev/null /usr/bin/net")
	reinstall = sync.OnceFunc(func() { tooltest.Shell(t, "umount /usr/bin/net") })
	t.Cleanup(reinstall)
	return reinstall
}

// busyLab is a server with the shares s2 and s3, each with its own directory and a connected
// client.
type busyLab struct {
	*sambaLab
	first, second             types.Resource
	firstClient, secondClient *smbClient
}

func newBusyLab(t *testing.T) *busyLab {
	t.Helper()
	l := &busyLab{sambaLab: newSambaLab(t)}
	l.first = l.share(2)
	l.second = l.share(3)
	l.second.Properties["Path"] = l.Dir + "/more"
	tooltest.Shell(t, "mkdir -m 777 %s/more", l.Dir)
	for _, r := range []types.Resource{l.server, l.first, l.second} {
		l.Run(resmon.Online, r, resmon.Onlined)
	}
	l.firstClient = connectClient(t, l.Dir+"/data", "//"+labAddress+"/s2")
	l.secondClient = connectClient(t, l.Dir+"/more", "//"+labAddress+"/s3")
	return l
}

// wantFirstStopped checks that neither its client nor a new one reaches the first share.
func (l *busyLab) wantFirstStopped() {
	l.T.Helper()
	l.firstClient.wantCutOff("s2")
	if out := l.client("smbclient", "-N", "//"+labAddress+"/s2", "-c", "ls"); !strings.Contains(out, "NT_STATUS_") {
		l.T.Errorf("a new client gets: %s", out)
	}
	l.Run(resmon.Check, l.first, resmon.Stopped)
}

// A server and its shares stop for a move in the middle of an upgrade.
func TestMoveWithoutSambasPrograms(t *testing.T) {
	l := newBusyLab(t)
	for _, program := range []string{"/usr/bin/net", "/usr/bin/smbcontrol", "/usr/bin/smbstatus", "/usr/bin/testparm"} {
		breakProgram(t, program)
	}
	l.runWith(resmon.Offline, l.first, fileserver.ServerStops, resmon.Stopped)
	l.runWith(resmon.Offline, l.second, fileserver.ServerStops, resmon.Stopped)
	l.wantFirstStopped()
	l.Run(resmon.Offline, l.server, resmon.Stopped)
}

// Without net, only the end of smbd stops a share. No later smbd serves it, and other servers go
// on.
func TestShareStopsWithoutNet(t *testing.T) {
	l := newBusyLab(t)
	other := tooltest.Resource(4, "File Server", types.Properties{"Port": uint32(4450), "PasswordDatabase": l.Dir + "/other.tdb"})
	other.Providers = l.server.Providers
	l.Run(resmon.Online, other, resmon.Onlined)
	reinstall := removeNet(t)
	l.Run(resmon.Terminate, l.first, resmon.Stopped)
	l.wantFirstStopped()
	l.Failure(l.server)
	l.Run(resmon.Terminate, l.second, resmon.Stopped)
	reinstall()
	if listening, _ := listeners("4450"); len(listening) == 0 {
		t.Error("the smbd of another server has ended")
	}
	l.Run(resmon.Offline, other, resmon.Stopped)
}

// If the stop of the server is called off, it does not listen again with the stopped share.
func TestStoppedShareStaysStopped(t *testing.T) {
	l := newBusyLab(t)
	l.runWith(resmon.Offline, l.second, fileserver.ServerStops, resmon.Stopped)
	reinstall := removeNet(t)
	l.Run(resmon.Terminate, l.first, resmon.Stopped)
	reinstall()
	l.Run(resmon.Online, l.second, resmon.OnlineFailed)
	if e := l.Failure(l.server); !strings.Contains(e.Reason, "could not remove it") {
		t.Errorf("%+v", e)
	}
}

// A short break of net, and a share that it keeps from starting, disturb no client of another
// share.
func TestBrokenNetSparesOtherShares(t *testing.T) {
	l := newBusyLab(t)
	dir := tooltest.Intercept(t, "/usr/bin/net", `if [ ! -e $dir/repaired ]; then touch $dir/asked; exit 1; fi`)
	if e := l.Run(resmon.Online, l.share(4), resmon.OnlineFailed); !e.Proved {
		t.Errorf("%+v", e)
	}
	tooltest.Shell(t, "rm %s/asked", dir)
	stop := l.Do(resmon.Offline, l.first)
	tooltest.AwaitFile(t, dir+"/asked")
	tooltest.Shell(t, "touch %s/repaired", dir)
	l.Wait("the stop", func(e resmon.Event) bool { return e.Number == stop && e.Kind == resmon.Stopped })
	l.wantFirstStopped()
	l.secondClient.create("after")
	l.Run(resmon.Offline, l.server, resmon.Stopped)
}

// While net works, smbd goes on. Its clients are disconnected without smbcontrol and smbstatus.
func TestShareStopsWithoutSmbstatus(t *testing.T) {
	stop := func(l *busyLab) {
		l.T.Helper()
		l.Run(resmon.Offline, l.first, resmon.Stopped)
		l.wantFirstStopped()
		l.serves("s3")
		l.Run(resmon.Offline, l.server, resmon.Stopped)
	}
	t.Run("broken", func(t *testing.T) {
		l := newBusyLab(t)
		breakProgram(t, "/usr/bin/smbcontrol")
		breakProgram(t, "/usr/bin/smbstatus")
		stop(l)
	})
	t.Run("of another version", func(t *testing.T) {
		tooltest.Replace(t, "/usr/local/sbin", t.TempDir())
		tooltest.Shell(t, "cp /usr/sbin/smbd /usr/local/sbin")
		tooltest.Replace(t, "/usr/sbin/smbd", "/dev/null")
		l := newBusyLab(t)
		tooltest.Shell(t, "rm /usr/local/sbin/smbd")
		tooltest.Intercept(t, "/usr/bin/smbcontrol", "exit 0")
		tooltest.Intercept(t, "/usr/bin/smbstatus", "exit 0")
		stop(l)
	})
}

// The node's own smbd is ended only for a share that was started here. The share is found and
// removed once net works again.
func TestOwnSambaWithoutPrograms(t *testing.T) {
	l := newSambaLab(t)
	tooltest.Replace(t, "/etc/samba", t.TempDir())
	tooltest.Shell(t, `cd /etc/samba; mkdir state; printf '[global]\nregistry shares = yes\nmap to guest = Bad User\nlog file = /dev/null\n' >smb.conf
for d in 'state directory' 'lock directory' 'cache directory' 'pid directory' 'private dir' 'ncalrpc dir'; do echo "$d = $PWD/state" >>smb.conf; done`)
	smbd := exec.Command("smbd", daemonFlags...)
	smbd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if err := smbd.Start(); err != nil {
		t.Fatal(err)
	}
	defer smbd.Wait()
	defer smbd.Process.Kill() // in case the test fails
	typetest.Until(t, "smbd listens", func() (string, bool) { return "", takenOnAllAddresses(smbPort) })
	share, idle := l.share(2), l.share(3)
	share.Providers = nil
	idle.Providers = nil
	share.PendingTimeout = 4 * time.Second
	l.Run(resmon.Online, share, resmon.Onlined)
	client := connectClient(t, l.Dir+"/data", "//"+labAddress+"/s2")

	t.Run("broken", func(t *testing.T) {
		breakProgram(t, "/usr/bin/net")
		breakProgram(t, "/usr/bin/testparm")
		l.Run(resmon.Check, idle, resmon.Stopped)
		l.Run(resmon.Terminate, idle, resmon.Stopped)
		l.serves("s2")
		l.Run(resmon.Offline, share, resmon.Stopped)
		client.wantCutOff("s2")
		l.refusesConnections("after the stop")
	})
	l.Run(resmon.Check, share, resmon.Active)
	l.Run(resmon.Terminate, share, resmon.Stopped)
	l.Run(resmon.Check, share, resmon.Stopped)
}
