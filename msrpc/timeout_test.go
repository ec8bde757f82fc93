package msrpc

import (
	"context"
	"errors"
	"io"
	"net"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"clusd/msrpc/auth"
)

// half returns a function that creates a client with an unfinished handshake.
func half(b Bind) func(*fixture) *Client {
	return func(f *fixture) *Client {
		b.Contexts = []Context{testContext(0, SyntaxNDR)}
		token, _, _ := b.Auth.Init(nil)
		c := f.dial()
		c.Send(makeBind(ptBind, 1, &b, &secContext{typ: b.AuthType, level: b.Level}, token))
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
				t.Errorf("a client received %x, want a shutdown PDU and nothing else", b)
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
