package msrpc

import (
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"clusd/msrpc/auth"
)

// from binds from another local address.
func (f *fixture) from(addr string, b Bind) *Client {
	f.t.Helper()
	d := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(addr)}}
	nc, err := d.DialContext(f.t.Context(), "tcp", f.addr)
	if err != nil {
		f.t.Fatal(err)
	}
	nc.SetDeadline(time.Now().Add(2 * time.Minute))
	c := NewClient(nc)
	f.t.Cleanup(func() { c.Close() })
	b.Flags = PFCConcMpx
	bindTest(f.t, c, b)
	return c
}

// threeClients returns clients of one account on two machines, and of another account on the second
// machine.
func (f *fixture) threeClients() (here, there, other *Client) {
	f.t.Helper()
	second := ntlmAs(otherUser, testPassword, auth.LevelPrivacy)
	return f.from("127.0.0.2", ntlm(auth.LevelPrivacy)), f.from("127.0.0.3", ntlm(auth.LevelPrivacy)), f.from("127.0.0.3", second)
}

// Unauthenticated clients share one quota across all addresses. The rest is reserved for
// authenticated clients.
func TestQuotasOfStrangers(t *testing.T) {
	f := overTCP(t, withLimits(Limits{HandlesTotal: 16, HandlesPerAddr: 12, AnonHandles: 8, Memory: 400_000, MemoryPerAddr: 300_000, AnonMemory: 200_000}))
	for _, addr := range []string{"127.0.0.2", "127.0.0.3"} {
		for i := range 20 {
			c := f.from(addr, Bind{})
			part := fragment{flags: flagFirst, callID: 99, stub: make([]byte, 5000)}
			c.Send(part.pdu(c))
			if c = f.from(addr, Bind{}); i < 4 {
				if _, err := c.Call(0, opOpen, []byte("h")); err != nil {
					t.Fatalf("handle %d from %s: %v", i, addr, err)
				}
				continue
			}
			_, err := c.Call(0, opOpen, []byte("h"))
			wantFault(t, err, FaultNoMemory)
		}
	}
	const kept = 200_000 / (2 * maxFragSize) // requests that are never completed
	f.waitFor("bytes of unauthenticated clients", kept/2*2*2*maxFragSize, func() int { return int(f.srv.anonMemory.used.Load()) })
	c := f.from("127.0.0.2", ntlm(auth.LevelPrivacy))
	if _, err := c.Call(0, opOpen, []byte("h")); err != nil {
		t.Errorf("a handle: %v", err)
	}
	if _, err := c.Call(0, opLarge, u32(64<<10)); err != nil {
		t.Errorf("an answer: %v", err)
	}
	f.wantTicketRead(f.dial())
}

var largeBind = makeBind(ptBind, 1, &Bind{Contexts: contextsOfTest}, &secContext{typ: auth.TypeNTLM, level: auth.LevelPrivacy}, make([]byte, 65000))

// wantTicketRead checks that a large bind is refused because of its token, not for lack of memory.
func (f *fixture) wantTicketRead(c *Client) {
	f.t.Helper()
	c.Send(largeBind)
	if pdu, err := c.Receive(); err != nil || !slices.Equal(pdu, appendBindNak(nil, 1, nakInvalidToken)) {
		f.t.Errorf("large bind: %x, %v", pdu, err)
	}
}

// A bind is charged for the bytes received, not for its claimed length. Three addresses cannot lock
// out the large binds of others.
func TestLargeBindsOfUnauthenticated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := overPipes(t, withLimits(Limits{BindMemory: 400_000}))
		var flood []*Client
		for i := range 30 {
			c := f.at(fmt.Sprintf("192.0.2.%d", 1+i%3))
			c.Send(largeBind[:headerSize])
			flood = append(flood, c)
		}
		synctest.Wait()
		if n := f.srv.memory.used.Load(); n != 0 {
			t.Errorf("%d bytes are charged for claims", n)
		}
		for _, c := range flood {
			go io.Copy(io.Discard, c.Conn()) // refusals, until it is closed
			c.Send(largeBind[headerSize:60_000])
		}
		synctest.Wait()
		if n := f.srv.bindMemory.used.Load(); n < 3*50_000 {
			t.Errorf("%d bytes are charged for what has arrived", n)
		}
		f.wantTicketRead(f.at("192.0.2.4"))
	})
}

