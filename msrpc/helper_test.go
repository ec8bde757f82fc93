package msrpc

import (
	"context"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"
	"unicode/utf16"

	"github.com/oiweiwei/go-msrpc/midl/uuid"
	"github.com/oiweiwei/gokrb5.fork/v9/iana/etypeID"
	"github.com/oiweiwei/gokrb5.fork/v9/iana/nametype"
	"github.com/oiweiwei/gokrb5.fork/v9/keytab"
	"github.com/oiweiwei/gokrb5.fork/v9/messages"
	"github.com/oiweiwei/gokrb5.fork/v9/types"
	"github.com/rs/zerolog"
	"golang.org/x/crypto/md4" //nolint:staticcheck // NT hashes use MD4

	"clusd/msrpc/auth"
	"clusd/msrpc/ndr"
)

const (
	testUser     = "admin"
	otherUser    = "operator" // has the same password
	testPassword = "Pässw0rd"
)

// testUsers is a directory with two accounts.
type testUsers struct{ account, other auth.Account }

func newTestUsers() *testUsers {
	h := md4.New()
	for _, u := range utf16.Encode([]rune(testPassword)) {
		binary.Write(h, binary.LittleEndian, u)
	}
	u := &testUsers{account: auth.Account{Name: testUser, SID: "S-1-5-21-1-2-3-1000", Groups: []string{auth.SIDAdministrators}}}
	copy(u.account.NTHash[:], h.Sum(nil))
	u.other = auth.Account{Name: otherUser, SID: "S-1-5-21-1-2-3-1001", NTHash: u.account.NTHash}
	return u
}

func (u *testUsers) Lookup(user, _ string) (*auth.Account, bool) {
	if user == otherUser {
		return &u.other, true
	}
	return &u.account, strings.EqualFold(user, testUser)
}

func testMechanisms() map[uint8]auth.Mechanism {
	ntlm := auth.NewNTLM(newTestUsers(), auth.Target{NetBIOSName: "NODE1"})
	ntlm.AllowAnonymous = true
	return map[uint8]auth.Mechanism{auth.TypeNTLM: ntlm, auth.TypeSPNEGO: auth.NewSPNEGO(ntlm)}
}

// The operations of the test interface.
const (
	opEcho     = iota // echoes inline
	opWait            // on a worker: waits for gate or the context, then echoes
	opPanic           // panics
	opFail            // fails with an error that is not a Fault
	opFault           // fails with the fault in the stub
	opOpen            // creates a context handle
	opUse             // finds it
	opShut            // closes it
	opLarge           // returns as many bytes as the stub asks for
	opWho             // answers with user, level, object and remote address
	opEchoWork        // echoes on a worker
	opStubborn        // on a worker: waits for gate only
	opCompute         // the same, after taking a turn
	opUnsure          // returns ErrBlocks inline, then echoes on a worker
	opHeld            // waits for gate inline, which a real handler must not do
	numTestOps
)

// testHandler serves the test interface.
type testHandler struct {
	iface    *Interface
	gate     chan struct{}
	started  chan uint32 // call_ids of calls that wait
	canceled chan uint32
	rundowns chan string
}

var testID = *uuid.MustParse("11111111-2222-3333-4444-555555555555")

func newTestInterface() *testHandler {
	h := &testHandler{
		gate: make(chan struct{}), started: make(chan uint32, 4096), canceled: make(chan uint32, 4096),
		rundowns: make(chan string, 64),
	}
	h.iface = &Interface{Name: "test", ID: testID, Major: 1, Minor: 2, NumOps: numTestOps, Handler: h}
	return h
}

func (h *testHandler) Blocks(op uint16) bool {
	return op == opWait || op == opEchoWork || op == opStubborn || op == opCompute
}

func (h *testHandler) Serve(c *Call) error {
	switch c.Opnum {
	case opEcho, opEchoWork:
		c.Reply = append(c.Reply, c.Stub...)
	case opUnsure:
		if c.Inline {
			c.Reply = append(c.Reply, "not this"...)
			return fmt.Errorf("as asked: %w", ErrBlocks)
		}
		c.Reply = append(c.Reply, c.Stub...)
	case opWait, opHeld:
		h.started <- c.ID
		select {
		case <-h.gate:
			c.Reply = append(c.Reply, c.Stub...)
		case <-c.Context().Done():
			h.canceled <- c.ID
			return fmt.Errorf("waiting: %w", c.Context().Err())
		}
	case opStubborn, opCompute:
		if c.Opnum == opCompute {
			if err := c.TakeTurn(); err != nil {
				h.canceled <- c.ID
				return err
			}
		}
		h.started <- c.ID
		<-h.gate
	case opPanic:
		panic("as asked")
	case opFail:
		return errors.New("as asked")
	case opFault:
		return fmt.Errorf("as asked: %w", Fault(binary.LittleEndian.Uint32(c.Stub)))
	case opOpen:
		name := string(c.Stub)
		hd, err := c.Assoc.NewHandle(h.iface, name, func() { h.rundowns <- name })
		c.Reply = append(c.Reply, hd[:]...)
		return err
	case opUse, opShut:
		find := c.Assoc.Handle
		if c.Opnum == opShut {
			find = c.Assoc.CloseHandle
		}
		obj, ok := find(ndr.Handle(c.Stub), h.iface)
		if !ok {
			return FaultContextMismatch
		}
		c.Reply = append(c.Reply, obj.(string)...)
	case opLarge:
		c.Reply = append(c.Reply, pattern(int(binary.LittleEndian.Uint32(c.Stub)))...)
	case opWho:
		c.Reply = fmt.Appendf(c.Reply, "user=%s anonymous=%v level=%d object=%s", c.Identity.User, c.Identity.Anonymous, c.Level, c.Object.String())
	}
	return nil
}

