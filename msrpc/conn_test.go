package msrpc

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"net/netip"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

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

// half returns a function that creates a client with an unfinished handshake.
func half(b Bind) func(*fixture) *Client {
	return func(f *fixture) *Client {
		b.Contexts = []Context{testContext(0, SyntaxNDR)}
		token, _, _ := b.Auth.Init(nil)
		c := f.dial()
		c.Send(makeBind(ptBind, 1, &b, &secContext{typ: b.AuthType, wireLevel: b.Level}, token))
		if _, _, err := c.bindAnswer(); err != nil {
			f.t.Fatal(err)
		}
		return c
	}
}

// Each timeout closes the connections that exceed it, and no others.
func TestTimes(t *testing.T) {
	limits := Limits{Handshake: 10 * time.Second, Fragment: 20 * time.Second, Idle: time.Minute, Write: 20 * time.Second}
	whole := (&fragment{flags: flagFirst | flagLast, callID: 50}).pdu(&Client{maxXmit: maxFragSize})
	for _, c := range []struct {
		name string
		open func(f *fixture) *Client
		want time.Duration // 0: stays open
	}{
		{"silent", func(f *fixture) *Client { return f.dial() }, limits.Handshake},
		{"half a header", func(f *fixture) *Client { c := f.dial(); c.Send(whole[:7]); return c }, limits.Handshake},
		{"half a handshake", half(ntlm(auth.LevelPrivacy)), limits.Handshake},
		{"half a PDU", func(f *fixture) *Client { c := f.bound(Bind{}); c.Send(whole[:20]); return c }, limits.Fragment},
		{"half a request", func(f *fixture) *Client {
			c := f.bound(Bind{})
			c.Send((&fragment{flags: flagFirst, callID: 50}).pdu(c))
			return c
		}, limits.Fragment},
		{"idle", func(f *fixture) *Client { return f.bound(Bind{}) }, limits.Idle},
		{"idle, authenticated", func(f *fixture) *Client { return f.bound(ntlm(auth.LevelPrivacy)) }, limits.Idle},
		{"idle with a handle, not authenticated", func(f *fixture) *Client {
			c := f.bound(Bind{})
			c.Call(0, opOpen, []byte("h"))
			return c
		}, limits.Idle},
		{"idle with a handle", func(f *fixture) *Client {
			c := f.bound(ntlm(auth.LevelPrivacy))
			c.Call(0, opOpen, []byte("h"))
			return c
		}, 0},
		{"waiting", func(f *fixture) *Client {
			c := f.bound(Bind{})
			c.SendRequest(10, 0, opWait, nil, nil)
			return c
		}, 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := overPipes(t, withLimits(limits))
				begin := time.Now()
				cl := c.open(f)
				end := make(chan time.Duration, 1)
				go func() {
					cl.Receive()
					end <- time.Since(begin)
				}()
				tick := limits.Handshake / 8
				select {
				case d := <-end:
					if c.want == 0 || d < c.want || d > c.want+2*tick {
						t.Errorf("closed after %v, want %v", d, c.want)
					}
				case <-time.After(time.Hour):
					if c.want != 0 {
						t.Errorf("open after an hour, want closed after %v", c.want)
					}
				}
			})
		})
	}
}

// A request may take a long time as long as fragments keep arriving.
func TestSlowFragments(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := overPipes(t, withLimits(Limits{Fragment: 20 * time.Second}))
		c := f.bound(Bind{})
		c.Send((&fragment{flags: flagFirst, callID: 50, stub: []byte("a")}).pdu(c))
		for range 20 {
			<-time.After(15 * time.Second)
			c.Send((&fragment{callID: 50, stub: []byte("b")}).pdu(c))
		}
		c.Send((&fragment{flags: flagLast, callID: 50, stub: []byte("c")}).pdu(c))
		if _, got, err := c.ReceiveResponse(); err != nil || string(got) != "abbbbbbbbbbbbbbbbbbbbc" {
			t.Errorf("%q, %v", got, err)
		}
	})
}

