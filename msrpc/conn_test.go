package msrpc

import (
	"bytes"
	"errors"
	"net"
	"net/netip"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/rs/zerolog"

	"clusd/msrpc/auth"
)

// collect receives n answers and returns the call_ids in order of arrival.
func collect(t *testing.T, c *Client, n int) []uint32 {
	t.Helper()
	var ids []uint32
	for range n {
		id, _, err := c.ReceiveResponse()
		if err != nil {
			t.Fatalf("after %v: %v", ids, err)
		}
		ids = append(ids, id)
	}
	return ids
}

// TestMultiplexing: blocking calls hold up neither each other nor calls that do not block.
func TestMultiplexing(t *testing.T) {
	f := overTCP(t)
	for name, b := range map[string]Bind{"plain": {}, "sealed": ntlm(auth.LevelPrivacy)} {
		t.Run(name, func(t *testing.T) {
			b.Flags = PFCConcMpx
			c := f.bound(b)
			c.SendRequest(10, 0, opWait, nil, []byte("x"))
			c.SendRequest(11, 0, opWait, nil, pattern(9000))
			<-f.test.started
			<-f.test.started
			c.CallID = 20
			wantEcho(t, c)
			c.SendRequest(30, 0, opEchoWork, nil, nil)
			if ids := collect(t, c, 1); ids[0] != 30 {
				t.Errorf("answer to %d, want 30", ids[0])
			}
			f.test.gate <- struct{}{}
			f.test.gate <- struct{}{}
			ids := collect(t, c, 2)
			slices.Sort(ids)
			if !slices.Equal(ids, []uint32{10, 11}) {
				t.Errorf("answers to %v, want 10 and 11", ids)
			}
			wantEcho(t, c)
		})
	}
}

// Without PFC_CONC_MPX, a second outstanding call is a protocol error.
func TestExclusive(t *testing.T) {
	f := overTCP(t)
	c := f.bound(Bind{})
	for range 50 { // the call_id is free as soon as the response arrives
		if _, err := c.Call(0, opEchoWork, nil); err != nil {
			t.Fatal(err)
		}
	}
	c.SendRequest(100, 0, opWait, nil, nil)
	<-f.test.started
	c.SendRequest(101, 0, opEcho, nil, nil)
	_, _, err := c.ReceiveResponse()
	wantFault(t, err, FaultProto)
	wantClosed(t, c)
	if id := <-f.test.canceled; id != 100 {
		t.Errorf("call %d was cancelled, want 100", id)
	}
}

func TestSameCallID(t *testing.T) {
	f := overTCP(t)
	c := f.bound(Bind{Flags: PFCConcMpx})
	c.SendRequest(10, 0, opWait, nil, nil)
	<-f.test.started
	c.SendRequest(10, 0, opEcho, nil, nil)
	_, _, err := c.ReceiveResponse()
	wantFault(t, err, FaultProto)
	wantClosed(t, c)
}

func control(t pduType, callID uint32) []byte {
	pdu := appendHeader(nil, t, flagFirst|flagLast, callID)
	finishPDU(pdu, 0)
	return pdu
}

// TestCancel: co_cancel ends the context of its call, which answers with a fault; orphaned gets no
// answer.
func TestCancel(t *testing.T) {
	f := overTCP(t)
	c := f.bound(Bind{Flags: PFCConcMpx})
	for id := range uint32(3) {
		c.SendRequest(10+id, 0, opWait, nil, nil)
		<-f.test.started
	}
	c.Send(control(ptCoCancel, 99)) // unknown call: ignored
	c.Send(control(ptOrphaned, 98))
	c.Send(control(ptCoCancel, 11))
	if id := <-f.test.canceled; id != 11 {
		t.Errorf("call %d was cancelled, want 11", id)
	}
	id, _, err := c.ReceiveResponse()
	if wantFault(t, err, FaultCancel); id != 11 {
		t.Errorf("answer to %d, want 11", id)
	}
	c.Send(control(ptOrphaned, 10))
	if id := <-f.test.canceled; id != 10 {
		t.Errorf("call %d was cancelled, want 10", id)
	}
	f.test.gate <- struct{}{}
	if ids := collect(t, c, 1); ids[0] != 12 {
		t.Errorf("answer to %d, want 12", ids[0])
	}
	// A request that is still being received is not cancelled.
	c.Send((&fragment{flags: flagFirst, callID: 60, stub: []byte("a")}).pdu(c))
	c.Send(control(ptOrphaned, 60))
	c.Send(control(ptCoCancel, 60))
	c.Send((&fragment{flags: flagLast, callID: 60, stub: []byte("b")}).pdu(c))
	if id, got, err := c.ReceiveResponse(); err != nil || id != 60 || string(got) != "ab" {
		t.Errorf("call %d: %q, %v", id, got, err)
	}
}

func TestEndOfConnectionCancels(t *testing.T) {
	f := overTCP(t)
	c := f.bound(Bind{Flags: PFCConcMpx})
	c.SendRequest(10, 0, opWait, nil, nil)
	<-f.test.started
	c.Close()
	if id := <-f.test.canceled; id != 10 {
		t.Errorf("call %d was cancelled, want 10", id)
	}
}