func pattern(n int) []byte {
	b := make([]byte, n)
	for i := range b {
		b[i] = byte(i * 7 >> 3)
	}
	return b
}

// fixture is a server with the test interface.
type fixture struct {
	t     testing.TB
	srv   *Server
	test  *testHandler
	addr  string
	pipes *pipeListener
}

type option func(*Config)

func withLimits(l Limits) option { return func(c *Config) { c.Limits = l } }

func (f *fixture) start(l net.Listener, opts ...option) {
	f.t.Helper()
	f.test = newTestInterface()
	cfg := Config{
		Interfaces: []*Interface{f.test.iface}, Mechanisms: testMechanisms(), Logger: zerolog.New(zerolog.NewTestWriter(f.t)).Level(zerolog.ErrorLevel),
		Principal: "host/node1",
	}
	for _, o := range opts {
		o(&cfg)
	}
	var err error
	if f.srv, err = NewServer(cfg); err != nil {
		f.t.Fatal(err)
	}
	served := make(chan error, 1)
	go func() { served <- f.srv.Serve(context.Background(), l) }()
	f.t.Cleanup(func() {
		ctx, cancel := context.WithCancel(context.Background())
		cancel()
		f.srv.Shutdown(ctx)
		if err := <-served; err != nil {
			f.t.Errorf("Serve: %v", err)
		}
		f.srv.wg.Wait()
		f.srv.workers.wg.Wait()
		if n := f.srv.memory.used.Load(); n != 0 {
			f.t.Errorf("%d bytes of memory are still charged", n)
		}
		if n, m, b := f.srv.anonMemory.used.Load(), f.srv.anonHandles.used.Load(), f.srv.bindMemory.used.Load(); n != 0 || m != 0 || b != 0 {
			f.t.Errorf("%d bytes, %d handles and %d bytes of unauthenticated binds are still charged", n, m, b)
		}
		if n := f.srv.calls.used.Load(); n != 0 {
			f.t.Errorf("%d calls are still counted", n)
		}
		if n := len(f.srv.accounts); n != 0 {
			f.t.Errorf("%d accounts are still counted", n)
		}
		if n := f.srv.groups.handles.used.Load(); n != 0 {
			f.t.Errorf("%d context handles are still counted", n)
		}
	})
}

// overTCP serves on a loopback port.
func overTCP(tb testing.TB, opts ...option) *fixture {
	tb.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		tb.Fatal(err)
	}
	f := &fixture{t: tb, addr: l.Addr().String()}
	f.start(l, opts...)
	return f
}

// overPipes serves on in-memory pipes, which work inside a synctest bubble.
func overPipes(tb testing.TB, opts ...option) *fixture {
	tb.Helper()
	f := &fixture{t: tb, pipes: &pipeListener{conns: make(chan net.Conn), closed: make(chan struct{})}}
	f.start(f.pipes, opts...)
	return f
}

func (f *fixture) dial() *Client {
	f.t.Helper()
	var c *Client
	if f.pipes != nil {
		c = NewClient(f.pipes.dial())
	} else {
		var err error
		if c, err = Dial(context.Background(), f.addr); err != nil {
			f.t.Fatal(err)
		}
		c.Conn().SetDeadline(time.Now().Add(2 * time.Minute)) // a hang is a failure
	}
	f.t.Cleanup(func() { c.Close() })
	return c
}

// bound dials and binds the test interface as context 0.
func (f *fixture) bound(b Bind) *Client {
	f.t.Helper()
	c := f.dial()
	bindTest(f.t, c, b)
	return c
}

// waitForConns waits until the server has n connections.
func (f *fixture) waitForConns(n int) {
	f.t.Helper()
	f.waitFor("connections", n, func() int {
		f.srv.mu.Lock()
		defer f.srv.mu.Unlock()
		return len(f.srv.conns)
	})
}

// waitFor waits until count returns n.
func (f *fixture) waitFor(what string, n int, count func() int) {
	f.t.Helper()
	for end := time.Now().Add(20 * time.Second); count() != n; runtime.Gosched() {
		if time.Now().After(end) {
			f.t.Fatalf("%d %s, want %d", count(), what, n)
		}
	}
}

