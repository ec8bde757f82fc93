// Package link carries requests and notifications between the guardian and clusd or a resource
// host, as one JSON object per line over a Unix socket.
//
// Sending never blocks. Messages are queued, and a peer that lets more than Backlog bytes pile up
// is disconnected. The death of a peer shows at once as the end of the connection. This package
// does not detect a hung peer.
//
// Each connection has two goroutines: the caller of Serve reads, and a writer runs until the
// connection ends.
package link

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"sync"
)

// Limits of a connection, in bytes.
const (
	MaxMessage = 4 << 20
	Backlog    = 16 << 20
)

// ErrClosed reports that the connection has ended.
var ErrClosed = errors.New("connection closed")

// Message is a request, a reply or a notification.
type Message struct {
	ID    uint64          `json:"id,omitempty"` // pairs a request with its reply; 0 in a notification
	Op    string          `json:"op,omitempty"` // "" in a reply
	Error string          `json:"error,omitempty"`
	Body  json.RawMessage `json:"body,omitempty"`
}

// Decode reads the body.
func (m Message) Decode(into any) error {
	if err := json.Unmarshal(m.Body, into); err != nil {
		return fmt.Errorf("read %s message: %w", m.Op, err)
	}
	return nil
}

// Conn is a connection. Its methods are safe for concurrent use, but only one goroutine may call
// Serve.
type Conn struct {
	conn net.Conn
	wake chan struct{} // holds one token when queue is not empty
	done chan struct{}
	end  sync.Once

	mu      sync.Mutex // guards what follows
	queue   []byte
	last    uint64
	waiting map[uint64]chan<- Message
}

// New takes over a connection.
func New(conn net.Conn) *Conn {
	c := &Conn{conn: conn, wake: make(chan struct{}, 1), done: make(chan struct{}), waiting: map[uint64]chan<- Message{}}
	go c.write()
	return c
}

// Close ends the connection. Queued messages may be lost.
func (c *Conn) Close() {
	c.end.Do(func() {
		close(c.done)
		c.conn.Close()
	})
}

// Done is closed when the connection has ended.
func (c *Conn) Done() <-chan struct{} { return c.done }

// Serve passes each request and notification to handle, in order, until the connection ends, and
// returns the cause. handle must not wait for a reply on the same connection.
func (c *Conn) Serve(handle func(Message)) error {
	defer c.Close()
	lines := bufio.NewScanner(c.conn)
	lines.Buffer(make([]byte, 4096), MaxMessage)
	for lines.Scan() {
		var m Message
		if err := json.Unmarshal(lines.Bytes(), &m); err != nil {
			return fmt.Errorf("read message: %w", err)
		}
		if m.Op != "" {
			handle(m)
			continue
		}
		c.mu.Lock()
		answer := c.waiting[m.ID]
		delete(c.waiting, m.ID)
		c.mu.Unlock()
		if answer != nil {
			answer <- m
		}
	}
	if err := lines.Err(); err != nil {
		return err
	}
	return ErrClosed
}

// Call sends a request and waits for its reply, which is read into out unless that is nil.
func (c *Conn) Call(ctx context.Context, op string, in, out any) error {
	answer := make(chan Message, 1)
	c.mu.Lock()
	c.last++
	id := c.last
	c.waiting[id] = answer
	c.mu.Unlock()
	defer func() {
		c.mu.Lock()
		delete(c.waiting, id)
		c.mu.Unlock()
	}()
	if err := c.send(Message{ID: id, Op: op}, in); err != nil {
		return err
	}
	select {
	case m := <-answer:
		switch {
		case m.Error != "":
			return errors.New(m.Error)
		case out == nil:
			return nil
		}
		return m.Decode(out)
	case <-c.done:
		return ErrClosed
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Notify sends a message that has no reply.
func (c *Conn) Notify(op string, in any) error { return c.send(Message{Op: op}, in) }

// Reply answers a request with out, or with err if that is not nil.
func (c *Conn) Reply(to Message, out any, err error) {
	if to.ID == 0 {
		return
	}
	m := Message{ID: to.ID}
	if err != nil {
		m.Error, out = err.Error(), nil
	}
	_ = c.send(m, out) // on failure, the requester is gone
}

func (c *Conn) send(m Message, body any) error {
	if body != nil {
		b, err := json.Marshal(body)
		if err != nil {
			return fmt.Errorf("write %s message: %w", m.Op, err)
		}
		m.Body = b
	}
	line, err := json.Marshal(m)
	if err != nil {
		return fmt.Errorf("write %s message: %w", m.Op, err)
	}
	if len(line) >= MaxMessage {
		return fmt.Errorf("%s message of %d bytes is too long", m.Op, len(line))
	}
	select {
	case <-c.done:
		return ErrClosed
	default:
	}
	c.mu.Lock()
	over := len(c.queue)+len(line) > Backlog
	if !over {
		c.queue = append(append(c.queue, line...), '\n')
	}
	c.mu.Unlock()
	if over {
		c.Close()
		return fmt.Errorf("the peer is not reading: %w", ErrClosed)
	}
	select {
	case c.wake <- struct{}{}:
	default:
	}
	return nil
}

func (c *Conn) write() {
	for {
		select {
		case <-c.done:
			return
		case <-c.wake:
		}
		c.mu.Lock()
		out := c.queue
		c.queue = nil
		c.mu.Unlock()
		if _, err := c.conn.Write(out); err != nil {
			c.Close()
			return
		}
	}
}