// An account's quota applies across all machines. It does not affect other accounts or
// unauthenticated clients.
func TestQuotasOfAccount(t *testing.T) {
	var mu sync.Mutex
	var refused []string
	f := overTCP(t, withLimits(Limits{CallsPerAddr: 2, HandlesPerAddr: 3}), func(c *Config) {
		c.Refused = func(quota string) {
			mu.Lock()
			defer mu.Unlock()
			refused = append(refused, quota)
		}
	})
	here, there, other := f.threeClients()

	for _, c := range []*Client{here, there} {
		c.CallID++
		c.SendRequest(c.CallID, 0, opWait, nil, nil)
		<-f.test.started
	}
	held := func() int { return int(f.srv.memory.used.Load()) }
	before := held()
	_, err := there.Call(0, opEchoWork, make([]byte, 40_000)) // in several fragments
	wantFault(t, err, FaultServerTooBusy)
	if now := held(); now != before {
		t.Errorf("the refused call keeps %d bytes", now-before)
	}
	if _, err = other.Call(0, opEchoWork, nil); err != nil {
		t.Errorf("another account: %v", err)
	}
	close(f.test.gate)
	collect(t, here, 1)
	collect(t, there, 1)

	var last []byte
	for i, c := range []*Client{here, there, here} {
		if last, err = c.Call(0, opOpen, []byte("h")); err != nil {
			t.Fatalf("handle %d: %v", i, err)
		}
	}
	_, err = there.Call(0, opOpen, []byte("h"))
	wantFault(t, err, FaultNoMemory)
	if _, err = other.Call(0, opOpen, []byte("h")); err != nil {
		t.Errorf("another account: %v", err)
	}
	if _, err = here.Call(0, opShut, last); err != nil {
		t.Fatal(err)
	}
	if _, err = there.Call(0, opOpen, []byte("h")); err != nil {
		t.Errorf("after one was closed: %v", err)
	}
	mu.Lock()
	defer mu.Unlock()
	if want := []string{"calls", "handles"}; !slices.Equal(refused, want) {
		t.Errorf("refusals %q, want %q", refused, want)
	}
}

// An account's requests, responses and security contexts from one machine reduce its memory quota
// on all others.
func TestMemoryOfAccount(t *testing.T) {
	const most = 100_000
	f := overTCP(t, withLimits(Limits{MemoryPerAddr: most}))
	here, there, other := f.threeClients()
	held := func() int { return int(f.srv.memory.used.Load()) }
	before := held()
	here.CallID++
	here.SendRequest(here.CallID, 0, opWait, nil, make([]byte, 40_000))
	<-f.test.started
	_, err := there.Call(0, opLarge, u32(70_000))
	wantFault(t, err, FaultNoMemory)
	if _, err = other.Call(0, opLarge, u32(70_000)); err != nil {
		t.Errorf("another account: %v", err)
	}
	close(f.test.gate)
	collect(t, here, 1)
	f.waitFor("bytes", before, held) // a request is held until its response is sent
	if _, err = there.Call(0, opLarge, u32(70_000)); err != nil {
		t.Errorf("after the first call: %v", err)
	}

	for id := uint32(8); err == nil; id++ { // the bind uses 7
		if id > 8+most/secCost {
			t.Fatalf("%d security contexts", id)
		}
		c := here
		if id%2 == 0 {
			c = there
		}
		b := ntlm(auth.LevelIntegrity)
		b.Contexts, b.AuthID = []Context{testContext(0, SyntaxNDR)}, id
		if _, err = c.Alter(&b); err == nil { // the last leg has no response
			_, err = c.Call(0, opEcho, nil)
		}
	}
	wantFault(t, err, FaultProto) // refused at the first leg
	wantEcho(t, other)
}

// Machines that hold all connections open without logging on cannot lock out new clients or
// displace authenticated ones.
func TestUnauthenticatedAreEvicted(t *testing.T) {
	f := overTCP(t, withLimits(Limits{Conns: 5, ConnsPerAddr: 2}))
	first := f.from("127.0.0.4", ntlm(auth.LevelPrivacy))
	for _, addr := range []string{"127.0.0.2", "127.0.0.2", "127.0.0.3", "127.0.0.3"} {
		f.from(addr, Bind{})
	}
	second := f.from("127.0.0.5", ntlm(auth.LevelPrivacy))
	wantEcho(t, first)
	wantEcho(t, second)
}

// incompleteLogon is an initiator that never finishes its handshake.
type incompleteLogon struct{ auth.Initiator }

var errBegun = errors.New("that is all")

func (b incompleteLogon) Init(token []byte) ([]byte, bool, error) {
	if token != nil {
		return nil, false, errBegun
	}
	return b.Initiator.Init(nil)
}

// Incomplete logons on an authenticated connection are charged to its account, across all machines.
func TestMemoryOfIncompleteLogons(t *testing.T) {
	const most = 100_000
	f := overTCP(t, withLimits(Limits{Memory: 2 * most, MemoryPerAddr: most}))
	here, there, _ := f.threeClients()
	for _, c := range []*Client{here, there} {
		err := errBegun
		for id := uint32(8); errors.Is(err, errBegun) && id < 8+most*9/10/secCost; id++ {
			b := ntlm(auth.LevelIntegrity)
			b.Contexts, b.AuthID, b.Auth = []Context{testContext(0, SyntaxNDR)}, id, incompleteLogon{b.Auth}
			_, err = c.Alter(&b)
		}
	}
	second := ntlmAs(otherUser, testPassword, auth.LevelPrivacy)
	if _, err := f.from("127.0.0.4", second).Call(0, opLarge, u32(70_000)); err != nil {
		t.Errorf("another account: %v", err)
	}
}

