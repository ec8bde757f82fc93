package peer

import (
	"context"
	"errors"
	"net"
	"syscall"
	"time"

	"clusd/clusdb/peer/pb"
)

// Applications are suspended during a network outage, so each moment until the urgent lane is back
// counts. The kernel repeats a lost SYN only after a second. For a limited time after a loss the
// urgent lane therefore dials more often. When it connects, the peer dials back on both lanes.
const (
	redialEvery = 100 * time.Millisecond
	redialFor   = 2 * time.Minute
)

// eager reports whether this is an urgent lane in a hurry that lost its connection recently.
func (l *lane) eager() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.kind == pb.Lane_LANE_URGENT && time.Since(l.lostAt) < redialFor && l.inHurry()
}

// unanswered reports whether a round of tries failed because of the network. A peer that refuses
// the connection is no such case: it dials this node when it is ready.
func unanswered(err error) bool {
	return errors.Is(err, errNoAnswer) || errors.Is(err, syscall.EHOSTUNREACH) || errors.Is(err, syscall.ENETUNREACH)
}

var errNoAnswer = errors.New("no answer")

// dial opens a TCP connection for a lane to a peer.
func (t *Transport) dial(ctx context.Context, lane pb.Lane, to ID, addr string) (net.Conn, error) {
	if p := (*t.peers.Load())[to]; p != nil && lane == pb.Lane_LANE_URGENT && p.urgent.eager() {
		return t.dialRepeatedly(ctx, addr)
	}
	return t.cfg.Dial(ctx, addr)
}

// dialRepeatedly starts another dial every redialEvery and returns the first result. Earlier dials
// continue meanwhile, so a long round trip does no harm.
func (t *Transport) dialRepeatedly(ctx context.Context, addr string) (net.Conn, error) {
	type result struct {
		conn net.Conn
		err  error
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	results := make(chan result)
	again := time.NewTicker(redialEvery)
	defer again.Stop()
	for {
		t.wg.Go(func() {
			conn, err := t.cfg.Dial(ctx, addr)
			select {
			case results <- result{conn, err}:
			case <-ctx.Done():
				if err == nil {
					_ = conn.Close()
				}
			}
		})
		select {
		case r := <-results:
			return r.conn, r.err
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-again.C:
		}
	}
}