// The connection is closed if the client does not read a response.
func TestClientDoesNotRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := overPipes(t, withLimits(Limits{Write: 20 * time.Second}))
		c := f.bound(Bind{Flags: PFCConcMpx})
		c.SendRequest(10, 0, opEcho, nil, nil)
		go c.SendRequest(11, 0, opEcho, nil, nil) // the server does not read while it cannot write
		<-time.After(time.Minute)
		wantClosed(t, c)
	})
}

func TestShutdown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := overPipes(t)
		idle, busy := f.bound(Bind{}), f.bound(Bind{Flags: PFCConcMpx})
		busy.SendRequest(10, 0, opWait, nil, []byte("x"))
		// The gate releases calls in the order in which they wait, so this one must wait first.
		// Otherwise plain's response queues on a mutex behind its unread shutdown PDU, and the fake
		// clock stops.
		synctest.Wait()
		<-f.test.started
		plain := f.bound(Bind{})
		plain.SendRequest(11, 0, opWait, nil, []byte("y"))
		<-f.test.started
		done := make(chan error, 1)
		go func() { done <- f.srv.Shutdown(context.Background()) }()
		for _, c := range []*Client{idle, busy} {
			if pdu, err := c.Receive(); err != nil || !slices.Equal(pdu, control(ptShutdown, 0)) {
				t.Errorf("%x, %v, want a shutdown PDU", pdu, err)
			}
		}
		synctest.Wait() // plain's shutdown PDU is being written too
		wantClosed(t, idle)
		_, err := busy.Call(0, opEcho, nil)
		wantFault(t, err, FaultServerTooBusy)
		wantClosed(t, NewClient(f.pipes.dial()))
		f.test.gate <- struct{}{}
		if id, got, err := busy.ReceiveResponse(); err != nil || id != 10 || string(got) != "x" {
			t.Errorf("call %d: %q, %v", id, got, err)
		}
		wantClosed(t, busy)
		f.test.gate <- struct{}{}
		if id, got, err := plain.ReceiveResponse(); err != nil || id != 11 || string(got) != "y" {
			t.Errorf("call %d behind a shutdown PDU: %q, %v", id, got, err)
		}
		wantClosed(t, plain)
		if err := <-done; err != nil {
			t.Errorf("Shutdown: %v", err)
		}
		if err := f.srv.Serve(context.Background(), &pipeListener{closed: make(chan struct{})}); !errors.Is(err, ErrServerClosed) {
			t.Errorf("Serve after Shutdown: %v", err)
		}
	})
}

// Shutdown cancels calls that run too long and sends them no response. A client retries on another
// node when the connection ends, but would treat a response as final.
func TestShutdownCancels(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := overPipes(t)
		const clients = 50
		onRefused := make(chan []byte, clients)
		for range clients {
			c := f.bound(Bind{Flags: PFCConcMpx})
			c.SendRequest(10, 0, opWait, nil, nil)
			<-f.test.started
			go func() {
				b, _ := io.ReadAll(c.Conn())
				onRefused <- b
			}()
		}
		ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
		defer cancel()
		begin := time.Now()
		if err := f.srv.Shutdown(ctx); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("Shutdown: %v", err)
		}
		if d := time.Since(begin); d != 5*time.Second {
			t.Errorf("Shutdown took %v", d)
		}
		for range clients {
			if id := <-f.test.canceled; id != 10 {
				t.Errorf("call %d was cancelled, want 10", id)
			}
			if b := <-onRefused; !slices.Equal(b, control(ptShutdown, 0)) {
				t.Errorf("a client was told %x, want a shutdown PDU and nothing else", b)
			}
		}
	})
}

// TestServeEndsWithContext: connections outlive the listener.
func TestServeEndsWithContext(t *testing.T) {
	f := overTCP(t)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	served := make(chan error, 1)
	go func() { served <- f.srv.Serve(ctx, l) }()
	f.addr = l.Addr().String()
	c := f.bound(Bind{})
	cancel()
	if err := <-served; err != nil {
		t.Errorf("Serve: %v", err)
	}
	wantEcho(t, c)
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
