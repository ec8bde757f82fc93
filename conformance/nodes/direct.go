package nodes

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"testing"
	"time"

	"clusd/conformance/internal/rawrpc"
)

// This file calls one chosen node, which Cluster.Do cannot. It needs the fixed ports of a cluster
// from StartForFaults.

// RPCPort is the ClusAPI port of the nodes of StartForFaults. It is below the ephemeral ports.
const RPCPort = 4700

// EndpointMapperPort is the port of their endpoint mapper.
const EndpointMapperPort = 4135

// Timeouts for calls to a node that may be paused or partitioned.
const (
	// LongTimeout outlasts a pause, so that a test sees whether the node then returns stale data.
	LongTimeout = 6 * time.Second
	// ShortTimeout is for callers that poll or try another node.
	ShortTimeout = 500 * time.Millisecond
)

// DialContext opens a TCP connection from the place where the node's clients are.
func (n *Node) DialContext(ctx context.Context, _, addr string) (conn net.Conn, err error) {
	// With only one address family to try, the dialer creates the socket on this goroutine, and
	// therefore in its namespace.
	dial := func() error {
		d := net.Dialer{FallbackDelay: -1}
		conn, err = d.DialContext(ctx, "tcp4", addr)
		return err
	}
	if n.Host == nil {
		err = dial()
	} else {
		err = n.Host.network.Do(dial)
	}
	return conn, err
}

// Connect opens a session with the node, which succeeds only while the node serves clients. The
// timeout applies to the connection and to each call.
func (n *Node) Connect(ctx context.Context, timeout time.Duration) (*rawrpc.Session, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	conn, err := n.DialContext(ctx, "tcp", net.JoinHostPort(n.Address(), strconv.Itoa(RPCPort)))
	if err != nil {
		return nil, err
	}
	return rawrpc.Open(conn, User, Password, timeout)
}

// Try repeats calls on the node until they succeed, because a node that was partitioned may stop
// serving once more before it is stable. It keeps one session between calls.
func (n *Node) Try(ctx context.Context, calls func(s *rawrpc.Session) error) error {
	return Poll(ctx, Patience, func() (err error) {
		if n.session == nil {
			if n.session, err = n.Connect(ctx, LongTimeout); err != nil {
				return err
			}
		}
		if err = calls(n.session); n.session.Broken() {
			n.Disconnect()
		}
		return err
	})
}

// Must is like Try, but fails the test on an error.
func (n *Node) Must(tb testing.TB, calls func(s *rawrpc.Session) error) {
	tb.Helper()
	if err := n.Try(tb.Context(), calls); err != nil {
		tb.Fatalf("call %s: %v", n.Name, err)
	}
}

// Disconnect closes the session that Try keeps.
func (n *Node) Disconnect() {
	if n.session != nil {
		n.session.Close()
		n.session = nil
	}
}

// Ready waits until the node serves clients. It fails at once if clusd has exited.
func (n *Node) Ready(ctx context.Context) error {
	err := Poll(ctx, Patience, func() error {
		if !n.Running() {
			return nil
		}
		s, err := n.Connect(ctx, ShortTimeout)
		if err == nil {
			s.Close()
		}
		return err
	})
	if err == nil && !n.Running() {
		err = fmt.Errorf("clusd exited: %s", n.ExitState())
	}
	if err != nil {
		return fmt.Errorf("%s is not ready: %w", n.Name, err)
	}
	return nil
}

// Revive waits until the node serves clients. If clusd has exited or exits meanwhile, Revive starts
// it once more.
func (n *Node) Revive(ctx context.Context) error {
	if err := n.Ready(ctx); err == nil || n.Running() {
		return err
	}
	return errors.Join(n.Start(), n.Ready(ctx))
}

// WaitNodeState waits until this node reports a state, such as rawrpc.NodeUp, for another node.
func (n *Node) WaitNodeState(tb testing.TB, of *Node, want uint32) {
	tb.Helper()
	n.Must(tb, func(s *rawrpc.Session) error {
		got, err := s.NodeState(of.Name)
		if err == nil && got != want {
			err = fmt.Errorf("%s has state %d, want %d", of.Name, got, want)
		}
		return err
	})
}

// Ready waits until all nodes serve clients.
func (c *Cluster) Ready(ctx context.Context) error {
	for _, n := range c.Nodes {
		if err := n.Ready(ctx); err != nil {
			return err
		}
	}
	return nil
}
