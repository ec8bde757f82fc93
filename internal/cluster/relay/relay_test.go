package relay

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"clusd/clusdb"
	"clusd/clusdb/peer"
	"clusd/clusdb/peer/memnet"
	"clusd/clusdb/quorum"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/internal/testkit/memdir"
	"clusd/internal/testkit/testnode"
)

// must panics on an error that a test does not expect.
func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func check(tb testing.TB, err error) {
	tb.Helper()
	if err != nil {
		tb.Fatal(err)
	}
}

// member is a node or a witness, with its audit log.
type member struct {
	*Relay
	auditFile string
}

func host(id int) string { return fmt.Sprintf("10.88.%d.2", id) }

// startMember forms a cluster, or joins that of first. o has the member's network.
func startMember(t *testing.T, id int, first *member, witness bool, o clusdb.Options) *member {
	t.Helper()
	o.Dir, o.Listen, o.Reserve, o.Logger = memdir.New(t), []string{host(id) + ":3344"}, 1, zerolog.Nop()
	name := fmt.Sprint("NODE", id)
	interfaces := []schema.Interface{{Name: "eth0", Prefixes: []netip.Prefix{netip.MustParsePrefix(host(id) + "/16")}}}
	if first == nil {
		check(t, clusdb.Form(o.Dir, clusdb.FormOptions{Cluster: "DEMO", Node: name, Interfaces: interfaces, Addresses: o.Listen}))
	} else {
		token := must(first.db.CreateToken(t.Context(), registry.Who{}, time.Minute, host(1)+":3344"))
		must(clusdb.Join(t.Context(), o.Dir, clusdb.JoinOptions{
			Token: token, Node: name, Interfaces: interfaces, Addresses: o.Listen, Witness: witness, Dial: o.Dial,
		}))
	}
	db := must(clusdb.Open(o))
	t.Cleanup(func() { check(t, db.Close()) })
	if !witness {
		check(t, db.WaitReady(t.Context()))
	}
	audit := must(os.Create(filepath.Join(t.TempDir(), "audit")))
	t.Cleanup(func() { check(t, audit.Close()) })
	return &member{New(db, zerolog.Nop(), zerolog.New(audit)), audit.Name()}
}

// audited waits for an audit record with all the given parts.
func (m *member) audited(t *testing.T, parts ...string) {
	t.Helper()
	testnode.Wait(t, func() error {
		text := testnode.ReadFile(t, m.auditFile)
	lines:
		for line := range strings.Lines(text) {
			for _, part := range parts {
				if !strings.Contains(line, part) {
					continue lines
				}
			}
			return nil
		}
		return fmt.Errorf("no audit record has %q:\n%s", parts, text)
	})
}

// socketPath returns a path that is short enough for a socket.
func socketPath(t *testing.T) string {
	t.Helper()
	dir := must(os.MkdirTemp("", "relay")) //nolint:usetesting // the name of a test may be too long
	t.Cleanup(func() { check(t, os.RemoveAll(dir)) })
	return filepath.Join(dir, "socket")
}

// tunnel is an open ticket, with a listener in the place of the target's hypervisor.
type tunnel struct {
	socket            string
	hypervisor        *net.UnixListener
	accept, forwarder io.Closer
}

func openTunnel(t *testing.T, source, target *member, ticket string) *tunnel {
	t.Helper()
	far := socketPath(t)
	tu := &tunnel{socket: socketPath(t), hypervisor: must(net.ListenUnix("unix", &net.UnixAddr{Name: far}))}
	check(t, tu.hypervisor.SetDeadline(time.Now().Add(testnode.Timeout)))
	tu.accept = must(target.Accept(ticket, source.db.NodeID(), far))
	tu.forwarder = must(source.Forward(ticket, target.db.NodeID(), tu.socket))
	t.Cleanup(func() {
		_ = tu.hypervisor.Close()
		check(t, errors.Join(tu.forwarder.Close(), tu.accept.Close()))
	})
	return tu
}

