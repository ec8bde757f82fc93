package msrpc

import (
	"bytes"
	"errors"
	"io"
	"net"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rs/zerolog"

	"clusd/msrpc/auth"
)

// faulty is a listener that fails at first, as on a machine that is short of memory.
type faulty struct {
	net.Listener
	failed bool
}

func (l *faulty) Accept() (net.Conn, error) {
	if !l.failed {
		l.failed = true
		return nil, &net.OpError{Op: "accept", Err: syscall.ENOMEM}
	}
	return l.Listener.Accept()
}

// The server keeps accepting connections after Accept fails.
func TestAcceptFails(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	f := &fixture{t: t, addr: l.Addr().String()}
	f.start(&faulty{Listener: l})
	wantEcho(t, f.bound(Bind{}))
}

// Timeouts do not depend on the system clock, which may be set.
func TestLimitsKeepTheirTime(t *testing.T) {
	f := overTCP(t)
	f.bound(Bind{})
	if now := time.Duration(f.srv.clock.Load()); now <= 0 || now > time.Hour {
		t.Errorf("the server counts from %s ago", now)
	}
}

// The audit log names the account of a refused logon in the same field as it does for calls.
func TestRefusedLogonIsNamed(t *testing.T) {
	var out bytes.Buffer // written before the client has its answer
	f := overTCP(t, func(c *Config) { c.Audit = zerolog.New(&out) })
	b := ntlm(auth.LevelPrivacy)
	b.Auth = auth.NewNTLMClient(testUser, "CORP", "wrong")
	c := f.bound(b)
	_, err := c.Call(0, opEcho, nil)
	wantFault(t, err, FaultAccessDenied)
	if text := out.String(); !strings.Contains(text, `"user":"CORP\\admin"`) {
		t.Errorf("logged %s", text)
	}
}

// Cancelling a call when the connection ends does not shorten the time that the client has to read
// the last fault.
func TestLastFaultLingers(t *testing.T) {
	var out bytes.Buffer
	f := overTCP(t, func(c *Config) { c.Logger = zerolog.New(&out) })
	c := f.bound(Bind{Flags: PFCConcMpx})
	c.SendRequest(10, 0, opWait, nil, nil)
	<-f.test.started
	large := fragment{flags: flagFirst, callID: 11, hint: 1 << 30, stub: make([]byte, 5000)}
	c.Send(large.pdu(c))
	<-f.test.canceled
	f.waitFor("calls", 0, func() int { return int(f.srv.calls.used.Load()) })
	large.flags = 0
	c.Send(large.pdu(c))
	_, _, err := c.ReceiveResponse()
	wantFault(t, err, FaultAccessDenied)
	if _, err = c.Receive(); !errors.Is(err, io.EOF) {
		t.Errorf("after the fault: %v, want EOF", err)
	}
	c.Close()
	f.waitForConns(0)
	if text := out.String(); !strings.Contains(text, "bytes announced") {
		t.Errorf("the connection was closed early: %s", text)
	}
}

// Shutdown waits for inline calls, as it does for calls on workers.
func TestShutdownWaitsForReader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := overPipes(t)
		c := f.bound(Bind{})
		c.SendRequest(10, 0, opHeld, nil, []byte("x"))
		<-f.test.started
		ended := make(chan error, 1)
		go func() { ended <- f.srv.Shutdown(t.Context()) }()
		synctest.Wait()
		close(f.test.gate)
		if _, got, err := c.ReceiveResponse(); err != nil || string(got) != "x" {
			t.Errorf("%q, %v", got, err)
		}
		if err := <-ended; err != nil {
			t.Errorf("Shutdown: %v", err)
		}
	})
}

// Shutdown calls Interface.Leave, so that the interface can complete calls that would wait
// indefinitely.
func TestLeave(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := overPipes(t, func(c *Config) {
			h := c.Interfaces[0].Handler.(*testHandler)
			h.iface.Leave = sync.OnceFunc(func() { close(h.gate) })
		})
		c := f.bound(Bind{})
		c.SendRequest(10, 0, opWait, nil, []byte("x"))
		<-f.test.started
		ended := make(chan error, 1)
		go func() { ended <- f.srv.Shutdown(t.Context()) }()
		if _, got, err := c.ReceiveResponse(); err != nil || string(got) != "x" {
			t.Errorf("%q, %v", got, err)
		}
		if err := <-ended; err != nil {
			t.Errorf("Shutdown: %v", err)
		}
	})
}
