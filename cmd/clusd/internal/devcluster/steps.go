package devcluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"time"

	"clusd/cmd/clusd/internal/exit"
	"clusd/internal/host/controlsock"
)

// Step is a request to a running demo.
type Step string

// The steps of the demo.
const (
	Ask    Step = "ask"
	Kill   Step = "kill"
	Revive Step = "revive"
)

// stepResult is the reply to a Step. Both travel as JSON.
type stepResult struct{ Text, Error string }

// maxMessageBytes limits a request and its reply.
const maxMessageBytes = 64 << 10

// stepSocket returns the socket of the demo whose first node has an address. An abstract socket
// disappears with its process, so it also serves as the lock on that address. It has no permissions,
// so the demo checks its peer.
func stepSocket(addr netip.Addr) string { return "@clusd-demo-" + addr.String() }

// Send has the demo on an address carry out the step, and returns its report.
func (s Step) Send(ctx context.Context, address string) (string, error) {
	addr, err := netip.ParseAddr(address)
	if err != nil || !addr.Is4() {
		return "", exit.Errorf(exit.Usage, "--addr: %q is not allowed; allowed: the IPv4 address of the demo's first node", address)
	}
	conn, err := net.Dial("unix", stepSocket(addr))
	if err != nil {
		return "", exit.Errorf(exit.Access, "no demo runs on %s: start one with make run or clusd demo, and use the commands that it prints", addr)
	}
	defer conn.Close()
	ctx, cancel := context.WithTimeout(ctx, 2*startTimeout)
	defer cancel()
	context.AfterFunc(ctx, func() { _ = conn.Close() })
	if err = json.NewEncoder(conn).Encode(s); err != nil {
		return "", fmt.Errorf("send to the demo: %w", err)
	}
	var r stepResult
	if err = json.NewDecoder(io.LimitReader(conn, maxMessageBytes)).Decode(&r); err != nil {
		return "", fmt.Errorf("the demo has not answered: %w", err)
	}
	if r.Error != "" {
		return "", errors.New(r.Error)
	}
	return r.Text, nil
}

// serveSteps carries out one step at a time, until ctx is done.
func serveSteps(ctx context.Context, l net.Listener, do func(Step) (string, error)) error {
	defer context.AfterFunc(ctx, func() { _ = l.Close() })()
	for {
		conn, err := l.Accept()
		switch {
		case err == nil:
			serveStep(conn, do)
		case ctx.Err() != nil:
			return nil
		default:
			return fmt.Errorf("wait for a command: %w", err)
		}
	}
}

func serveStep(conn net.Conn, do func(Step) (string, error)) {
	defer conn.Close()
	var step Step
	var r stepResult
	_ = conn.SetReadDeadline(time.Now().Add(requestTimeout)) // fails only on a closed connection
	err := json.NewDecoder(io.LimitReader(conn, maxMessageBytes)).Decode(&step)
	if !controlsock.Trusted(conn) {
		err = errors.New("this demo belongs to another user: use the commands that yours has printed")
	}
	if err == nil {
		r.Text, err = do(step)
	}
	if err != nil {
		r.Error = err.Error()
	}
	_ = conn.SetWriteDeadline(time.Now().Add(requestTimeout))
	_ = json.NewEncoder(conn).Encode(r) // the client may have gone
}