func keep(t *testing.T, c *net.UnixConn) *net.UnixConn {
	t.Helper()
	check(t, c.SetDeadline(time.Now().Add(testnode.Timeout)))
	t.Cleanup(func() { _ = c.Close() })
	return c
}

func (tu *tunnel) dial(t *testing.T) *net.UnixConn {
	t.Helper()
	return keep(t, must(net.DialUnix("unix", nil, &net.UnixAddr{Name: tu.socket})))
}

func (tu *tunnel) connect(t *testing.T) (near, far *net.UnixConn) {
	t.Helper()
	near = tu.dial(t)
	return near, keep(t, must(tu.hypervisor.AcceptUnix()))
}

// ends checks that a connection delivers want, and then ends.
func ends(t *testing.T, c net.Conn, want []byte) {
	t.Helper()
	got, err := io.ReadAll(c)
	if !bytes.Equal(got, want) || errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("got %d bytes of %d, or other ones: %v", len(got), len(want), err)
	}
}

// refused checks that a member cannot open a stream to node 2.
func refused(t *testing.T, from *member, ticket string, want error) {
	t.Helper()
	s, err := from.db.OpenStream(t.Context(), 2, []byte(ticket))
	if err == nil {
		s.Close()
	}
	if !errors.Is(err, want) {
		t.Fatalf("got %v, want %v", err, want)
	}
}

// cluster has the nodes 1 to 3 and a witness, on a network in memory.
type cluster struct {
	net                            *memnet.Network
	source, target, other, witness *member
}

func TestRelay(t *testing.T) {
	c := &cluster{net: memnet.New(0, 1<<20)}
	start := func(id int, witness bool) *member {
		return startMember(t, id, c.source, witness, clusdb.Options{
			Dial:        c.net.Dialer(host(id)),
			NewListener: func(_ context.Context, addr string) (net.Listener, error) { return c.net.Listen(addr) },
		})
	}
	c.source = start(1, false)
	testnode.Update(t, c.source.db, func(tx *registry.Tx) error { // leases that a slow machine does not expire
		return tx.SetDWord(registry.Root, schema.ValSameSubnetThreshold, 60)
	})
	c.target = start(2, false)
	c.other = start(3, false)
	c.witness = start(4, true)
	t.Run("half-close", c.halfClose)
	t.Run("last reply", c.lastReply)
	t.Run("socket", c.socket)
	t.Run("strangers", c.strangers)
	t.Run("no hypervisor", c.noHypervisor)
	t.Run("limits", c.limits)
	t.Run("close", c.close)
	for _, m := range []*member{c.source, c.target} {
		if m.connections != 0 || len(m.accepted) != 0 {
			t.Errorf("%d connections and %d tickets are left", m.connections, len(m.accepted))
		}
	}
}

func (c *cluster) halfClose(t *testing.T) {
	near, far := openTunnel(t, c.source, c.target, "1").connect(t)
	data := make([]byte, 3<<20)
	_, _ = rand.Read(data)
	var wg sync.WaitGroup
	defer wg.Wait()
	for _, pair := range [][2]*net.UnixConn{{near, far}, {far, near}} {
		wg.Go(func() {
			_, _ = pair[0].Write(data)
			_ = pair[0].CloseWrite()
		})
		ends(t, pair[1], data)
	}
	c.target.audited(t, `"outcome":"done"`, `"user":"NODE1"`, `"remote":"`+host(1), `"names":["1"]`)
}

// The reply of a program that exits with unread data still arrives, and the sender's writes fail.
func (c *cluster) lastReply(t *testing.T) {
	near, far := openTunnel(t, c.source, c.target, "2").connect(t)
	failed := make(chan error, 1)
	go func() {
		_, err := io.Copy(near, rand.Reader)
		failed <- err
	}()
	must(far.Read(make([]byte, 1)))
	reply := bytes.Repeat([]byte("reply"), 20_000)
	must(far.Write(reply))
	check(t, far.Close())
	ends(t, near, reply)
	if err := <-failed; errors.Is(err, os.ErrDeadlineExceeded) {
		t.Error(err)
	}
}

