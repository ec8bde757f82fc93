package clusdb

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"clusd/clusdb/peer"
	"clusd/clusdb/tick"
	"clusd/internal/api/health"
)

// A stateful firewall that has lost a rule passes the established connections, so the cluster works
// until a node restarts. Each node therefore dials one connected peer after the other.

const (
	dialCheckInterval = 4 * time.Second
	blockedAfter      = 2 // failed checks in a row that make a condition
)

// dialCheck finds the peers that are connected but accept no new connections.
type dialCheck struct {
	db   *DB
	last uint64 // raft ID of the peer whose turn it was

	mu     sync.Mutex    // protects failed, which only check writes
	failed []dialFailure // of the last round
}

type dialFailure struct {
	copy  uint64
	count int
	err   error
}

// checkDials is the goroutine of the dialCheck.
func (db *DB) checkDials() error {
	d := &dialCheck{db: db, last: db.copyID()}
	defer db.Conditions().AddSource(d.conditions)()
	next := tick.New(dialCheckInterval)
	defer next.Stop()
	for {
		select {
		case <-db.done:
			return nil
		case <-next.C:
			d.check()
		}
	}
}

// check dials the next peer, and those whose last check failed.
func (d *dialCheck) check() {
	due := slices.Clone(d.failed)
	var others []uint64
	for _, p := range d.db.members.Load().List {
		if d.db.link.t.Reaches(peer.ID(p.Copy)) && !slices.ContainsFunc(due, func(f dialFailure) bool { return f.copy == p.Copy }) {
			others = append(others, p.Copy)
		}
	}
	if len(others) > 0 {
		d.last = slices.MinFunc(others, func(a, b uint64) int { return cmp.Compare(a-d.last-1, b-d.last-1) }) // wraps around
		due = append(due, dialFailure{copy: d.last})
	}
	var wg sync.WaitGroup
	for i, f := range due {
		wg.Go(func() { due[i] = dialFailure{f.copy, f.count + 1, d.db.link.t.CheckDial(d.db.ctx, peer.ID(f.copy))} })
	}
	wg.Wait()
	d.mu.Lock()
	defer d.mu.Unlock()
	d.failed = slices.DeleteFunc(due, func(f dialFailure) bool { return f.err == nil })
}

func (d *dialCheck) conditions() (list []health.Condition) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, f := range d.failed {
		if p := d.db.members.Load().Find(f.copy); p != nil && f.count >= blockedAfter {
			list = append(list, health.Condition{
				Kind: health.ConnectionsBlocked, Text: "accepts no new connections", Peer: p.Node, Cause: f.err.Error(),
				Advice: "allow that TCP port in the firewalls between the nodes before you restart or reload any node",
			})
		}
	}
	return list
}
