package peer

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"
)

// Most connections join two followers and are idle. Their number grows with the square of the
// nodes, so each is probed less often in a larger cluster. Any sign of a fault brings the next probe
// forward.

// maxProbeFactor limits the probe interval, in units of PingIdle. Receivers depend on this limit.
const maxProbeFactor = 64

// probeInterval returns how long a connection may be idle before it is probed.
func (t *Transport) probeInterval() time.Duration {
	if t.cfg.RareProbes == nil || !t.cfg.RareProbes() {
		return t.cfg.PingIdle
	}
	return t.cfg.PingIdle * time.Duration(min(max(len(*t.peers.Load()), 1), maxProbeFactor))
}

// inboundTimeout returns the silence after which a receiver closes a connection. It allows for the
// longest probe interval, because the sender may know more about the cluster than this node.
func (t *Transport) inboundTimeout() time.Duration {
	timeout := 4 * max(t.cfg.DeadAfter, t.cfg.PingIdle)
	if t.cfg.RareProbes != nil {
		timeout += 2 * maxProbeFactor * t.cfg.PingIdle
	}
	return timeout
}

// Probe checks the connections to a peer as soon as they have been idle for PingIdle. It does not
// block. OnUnreachable reports a failure.
func (t *Transport) Probe(id ID) {
	if p := (*t.peers.Load())[id]; p != nil {
		p.requestProbes()
	}
}

// probeAll follows the loss of a connection, because others may use the same failed network.
func (t *Transport) probeAll() {
	for _, p := range *t.peers.Load() {
		p.requestProbes()
	}
}

func (p *target) requestProbes() {
	for _, l := range []*lane{p.normal, p.urgent} {
		select {
		case l.probe <- struct{}{}:
		default:
		}
	}
}

// CheckDial opens and closes a TCP connection to the address at which a peer is connected. An error
// means that the present connections could not be replaced. It returns nil for a peer that is not
// connected.
func (t *Transport) CheckDial(ctx context.Context, id ID) error {
	done, err := t.use()
	if err != nil {
		return err
	}
	defer done()
	addr := t.addrInUse(id)
	if addr == "" {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, t.cfg.DialTimeout)
	defer cancel()
	nc, err := t.dialRepeatedly(ctx, addr) // a few lost packets are no failure
	if err == nil {
		_ = nc.Close()
		return nil
	}
	if t.addrInUse(id) != addr {
		return nil
	}
	t.Probe(id) // an idle connection may be dead too
	if errors.Is(err, context.DeadlineExceeded) || errors.Is(err, os.ErrDeadlineExceeded) {
		return fmt.Errorf("dial tcp %s: %w", addr, errNoAnswer)
	}
	return err
}