func (c *cluster) socket(t *testing.T) {
	path := socketPath(t)
	stale := must(net.ListenUnix("unix", &net.UnixAddr{Name: path}))
	stale.SetUnlinkOnClose(false)
	check(t, stale.Close())
	forwarder := must(c.source.Forward("3", 2, path))
	if mode := must(os.Stat(path)).Mode(); mode.Perm() != 0o600 {
		t.Errorf("the socket has mode %v", mode)
	}
	check(t, forwarder.Close())
	if _, err := os.Stat(path); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the socket is left: %v", err)
	}
	check(t, os.WriteFile(path, nil, 0o600))
	if _, err := c.source.Forward("3", 2, path); err == nil {
		t.Error("a file was replaced")
	}
}

func (c *cluster) strangers(t *testing.T) {
	tu := openTunnel(t, c.source, c.target, "4")
	refused(t, c.source, "44", peer.ErrBadRequest)
	c.target.audited(t, `"outcome":"denied"`, `"user":"NODE1"`, `"names":["44"]`)
	refused(t, c.other, "4", peer.ErrBadRequest)
	c.target.audited(t, `"outcome":"denied"`, `"user":"NODE3"`, `"names":["4"]`)

	// A witness is refused even if a ticket names it.
	named := must(c.target.Accept("5", uint32(quorum.WitnessNode), tu.hypervisor.Addr().String()))
	defer func() { check(t, named.Close()) }()
	testnode.Wait(t, func() error { // until the witness knows the members
		if _, err := c.witness.db.OpenStream(t.Context(), 2, []byte("4")); errors.Is(err, peer.ErrUnknown) {
			return err
		}
		return nil
	})
	refused(t, c.witness, "4", peer.ErrBadRequest)
	refused(t, c.witness, "5", peer.ErrBadRequest)
	for ticket, from := range map[string]uint32{"4": 3, "6": 0} {
		if _, err := c.target.Accept(ticket, from, "socket"); err == nil {
			t.Errorf("ticket %s was opened for node %d", ticket, from)
		}
	}

	near, far := tu.connect(t) // the first connection that reaches the hypervisor
	must(near.Write([]byte("source")))
	check(t, near.Close())
	ends(t, far, []byte("source"))
}

func (c *cluster) noHypervisor(t *testing.T) {
	tu := openTunnel(t, c.source, c.target, "7")
	check(t, tu.hypervisor.Close())
	ends(t, tu.dial(t), nil)
	c.target.audited(t, `"outcome":"failed"`, "cannot reach its hypervisor")
}

func (c *cluster) limits(t *testing.T) {
	for i := range maxInAll / maxPerTicket {
		ticket := fmt.Sprint("8-", i)
		tu := openTunnel(t, c.source, c.target, ticket)
		for range maxPerTicket {
			tu.connect(t)
		}
		if i == 0 {
			ends(t, tu.dial(t), nil)
			refused(t, c.source, ticket, peer.ErrBusy)
		}
	}
	openTunnel(t, c.other, c.target, "9")
	refused(t, c.other, "9", peer.ErrBusy)
	c.target.audited(t, `"outcome":"refused"`, "MaximumParallelMigrations")
}

// Close needs no other node, and the connections have ended when it returns.
func (c *cluster) close(t *testing.T) {
	tu := openTunnel(t, c.other, c.target, "10")
	near, far := tu.connect(t)
	must(near.Write([]byte{1}))
	must(far.Read(make([]byte, 1)))
	c.net.Cut(host(2), host(3))
	c.net.Cut(host(3), host(2))
	tu.dial(t) // waits for a handshake
	began := time.Now()
	check(t, errors.Join(tu.accept.Close(), tu.forwarder.Close()))
	if took := time.Since(began); took > 5*time.Second {
		t.Errorf("Close took %v", took)
	}
	for _, end := range []net.Conn{near, far} {
		if _, err := end.Write([]byte{1}); err == nil {
			t.Error("a connection is still open")
		}
	}
	c.net.Heal(host(2), host(3))
	c.net.Heal(host(3), host(2))
	refused(t, c.other, "10", peer.ErrBadRequest)
}
