//go:build system || long

package databases

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"clusd/conformance/internal/seen"
	"clusd/conformance/nodes"
)

// Timeouts of clients. They are short, so that a client finds a new primary as soon as it serves.
const (
	dialTimeout  = 50 * time.Millisecond
	replyTimeout = 500 * time.Millisecond
	retryPause   = 25 * time.Millisecond
	writePause   = 20 * time.Millisecond
)

// poll waits for a condition that takes programs to check.
func poll(cond func() error) error {
	return nodes.Poll(context.Background(), nodes.Patience, func() error {
		err := cond()
		if err != nil {
			time.Sleep(300 * time.Millisecond)
		}
		return err
	})
}

// session is a connection that answers each line with a line.
type session struct {
	io.Writer
	replies     *bufio.Reader
	setDeadline func(time.Time) error
	close       func()
}

func (s *session) ask(line string, timeout time.Duration) (string, error) {
	if err := s.setDeadline(time.Now().Add(timeout)); err != nil {
		return "", err
	}
	if _, err := io.WriteString(s, line+"\n"); err != nil {
		return "", err
	}
	reply, err := s.replies.ReadString('\n')
	return strings.TrimSpace(reply), err
}

// converse starts a database's client program in a network namespace. It first checks the port,
// because those programs wait for seconds for a connection.
func converse(namespace, address string, cmd *exec.Cmd) (*session, error) {
	conn, err := dial(namespace, address)
	if err != nil {
		return nil, err
	}
	conn.Close()
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	in, inErr := cmd.StdinPipe()
	out, outErr := cmd.StdoutPipe()
	if err = errors.Join(inErr, outErr); err == nil {
		err = nodes.In(namespace, cmd.Start)
	}
	if err != nil {
		return nil, err
	}
	return &session{in, bufio.NewReader(out), out.(*os.File).SetDeadline, func() {
		_ = cmd.Process.Kill() // it may have exited
		_ = cmd.Wait()
	}}, nil
}

// dial connects from a network namespace.
func dial(namespace, address string) (conn net.Conn, err error) {
	err = nodes.In(namespace, func() (err error) {
		conn, err = net.DialTimeout("tcp", address, dialTimeout)
		return err
	})
	return conn, err
}

// repeat calls step with a session until ctx ends. It connects again after each error.
func repeat(ctx context.Context, pause time.Duration, connect func() (*session, error), step func(*session) error) {
	for ctx.Err() == nil {
		s, err := connect()
		if err != nil {
			nodes.Sleep(ctx, max(pause, retryPause))
			continue
		}
		for ctx.Err() == nil && step(s) == nil {
			nodes.Sleep(ctx, pause)
		}
		s.close()
		nodes.Sleep(ctx, max(pause, retryPause))
	}
}

// write writes the numbers from 1 to the database's addresses, and records those that it
// acknowledges.
func write(ctx context.Context, c *cluster, db database, acknowledged *seen.History) {
	var last atomic.Int64
	var writers sync.WaitGroup
	for _, address := range db.addresses() {
		writers.Go(func() {
			repeat(ctx, writePause, func() (*session, error) { return db.connect(c.Network.Clients, address) }, func(s *session) error {
				n, begin := int(last.Add(1)), time.Now()
				err := db.write(s, n)
				if err == nil {
					acknowledged.Add(n, begin)
				}
				return err
			})
		})
	}
	writers.Wait()
}

// awaitWrite returns the first acknowledged write that began after a time.
func awaitWrite(acknowledged *seen.History, after time.Time) (first seen.Event, err error) {
	err = poll(func() error {
		list := acknowledged.Since(after)
		if len(list) == 0 {
			return fmt.Errorf("no write has been acknowledged for %v", time.Since(after))
		}
		first = list[0]
		return nil
	})
	return first, err
}
