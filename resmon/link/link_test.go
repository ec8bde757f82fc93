package link

import (
	"context"
	"errors"
	"io"
	"net"
	"strings"
	"testing"
	"time"
)

func pair(t *testing.T) (*Conn, *Conn) {
	t.Helper()
	a, b := net.Pipe()
	x, y := New(a), New(b)
	t.Cleanup(func() { x.Close(); y.Close() })
	return x, y
}

func TestCalls(t *testing.T) {
	client, server := pair(t)
	notices := make(chan string, 1)
	go func() {
		_ = server.Serve(func(m Message) {
			switch m.Op {
			case "double":
				var n int
				server.Reply(m, nil, m.Decode(&n))
				server.Reply(m, 2*n, nil) // a second reply is dropped
			case "fail":
				server.Reply(m, nil, errors.New("told to fail"))
			case "notice":
				notices <- m.Op
			}
		})
	}()
	go func() { _ = client.Serve(func(Message) {}) }()
	if err := client.Call(t.Context(), "double", 21, nil); err != nil {
		t.Error(err)
	}
	if err := client.Call(t.Context(), "double", "x", nil); err == nil || !strings.Contains(err.Error(), "double") {
		t.Error(err)
	}
	if err := client.Call(t.Context(), "fail", nil, nil); err == nil || err.Error() != "told to fail" {
		t.Error(err)
	}
	if err := client.Notify("notice", nil); err != nil {
		t.Error(err)
	}
	<-notices
	ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
	defer cancel()
	if err := client.Call(ctx, "nothing", nil, nil); !errors.Is(err, context.DeadlineExceeded) {
		t.Error(err)
	}
	server.Close()
	if err := client.Call(t.Context(), "double", 1, nil); !errors.Is(err, ErrClosed) {
		t.Error(err)
	}
}

// A peer that does not read is disconnected, and costs at most Backlog bytes.
func TestBacklog(t *testing.T) {
	client, _ := pair(t)
	text := strings.Repeat("x", 1<<20)
	for range Backlog>>20 + 2 {
		if err := client.Notify("x", text); err != nil {
			if !errors.Is(err, ErrClosed) {
				t.Error(err)
			}
			return
		}
	}
	t.Error("all was taken")
}

func TestTooLong(t *testing.T) {
	client, _ := pair(t)
	if err := client.Notify("x", strings.Repeat("x", MaxMessage)); err == nil {
		t.Error("a message that cannot be read was taken")
	}
}

// FuzzServe feeds arbitrary input to Serve.
func FuzzServe(f *testing.F) {
	f.Add([]byte("{\"id\":1,\"op\":\"x\"}\n{\"id\":2}\n"))
	f.Add([]byte("[]\n"))
	f.Fuzz(func(t *testing.T, b []byte) {
		ours, theirs := net.Pipe()
		c := New(ours)
		go func() {
			_, _ = theirs.Write(b)
			theirs.Close()
		}()
		go func() { _, _ = io.Copy(io.Discard, theirs) }()
		if err := c.Serve(func(m Message) { c.Reply(m, m.Body, nil) }); err == nil {
			t.Error("ended without a reason")
		}
	})
}
