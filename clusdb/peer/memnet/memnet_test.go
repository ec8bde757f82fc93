package memnet

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"os"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

const testDelay = 5 * time.Millisecond

func pair(t *testing.T, n *Network) (near, far net.Conn) {
	t.Helper()
	l, err := n.Listen("10.0.0.2:1")
	if err != nil {
		t.Fatal(err)
	}
	near, err = n.Dialer("10.1.0.1", "10.0.0.1")(t.Context(), "10.0.0.2:1")
	if err != nil {
		t.Fatal(err)
	}
	far, err = l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	_ = l.Close()
	return near, far
}

func TestDelayAndOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		near, far := pair(t, New(testDelay, 1000))
		began := time.Now()
		go func() {
			for i := range 100 {
				_, _ = near.Write(bytes.Repeat([]byte{byte(i)}, 100))
			}
			_ = near.Close()
		}()
		got, err := io.ReadAll(far)
		if err != nil || len(got) != 10000 {
			t.Fatalf("read %d bytes, %v", len(got), err)
		}
		for i, b := range got {
			if int(b) != i/100 {
				t.Fatalf("byte %d is %d", i, b)
			}
		}
		if d := time.Since(began); d != 10*testDelay { // ten times a full buffer
			t.Fatalf("took %v", d)
		}
	})
}

func TestCutHealBreak(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := New(testDelay, 1000)
		near, far := pair(t, n)
		n.Cut("10.0.0.1", "10.0.0.2")
		_, _ = near.Write([]byte("a"))
		_ = far.SetReadDeadline(time.Now().Add(time.Minute))
		if _, err := far.Read(make([]byte, 1)); !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Fatalf("over a cut link: %v", err)
		}
		if _, err := far.Write([]byte("b")); err != nil { // the other way is open
			t.Fatal(err)
		}
		if c, err := near.Read(make([]byte, 1)); c != 1 || err != nil {
			t.Fatal(c, err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, err := n.Dialer("10.0.0.1")(ctx, "10.0.0.2:1"); !errors.Is(err, context.DeadlineExceeded) {
			t.Fatalf("dial over a cut link: %v", err)
		}
		_ = far.SetReadDeadline(time.Time{})
		go n.Heal("10.0.0.1", "10.0.0.2")
		if c, err := far.Read(make([]byte, 1)); c != 1 || err != nil {
			t.Fatal(c, err)
		}
		go n.Break("10.0.0.1", "10.0.0.2")
		if _, err := far.Read(make([]byte, 1)); !errors.Is(err, syscall.ECONNRESET) {
			t.Fatalf("broken: %v", err)
		}
		if _, err := n.Dialer("10.0.0.1")(t.Context(), "10.0.0.2:1"); !errors.Is(err, syscall.ECONNREFUSED) {
			t.Fatalf("dial without a listener: %v", err)
		}
	})
}