func bindTest(tb testing.TB, c *Client, b Bind) {
	tb.Helper()
	if b.Contexts == nil {
		b.Contexts = []Context{testContext(0, SyntaxNDR)}
	}
	res, err := c.Bind(&b)
	if err != nil {
		tb.Fatal(err)
	}
	for i, r := range res {
		if r.Result != resultAccept {
			tb.Fatalf("context %d: result %d, reason %d", i, r.Result, r.Reason)
		}
	}
}

func testContext(id uint16, transfer ...SyntaxID) Context {
	return Context{ID: id, Abstract: SyntaxID{ID: testID, Major: 1}, Transfer: transfer}
}

func ntlm(level auth.Level) Bind {
	return Bind{Auth: auth.NewNTLMClient(testUser, "WORKGROUP", testPassword), AuthType: auth.TypeNTLM, Level: level, AuthID: 7}
}

// ntlmAs is like ntlm for another user, or for an anonymous logon if user and password are empty.
func ntlmAs(user, password string, level auth.Level) Bind {
	b := ntlm(level)
	b.Auth = auth.NewNTLMClient(user, "", password)
	return b
}

func spnego(level auth.Level) Bind {
	return Bind{Auth: auth.NewSPNEGOClient(testUser, "WORKGROUP", testPassword), AuthType: auth.TypeSPNEGO, Level: level, AuthID: 7}
}

// testTicket returns a ticket for the test user, and the option that makes a server accept it.
func testTicket(tb testing.TB) (auth.ServiceTicket, option) {
	tb.Helper()
	const realm, service, version, kind = "CORP.EXAMPLE", auth.ClassCluster + "/node1", 1, etypeID.AES256_CTS_HMAC_SHA1_96
	now, keys, path := time.Now(), keytab.New(), filepath.Join(tb.TempDir(), "krb5.keytab")
	err := keys.AddEntry(service, realm, testPassword, now, version, kind)
	if err != nil {
		tb.Fatal(err)
	}
	user, server := types.NewPrincipalName(nametype.KRB_NT_PRINCIPAL, testUser), types.NewPrincipalName(nametype.KRB_NT_SRV_INST, service)
	ticket, key, err := messages.NewTicket(user, realm, server, realm, types.NewKrbFlags(), keys, kind, version, now, now, now.Add(time.Hour), now)
	if err != nil {
		tb.Fatal(err)
	}
	der, err1 := ticket.Marshal()
	data, err2 := keys.Marshal()
	if err = errors.Join(err1, err2, os.WriteFile(path, data, 0o600)); err != nil {
		tb.Fatal(err)
	}
	opened, err := auth.OpenKeytab(path)
	if err != nil {
		tb.Fatal(err)
	}
	krb := auth.NewKerberos(auth.KerberosConfig{Keytab: opened, Principals: []auth.PrincipalSID{{Principal: testUser + "@" + realm, SID: auth.SIDAdministrators}}})
	return auth.ServiceTicket{Ticket: der, Client: user.NameString, ClientRealm: realm, EType: key.KeyType, Key: key.KeyValue}, func(c *Config) {
		c.Mechanisms[auth.TypeKerberos] = krb
		c.Mechanisms[auth.TypeSPNEGO] = auth.NewSPNEGO(c.Mechanisms[auth.TypeNTLM].(*auth.NTLM), krb)
	}
}

// wantFault fails the test unless err is f.
func wantFault(tb testing.TB, err error, f Fault) {
	tb.Helper()
	var got Fault
	if !errors.As(err, &got) || got != f {
		tb.Errorf("error %v, want %v", err, f)
	}
}

// wantClosed fails the test unless the server has closed the connection.
func wantClosed(tb testing.TB, c *Client) {
	tb.Helper()
	if pdu, err := c.Receive(); err == nil {
		tb.Errorf("connection is open: received %x", pdu)
	}
}

// wantEcho fails the test unless the connection works.
func wantEcho(tb testing.TB, c *Client) {
	tb.Helper()
	const text = "echo, echo"
	if got, err := c.Call(0, opEcho, []byte(text)); err != nil || string(got) != text {
		tb.Errorf("echo: %q, %v", got, err)
	}
}

func u32(v uint32) []byte { return binary.LittleEndian.AppendUint32(nil, v) }

func unhex(tb testing.TB, s string) []byte {
	tb.Helper()
	b, err := hex.DecodeString(strings.Join(strings.Fields(s), ""))
	if err != nil {
		tb.Fatal(err)
	}
	return b
}

// pipeListener is a net.Listener of net.Pipe connections.
type pipeListener struct {
	conns  chan net.Conn
	closed chan struct{}
	once   sync.Once
}

func (l *pipeListener) dial() net.Conn {
	client, server := net.Pipe()
	select {
	case l.conns <- server:
	case <-l.closed:
		client.Close()
	}
	return client
}

func (l *pipeListener) Accept() (net.Conn, error) {
	select {
	case c := <-l.conns:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *pipeListener) Close() error {
	l.once.Do(func() { close(l.closed) })
	return nil
}

func (l *pipeListener) Addr() net.Addr { return &net.UnixAddr{Name: "pipe"} }