// A call over a limit is refused, and the connection stays open.
func TestLimitsOfCalls(t *testing.T) {
	for name, limits := range map[string]Limits{"per connection": {CallsPerConn: 2}, "in total": {Calls: 2}} {
		t.Run(name, func(t *testing.T) {
			f := overTCP(t, withLimits(limits))
			c := f.bound(Bind{Flags: PFCConcMpx})
			for id := range uint32(3) {
				c.SendRequest(10+id, 0, opWait, nil, nil)
			}
			id, _, err := c.ReceiveResponse()
			if wantFault(t, err, FaultServerTooBusy); id != 12 {
				t.Errorf("answer to %d, want 12", id)
			}
			c.CallID = 20
			wantEcho(t, c)
			f.test.gate <- struct{}{}
			f.test.gate <- struct{}{}
			collect(t, c, 2)
			f.waitFor("calls", 0, func() int { return int(f.srv.calls.used.Load()) }) // calls count until their responses are sent
			if _, err = c.Call(0, opEchoWork, nil); err != nil {
				t.Error(err)
			}
		})
	}
}

func TestLimitsOfConnections(t *testing.T) {
	for name, limits := range map[string]Limits{"per address": {ConnsPerAddr: 2}, "in total": {Conns: 2}} {
		t.Run(name, func(t *testing.T) {
			f := overTCP(t, withLimits(limits))
			a, b := f.bound(Bind{}), f.bound(Bind{})
			wantClosed(t, f.dial())
			wantEcho(t, a)
			wantEcho(t, b)
			_, err := a.Bind(&Bind{}) // ends a
			var nak *BindNak
			if !errors.As(err, &nak) {
				t.Fatal(err)
			}
			a.Close()
			b.Close()
			f.waitForConns(0)
			wantEcho(t, f.bound(Bind{}))
		})
	}
}

// The connections of a group share context handles. Other groups cannot use them, and other
// machines cannot join. The handles are run down when the last connection ends.
func TestGroups(t *testing.T) {
	f := overTCP(t)
	a := f.bound(Bind{})
	b := f.bound(Bind{Group: a.Group})
	other := f.bound(Bind{})
	if a.Group == 0 || b.Group != a.Group || other.Group == a.Group {
		t.Fatalf("groups %d, %d, %d", a.Group, b.Group, other.Group)
	}
	open := func(c *Client, name string) []byte {
		t.Helper()
		h, err := c.Call(0, opOpen, []byte(name))
		if err != nil {
			t.Fatal(err)
		}
		return slices.Clone(h)
	}
	h1, h2, h3 := open(a, "one"), open(b, "two"), open(other, "three")
	for _, c := range []*Client{a, b} {
		if got, err := c.Call(0, opUse, h1); err != nil || string(got) != "one" {
			t.Errorf("use of h1: %q, %v", got, err)
		}
	}
	_, err := other.Call(0, opUse, h1)
	wantFault(t, err, FaultContextMismatch)
	_, err = a.Call(0, opShut, h3)
	wantFault(t, err, FaultContextMismatch)
	if got, failed := b.Call(0, opShut, h1); failed != nil || string(got) != "one" {
		t.Errorf("close of h1: %q, %v", got, failed)
	}
	_, err = a.Call(0, opUse, h1)
	wantFault(t, err, FaultContextMismatch)

	a.Close()
	if got, failed := b.Call(0, opUse, h2); failed != nil || string(got) != "two" {
		t.Errorf("use of h2 after its connection: %q, %v", got, failed)
	}
	b.Close()
	if got := <-f.test.rundowns; got != "two" {
		t.Errorf("rundown of %s, want two", got)
	}
	_, err = f.dial().Bind(&Bind{Contexts: []Context{testContext(0, SyntaxNDR)}, Group: a.Group})
	var nak *BindNak
	if !errors.As(err, &nak) {
		t.Errorf("bind to a group that has ended: %v", err)
	}
	if len(f.test.rundowns) != 0 {
		t.Errorf("rundown of %s", <-f.test.rundowns)
	}
}

func TestGroupsOfOtherMachines(t *testing.T) {
	f := overTCP(t)
	d := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 2)}}
	nc, err := d.Dial("tcp", f.addr)
	if err != nil {
		t.Fatal(err)
	}
	a, b := f.bound(Bind{}), NewClient(nc)
	defer b.Close()
	_, err = b.Bind(&Bind{Contexts: []Context{testContext(0, SyntaxNDR)}, Group: a.Group})
	var nak *BindNak
	if !errors.As(err, &nak) || nak.Reason != nakUnspecified {
		t.Errorf("bind to the group of another machine: %v", err)
	}
}

// TestRundownWaits: a group's handles live until its last call has returned.
func TestRundownWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := overPipes(t)
		c := f.bound(Bind{Flags: PFCConcMpx})
		if _, err := c.Call(0, opOpen, []byte("h")); err != nil {
			t.Fatal(err)
		}
		c.SendRequest(10, 0, opStubborn, nil, nil)
		<-f.test.started
		c.Close()
		synctest.Wait()
		if len(f.test.rundowns) != 0 {
			t.Fatal("rundown during a call")
		}
		f.test.gate <- struct{}{}
		synctest.Wait()
		if len(f.test.rundowns) != 1 {
			t.Fatal("no rundown after the last call")
		}
	})
}

