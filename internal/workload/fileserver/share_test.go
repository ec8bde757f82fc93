//go:build system || long

package fileserver

import (
	"fmt"
	"io"
	"net"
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

// freePort returns an unused port outside the ephemeral range.
func freePort(t *testing.T) uint32 {
	t.Helper()
	first := 10_000 + os.Getpid()%10_000
	for port := first; port < first+100; port++ {
		if l, err := net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", port)); err == nil {
			l.Close()
			return uint32(port)
		}
	}
	t.Fatal("no port is free")
	return 0
}

// smbclient can read a file from a share only while its resource is online.
func TestFileShare(t *testing.T) {
	n := tooltest.Start(t, Kinds(nil)...)
	dir := filepath.Join(n.Dir, "data")
	tooltest.Shell(t, "chmod 755 %s; mkdir %s; echo served >%s/file", n.Dir, dir, dir)
	// The second belongs to another group.
	tooltest.Shell(t, "ip addr add 192.0.2.90/32 dev lo; ip addr add 192.0.2.91/32 dev lo")
	defer tooltest.Shell(t, "ip addr del 192.0.2.90/32 dev lo; ip addr del 192.0.2.91/32 dev lo")
	port := freePort(t)
	server := tooltest.Resource(1, "File Server", types.Properties{"Name": "FILES", "Port": port, "PasswordDatabase": filepath.Join(n.Dir, "passdb.tdb")})
	ip := func(p types.Properties) types.Provider {
		return types.Provider{ID: "1", Type: "IP Address", Properties: p}
	}
	name := types.Provider{ID: "2", Type: "Network Name", Properties: types.Properties{"Name": "FILES"}}
	for _, providers := range [][]types.Provider{nil, {name}, {name, ip(types.Properties{"Address": "192.0.2.92"})}} {
		server.Providers = providers
		if e := n.Run(resmon.Online, server, resmon.OnlineFailed); !strings.Contains(e.Reason, "make it depend on an IP Address") {
			t.Errorf("%+v", e)
		}
	}
	server.Providers = []types.Provider{name, ip(types.Properties{"EnableDhcp": uint32(1), "DhcpAddress": "192.0.2.90"})}
	n.Run(resmon.Configure, server, resmon.Configured)
	share := tooltest.Resource(2, "File Share", types.Properties{"ShareName": "data", "Path": dir, "GuestAccess": uint32(1), "ReadOnly": uint32(1), "Remark": "-a share"})
	share.Providers = []types.Provider{{ID: server.ID, Name: server.Name, Type: server.Type, Properties: server.Properties}}
	client := func(command string) (string, error) {
		out, err := exec.Command("smbclient", "-N", "-p", fmt.Sprint(port), "//192.0.2.90/data", "-c", command).CombinedOutput()
		return string(out), err
	}
	n.Run(resmon.Check, share, resmon.Stopped)
	if e := n.Run(resmon.Online, share, resmon.OnlineFailed); !strings.Contains(e.Reason, "no Samba is configured") {
		t.Errorf("%+v", e)
	}
	// Another server that answers on all addresses, like the node's own Samba, does not make it
	// count as online.
	other, err := net.Listen("tcp4", fmt.Sprint(":", port))
	if err != nil {
		t.Fatal(err)
	}
	if e := n.Run(resmon.Online, server, resmon.OnlineFailed); !strings.Contains(e.Reason, "smbd ended at once") {
		t.Errorf("%+v", e)
	}
	other.Close()
	n.Run(resmon.Online, server, resmon.Onlined)
	n.Run(resmon.Online, share, resmon.Onlined)
	n.Run(resmon.Check, share, resmon.Active)
	if out, err := client("get file -"); err != nil || !strings.Contains(out, "served") {
		t.Errorf("%v: %s", err, out)
	}
	if c, err := net.Dial("tcp", fmt.Sprintf("192.0.2.91:%d", port)); err == nil {
		c.Close()
		t.Error("the server listens on the address of another group")
	}
	if out, err := client("put /etc/hostname new"); err == nil {
		t.Errorf("a share that is read-only was written to: %s", out)
	}
	n.Run(resmon.Offline, share, resmon.Stopped)
	if out, err := client("get file -"); err == nil {
		t.Errorf("the share is there still: %s", out)
	}
	n.Run(resmon.Online, share, resmon.Onlined)
	n.Run(resmon.Terminate, share, resmon.Stopped)
	n.Run(resmon.Offline, server, resmon.Stopped)
	if _, err := os.Stat(serverDir(server.ID)); err == nil {
		t.Error("files of the server are left")
	}
	n.Run(resmon.Online, server, resmon.Onlined)
	tooltest.Shell(t, "kill -9 $(cat %s/pid/smbd.pid)", serverDir(server.ID))
	if e := n.Failure(server); !strings.Contains(e.Reason, "smbd has ended") {
		t.Errorf("%+v", e)
	}
}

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
			tooltest.Intercept(t, "/usr/bin/smbcontrol", `exit 0`)
			n.Run(resmon.Terminate, share, resmon.Stopped)
		})
	})
}

func testShareDisconnects(t *testing.T, stop func(*typetest.Node, types.Resource)) {
	t.Helper()
	n := tooltest.Start(t, Kinds(nil)...)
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

	client := connectClient(t, dir, "-p", fmt.Sprint(port), "//192.0.2.90/data")
	stop(n, share)
	client.wantCutOff("data")
	n.Run(resmon.Offline, server, resmon.Stopped)
}

// smbClient is a guest that stays connected to a share of a directory.
type smbClient struct {
	t        *testing.T
	dir      string
	process  *exec.Cmd
	commands io.WriteCloser
	said     strings.Builder
}

// connectClient returns once the client has created the directory "before".
func connectClient(t *testing.T, dir string, args ...string) *smbClient {
	t.Helper()
	c := &smbClient{t: t, dir: dir, process: exec.Command("smbclient", append([]string{"-N"}, args...)...)}
	c.process.Stdout = &c.said
	c.process.Stderr = &c.said
	var err error
	if c.commands, err = c.process.StdinPipe(); err == nil {
		err = c.process.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.end)
	c.create("before")
	return c
}

func (c *smbClient) end() {
	c.commands.Close()
	_ = c.process.Wait() // its commands may have failed
}

func (c *smbClient) create(name string) {
	c.t.Helper()
	_, _ = io.WriteString(c.commands, "mkdir "+name+"\n") // the wait below notices a failure
	tooltest.AwaitFile(c.t, filepath.Join(c.dir, name))
}

// wantCutOff checks that the client can neither write nor connect to the share again.
func (c *smbClient) wantCutOff(share string) {
	c.t.Helper()
	for _, command := range []string{"mkdir after", "tcon " + share, "mkdir again"} {
		_, _ = io.WriteString(c.commands, command+"\n") // it may have exited
		time.Sleep(100 * time.Millisecond)              // smbclient reads only one line of each write
	}
	c.end()
	if got := tooltest.Shell(c.t, "ls %s", c.dir); got != "before" || !strings.Contains(c.said.String(), "NT_STATUS_") {
		c.t.Errorf("the directory has %q, and the client says %s", got, &c.said)
	}
}
