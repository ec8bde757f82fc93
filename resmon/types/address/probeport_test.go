//go:build system || long

package address

import (
	"errors"
	"fmt"
	"io"
	"net"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"clusd/resmon/types"
)

// Probes are answered on a port that an outgoing connection has, and that connection goes on. The
// port of a listener is never taken.
func TestProbePortOfOutgoingConnection(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	dial := func(to net.Addr) net.Conn {
		c, err := net.Dial("tcp", to.String())
		check(err)
		t.Cleanup(func() { c.Close() })
		check(c.SetDeadline(time.Now().Add(time.Minute)))
		return c
	}
	listen := func(at net.Addr) (*probes, error) {
		return listenProbes(types.Properties{"ProbePort": uint32(at.(*net.TCPAddr).Port)})
	}
	server, err := net.Listen("tcp", "127.0.0.1:0")
	check(err)
	defer server.Close()
	outgoing := dial(server.Addr())
	incoming, err := server.Accept()
	check(err)
	defer incoming.Close()

	for range 2 { // the second start also meets the closed connection of the first probe
		p, failed := listen(outgoing.LocalAddr())
		check(failed)
		_, err = io.Copy(io.Discard, dial(outgoing.LocalAddr()))
		check(err)
		_, err = fmt.Fprint(incoming, "x")
		check(err)
		_, err = outgoing.Read(make([]byte, 1))
		check(err)
		for _, taken := range []net.Addr{server.Addr(), outgoing.LocalAddr()} {
			if _, err = listen(taken); !errors.Is(err, unix.EADDRINUSE) {
				t.Fatalf("a second listener on %s: got %v, want it refused", taken, err)
			}
		}
		p.close()
	}
}