func TestLimitsOfHandles(t *testing.T) {
	f := overTCP(t, withLimits(Limits{Handles: 2, HandlesTotal: 3}))
	a, b := f.bound(Bind{}), f.bound(Bind{})
	for i, c := range []*Client{a, a, b} {
		if _, err := c.Call(0, opOpen, []byte("h")); err != nil {
			t.Fatalf("handle %d: %v", i, err)
		}
	}
	for _, c := range []*Client{a, b} {
		_, err := c.Call(0, opOpen, []byte("h"))
		wantFault(t, err, FaultNoMemory)
	}
}

// The quota of one address is below the server's total, and a refusal is logged.
func TestQuotasOfAddress(t *testing.T) {
	s, err := NewServer(Config{Limits: Limits{CallsPerAddr: 2, HandlesPerAddr: 3, MemoryPerAddr: 100, HandlesTotal: 4}})
	if err != nil {
		t.Fatal(err)
	}
	var log bytes.Buffer
	s.log = zerolog.New(&log)
	one, other := s.newPeer(netip.MustParseAddr("192.0.2.1")), s.newPeer(netip.MustParseAddr("192.0.2.2"))
	if !one.calls.take(2) || one.calls.take(1) || !other.calls.take(1) || !one.memory.take(100) || one.memory.take(1) {
		t.Error("calls or memory are not bounded by address")
	}
	group := s.groups.join(0, one)
	for i := range 4 {
		if _, err := group.NewHandle(nil, nil, nil); (err == nil) != (i < 3) {
			t.Errorf("handle %d: %v", i, err)
		}
	}
	if !other.handles.take(1) || other.handles.take(1) {
		t.Error("all together have another bound than 4 handles")
	}
	if s.groups.join(group.id, other) != nil {
		t.Error("another address joins the group")
	}
	if text := log.String(); strings.Count(text, "\n") != 1 || !strings.Contains(text, `"remote":"192.0.2.1","quota":"handles"`) {
		t.Errorf("logged %q", text)
	}
	group.Close()
	if n := one.handles.used.Load() + s.groups.handles.used.Load(); n != 1 {
		t.Errorf("%d handles are counted, want that of the other", n)
	}
}

// panicky is a mechanism that panics.
type panicky struct{ auth.Acceptor }

func (panicky) New() auth.Acceptor                        { return panicky{} }
func (panicky) Accept([]byte) (_ []byte, _ bool, _ error) { panic("as asked") }

// A panic in a mechanism ends only its connection. A panic in a rundown affects nothing else.
func TestPanics(t *testing.T) {
	f := overTCP(t, func(c *Config) {
		c.Mechanisms[auth.TypeKerberos] = panicky{}
		c.Logger = zerolog.Nop()
	})
	good, bad := f.bound(Bind{}), f.dial()
	b := Bind{Auth: auth.NewNTLMClient("", "", ""), AuthType: auth.TypeKerberos, Level: auth.LevelPrivacy}
	b.Contexts = []Context{testContext(0, SyntaxNDR)}
	if _, err := bad.Bind(&b); err == nil {
		t.Error("bind succeeds")
	}
	wantClosed(t, bad)
	wantEcho(t, good)

	var a Assoc
	ran := 0
	for range 3 {
		if _, err := a.NewHandle(f.test.iface, nil, func() { ran++; panic("as asked") }); err != nil {
			t.Fatal(err)
		}
	}
	if a.Close(); ran != 3 {
		t.Errorf("%d rundowns ran, want 3", ran)
	}
	if _, err := a.NewHandle(f.test.iface, nil, nil); !errors.Is(err, FaultContextMismatch) {
		t.Errorf("handle in a group that has ended: %v", err)
	}
}

func TestNewServerRefuses(t *testing.T) {
	i := newTestInterface().iface
	if _, err := NewServer(Config{Interfaces: []*Interface{i, i}}); err == nil {
		t.Error("an interface is served twice")
	}
	if _, err := NewServer(Config{Interfaces: []*Interface{{Name: "x"}}}); err == nil {
		t.Error("an interface without handler is served")
	}
}

// A client that pipelines requests does not keep other goroutines off the CPU for a whole time
// slice.
func TestPipeliningClientYields(t *testing.T) {
	f := overPipes(t)
	const calls = 200
	in := makeBind(ptBind, 1, &Bind{Contexts: contextsOfTest}, nil, nil)
	for id := range uint32(calls) {
		in = new(Client).appendRequest(in, flagFirst|flagLast, id+1, 0, opEcho, 0, nil, nil)
	}
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	after := make(chan uint32, 1)
	go func() { after <- f.srv.stats.calls.Load() }()
	talk(t, f.srv, in, len(in))
	if n := <-after; n == calls {
		t.Errorf("another goroutine went on after %d calls", n)
	}
}
