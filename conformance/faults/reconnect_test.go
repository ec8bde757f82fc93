//go:build system || long

package faults

import (
	"context"
	"errors"
	"fmt"

	"clusd/conformance/internal/rawrpc"
	"clusd/conformance/nodes"
	"clusd/msrpc"
	"clusd/opnums/win32"
	"clusd/opnums/wire"
)

// reconnectingClient continues on another node when its own fails, by the procedure and on the
// errors that [MS-CMRP] 3.2.4.6 lists for version 3. It is not safe for concurrent use.
type reconnectingClient struct {
	nodes []*nodes.Node
	at    int
	s     *rawrpc.Session
	keys  []string // keys to reopen after each reconnect

	reconnects, replays int // so far
}

// do makes a call, and reconnects if necessary. replayed means that an earlier attempt was sent but
// not answered, so the call may see the effects of that attempt:
//
//   - DeleteValue and DeleteKey then find nothing (ERROR_FILE_NOT_FOUND);
//   - CreateKey then opens the key (disposition 2).
//
// SetValue, batches of sets and deletes, and reads have the same result again, unless another
// client changes the same values in between.
func (r *reconnectingClient) do(ctx context.Context, call func(s *rawrpc.Session) error) (replayed bool, err error) {
	// One pass over the nodes is a reconnect; each failure of the call starts another.
	const passes = 20
	for range passes {
		if r.s != nil {
			err = call(r.s)
			if !reconnectable(err) {
				return replayed, err
			}
			if s := win32.Status(0); !errors.As(err, &s) {
				replayed = true
				r.replays++
			}
		}
		if lost := r.reconnect(ctx); lost != nil {
			return replayed, fmt.Errorf("no other node: %w; after %w", lost, err)
		}
	}
	return replayed, fmt.Errorf("still after %d reconnects: %w", passes, err)
}

// reconnect tries each other node once, and the current node last. In a cluster of one, it waits
// for the node to return.
func (r *reconnectingClient) reconnect(ctx context.Context) error {
	r.close()
	r.reconnects++
	if len(r.nodes) == 1 {
		return nodes.Poll(ctx, nodes.Patience, func() error { return r.try(ctx, 0) })
	}
	var errs []error
	was := r.at
	for i := range r.nodes {
		at := (was + 1 + i) % len(r.nodes)
		err := r.try(ctx, at)
		if err == nil {
			return nil
		}
		errs = append(errs, fmt.Errorf("%s: %w", r.nodes[at].Name, err))
	}
	return errors.Join(errs...)
}

// try performs the reconnect procedure on one node.
func (r *reconnectingClient) try(ctx context.Context, at int) error {
	n := r.nodes[at]
	s, err := n.Connect(ctx, nodes.LongTimeout) // and opens the root key
	if err != nil {
		return err
	}
	var name wire.GetClusterNameOut
	var cluster wire.OpenClusterOut
	err = s.Call(3, &wire.GetClusterNameIn{}, &name, &name.Status)
	if err == nil {
		err = s.Call(0, &wire.OpenClusterIn{}, &cluster, &cluster.Status)
	}
	for _, key := range r.keys {
		if err == nil {
			_, err = s.Key(key)
		}
	}
	if err != nil {
		s.Close()
		return err
	}
	r.at, r.s = at, s
	return nil
}

func (r *reconnectingClient) close() {
	if r.s != nil {
		r.s.Close()
		r.s = nil
	}
}

// reconnectable reports whether an error makes a version 3 client reconnect.
func reconnectable(err error) bool {
	var s win32.Status
	var f msrpc.Fault
	switch {
	case err == nil:
		return false
	case errors.As(err, &f):
		s = faultStatus(f)
	case !errors.As(err, &s):
		return true // no connection: RPC_S_SERVER_UNAVAILABLE, RPC_S_CALL_FAILED or RPC_S_CALL_FAILED_DNE
	}
	switch uint32(s) {
	case 1702, 1717, 1722, 1723, 1726, 1727, 1747, 1753, 1775, 1825, 5050, 5072, 5073:
		return true
	}
	return false
}

// faultStatus maps the faults that cause a reconnect to the codes that the Windows RPC runtime
// returns. Other faults keep their own code.
func faultStatus(f msrpc.Fault) win32.Status {
	switch f { //nolint:exhaustive // the others are the client's mistakes
	case msrpc.FaultUnspec:
		return 1726 // RPC_S_CALL_FAILED
	case msrpc.FaultServerTooBusy:
		return 1723 // RPC_S_SERVER_TOO_BUSY
	case msrpc.FaultUnkIf:
		return 1717 // RPC_S_UNKNOWN_IF
	case msrpc.FaultSecPackage:
		return 1825 // RPC_S_SEC_PKG_ERROR
	}
	return win32.Status(f)
}