// Only a few calls of an account hold a turn at once. The others wait unless they are cancelled.
// Other accounts do not wait.
func TestTurns(t *testing.T) {
	f := overTCP(t, withLimits(Limits{Turns: 2}))
	here, there, other := f.threeClients()
	for id, c := range []*Client{here, there, other} {
		c.SendRequest(uint32(10+id), 0, opCompute, nil, nil)
		if got := <-f.test.started; got != uint32(10+id) {
			t.Fatalf("call %d computes", got)
		}
	}
	there.SendRequest(20, 0, opCompute, nil, nil)
	there.SendRequest(21, 0, opCompute, nil, nil)
	there.Send(control(ptCoCancel, 20))
	select {
	case id := <-f.test.canceled:
		if id != 20 {
			t.Errorf("call %d is cancelled", id)
		}
	case id := <-f.test.started:
		t.Errorf("call %d of the account computes beside two", id)
	}
	close(f.test.gate)
	collect(t, here, 1)
	collect(t, other, 1)
	if id := <-f.test.started; id != 21 {
		t.Errorf("call %d goes on", id)
	}
}

// An account stays charged for its handles after its connections have left the group.
func TestHandlesOutliveTheirOwner(t *testing.T) {
	f := overTCP(t, withLimits(Limits{HandlesPerAddr: 3}))
	here, there, _ := f.threeClients()
	there.Close()
	d := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP("127.0.0.2")}}
	nc, err := d.DialContext(t.Context(), "tcp", f.addr)
	if err != nil {
		t.Fatal(err)
	}
	stays := NewClient(nc)
	defer stays.Close()
	bindTest(t, stays, Bind{Group: here.Group})
	for range 3 {
		if _, err = here.Call(0, opOpen, []byte("h")); err != nil {
			t.Fatal(err)
		}
	}
	here.Close()
	f.waitForConns(2) // that connection and the unauthenticated one
	again := f.bound(ntlm(auth.LevelPrivacy))
	_, err = again.Call(0, opOpen, []byte("h"))
	wantFault(t, err, FaultNoMemory)
	stays.Close()
	f.waitForConns(2)
	if _, err = again.Call(0, opOpen, []byte("h")); err != nil {
		t.Errorf("when the group has ended: %v", err)
	}
}

// mappedMech accepts any user name and gives all users the same SID.
type mappedMech struct {
	openMech
	user string
}

func (mappedMech) New() auth.Acceptor { return new(mappedMech) }

func (m *mappedMech) Accept(token []byte) ([]byte, bool, error) {
	m.user = string(token)
	return nil, true, nil
}

func (m *mappedMech) Context() auth.Context { return m }

func (m *mappedMech) Identity() *auth.Identity {
	return &auth.Identity{User: m.user, Domain: "R", SID: "S-1-5-32-545", Shared: true}
}

// Users that the configuration maps to one SID still have separate quotas.
func TestQuotasOfMapped(t *testing.T) {
	const typeMapped = 97
	f := overTCP(t, func(c *Config) { c.Mechanisms[typeMapped] = mappedMech{} })
	for _, user := range []string{"alice", "bob", "bob"} {
		sec := &secContext{id: 3, typ: typeMapped, level: auth.LevelPrivacy}
		c := f.dial()
		c.Send(makeBind(ptBind, 1, &Bind{Contexts: contextsOfTest}, sec, []byte(user)))
		if _, _, err := c.bindAnswer(); err != nil {
			t.Fatal(err)
		}
	}
	f.srv.mu.Lock()
	defer f.srv.mu.Unlock()
	if n := len(f.srv.accounts); n != 2 {
		t.Errorf("%d accounts: %v", n, f.srv.accounts)
	}
}

// elsewhere is a connection from an address of the test's choice.
type elsewhere struct {
	net.Conn
	addr string
}

func (e elsewhere) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.ParseIP(e.addr), Port: 50000} }

// at dials from an address of the test's choice, to a server on pipes.
func (f *fixture) at(addr string) *Client {
	client, server := net.Pipe()
	f.pipes.conns <- elsewhere{server, addr}
	c := NewClient(client)
	f.t.Cleanup(func() { c.Close() })
	return c
}

// IPv6 quotas are counted per /64 network, because a machine can use any address in it and changes
// its address daily.
func TestIPv6IsCountedByNetwork(t *testing.T) {
	f := overPipes(t, withLimits(Limits{ConnsPerAddr: 2}))
	from := func(addr string, group uint32) (uint32, error) {
		c := f.at(addr)
		_, err := c.Bind(&Bind{Contexts: contextsOfTest, Group: group})
		return c.Group, err
	}
	group, err := from("2001:db8::1", 0)
	if err != nil {
		t.Fatal(err)
	}
	if _, err = from("2001:db8:0:1::1", group); err == nil {
		t.Error("a group is joined from another network")
	}
	if _, err = from("2001:db8::2:3:4:5", group); err != nil {
		t.Errorf("a group is not joined from its machine's next address: %v", err)
	}
	if _, err = from("2001:db8::6", 0); err == nil {
		t.Error("a machine has more connections than it may, by another address")
	}
}
