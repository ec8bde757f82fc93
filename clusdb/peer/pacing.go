package peer

import (
	"context"
	"errors"
	"math/rand/v2"
	"time"
)

// The number of connections grows with the square of the nodes, and most of them carry nothing. If
// all were reopened at once, the handshakes would delay each other beyond their timeout, and be
// repeated without end. So a large cluster is patient with handshakes and with unused lanes.

const (
	peersPerStep = 4  // each further step of peers adds one to the patience
	maxPatience  = 16 // reached with 64 peers

	turnPerPeer = 20 * time.Millisecond
)

// errSlowHandshake means that the peer's kernel accepted the connection, but the peer did not
// complete the handshake in time. One of the two nodes is overloaded or stopped.
var errSlowHandshake = errors.New("no TLS handshake")

// patience returns the factor by which this node stretches its waits. It is 1 with up to 8 nodes.
func (t *Transport) patience() int {
	return min(max(len(*t.peers.Load())/peersPerStep, 1), maxPatience)
}

// handshakeTime returns how long an attempt may take once its TCP connection is open. The acceptor
// waits no longer than HandshakeTimeout.
func (t *Transport) handshakeTime() time.Duration {
	return max(t.cfg.DialTimeout, min(t.cfg.DialTimeout*time.Duration(t.patience()), t.cfg.HandshakeTimeout))
}

// deadAfter returns how long the lane waits for an acknowledgement, without the round-trip time.
func (l *lane) deadAfter() time.Duration {
	cfg := &l.t.cfg
	stretched := cfg.DeadAfter * time.Duration(l.t.patience())
	switch {
	case stretched == cfg.DeadAfter || !l.inHurry():
		return stretched
	case cfg.MaxSilence == nil:
		return cfg.DeadAfter
	}
	return max(cfg.DeadAfter, min(stretched, cfg.MaxSilence()))
}

// maxBusy returns how long a peer may be silent while its kernel acknowledges. After that it counts
// as stopped.
func (t *Transport) maxBusy() time.Duration {
	if t.cfg.MaxSilence == nil {
		return 0
	}
	return t.cfg.MaxSilence() * time.Duration(t.patience())
}

// turnInterval returns the time between the attempts of this node's unused lanes. It grows with the
// nodes, so that one node gets at most 50 such handshakes a second from all others together.
func (t *Transport) turnInterval() time.Duration {
	return turnPerPeer * time.Duration(len(*t.peers.Load()))
}

// awaitTurn lets the unused lanes of a large cluster dial one after the other, so that their
// handshakes leave CPU time for leases. A frame ends the wait.
func (l *lane) awaitTurn(ctx context.Context) {
	if l.inHurry() {
		return
	}
	l.postponed.Store(true)
	defer l.postponed.Store(false)
	select {
	case l.t.dialTurn <- struct{}{}:
		l.t.wg.Go(func() {
			l.t.rest(l.t.ctx, l.t.turnInterval())
			<-l.t.dialTurn
		})
	case <-l.used:
		l.markUsed()
	case <-ctx.Done():
	}
}

// markUsed records that the owner has a frame for the lane.
func (l *lane) markUsed() { signal(l.used) }

// markUnused undoes markUsed.
func (l *lane) markUnused() {
	select {
	case <-l.used:
	default:
	}
}

// inHurry reports whether the lane is in use, or the cluster so small that this does not matter.
func (l *lane) inHurry() bool { return len(l.used) > 0 || l.t.patience() == 1 }

// giveWay extends the pause of a lane in a large cluster by a random time. The wait ends when the
// peer connects to us. A frame ends it too, unless err is a sign of overload.
func (l *lane) giveWay(ctx context.Context, err error) {
	spread := time.Duration(l.t.patience()-1) * l.t.cfg.BackoffMax
	if spread == 0 {
		return
	}
	used := l.used
	if errors.Is(err, errSlowHandshake) {
		used = nil
	}
	timer := time.NewTimer(rand.N(spread)) //nolint:gosec // spreads load
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-used:
		l.markUsed()
	case <-l.kick:
	case <-ctx.Done():
	}
}
