//go:build system || long

package fileserver

import (
	"errors"
	"net"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"clusd/internal/testkit/tooltest"
	"clusd/resmon"
	"clusd/resmon/types"
)

// listenLikeSamba opens a port that an smbd can open too.
func listenLikeSamba(t *testing.T, address string) net.Listener {
	t.Helper()
	config := net.ListenConfig{Control: func(_, _ string, c syscall.RawConn) error {
		var set error
		err := c.Control(func(fd uintptr) { set = unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_REUSEPORT, 1) })
		return errors.Join(err, set)
	}}
	config.SetMultipathTCP(false)
	l, err := config.Listen(t.Context(), "tcp4", address)
	if err != nil {
		t.Fatal(err)
	}
	return l
}

// clusd's own SMB server keeps the cluster's address until it notices a File Server there. Its answers
// must not count for a File Server whose smbd is still starting.
func TestServerWaitsForItsOwnListener(t *testing.T) {
	l := newSambaLab(t)
	address := net.JoinHostPort(labAddress, smbPort)
	other := listenLikeSamba(t, address)
	tooltest.Intercept(t, "/usr/sbin/smbd", `case "$1" in --foreground) sleep 2; esac`)
	l.Run(resmon.Online, l.server, resmon.Onlined)
	other.Close()
	client, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatalf("the server is online, but: %v", err)
	}
	client.Close()
}

// The server's start resets the connections that the node's own Samba has taken in its place.
func TestFileServerReclaimsClients(t *testing.T) {
	n := tooltest.Start(t, Kinds(nil)...)
	tooltest.Shell(t, "ip addr add 192.0.2.95/32 dev lo")
	t.Cleanup(func() { tooltest.Shell(t, "ip addr del 192.0.2.95/32 dev lo") })
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	connect := func(host, port string) (client, served net.Conn) {
		l := listenLikeSamba(t, ":"+port)
		defer l.Close()
		client, err := net.Dial("tcp", net.JoinHostPort(host, port))
		must(err)
		served, err = l.Accept()
		must(errors.Join(err, client.SetDeadline(time.Now().Add(time.Minute))))
		t.Cleanup(func() { client.Close(); served.Close() })
		return client, served
	}
	early, _ := connect("192.0.2.95", "4450")
	_, otherAddress := connect("127.0.0.1", "4450")
	_, otherPort := connect("192.0.2.95", "4451")
	defer listenLikeSamba(t, ":4450").Close()

	server := tooltest.Resource(1, "File Server", types.Properties{
		"Name": "FILES", "Port": uint32(4450), "PasswordDatabase": filepath.Join(n.Dir, "passdb.tdb"),
	})
	server.Providers = []types.Provider{{ID: "1", Type: "IP Address", Properties: types.Properties{"Address": "192.0.2.95"}}}
	n.Run(resmon.Online, server, resmon.Onlined)
	if _, err := early.Read(make([]byte, 1)); !errors.Is(err, unix.ECONNRESET) {
		t.Errorf("the early client reads %v, want a reset", err)
	}
	for _, kept := range []net.Conn{otherAddress, otherPort} {
		_, err := kept.Write([]byte{0})
		must(err)
	}
}
