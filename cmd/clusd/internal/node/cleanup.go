package node

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"clusd/clusdb"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/cmd/clusd/internal/config"
	"clusd/internal/frontend/csvp"
)

// cleanup decides on a client's call that removes a machine's membership. The call succeeds on an
// evicted node, which has already renamed its database. On a member it succeeds only if the cluster
// is being removed: it has no roles, and it was shut down or has no other node.
//
// A cleanup never touches a running node's files. Service.Run renames the database after the node
// and its resources have stopped. To the other nodes that is a node which stays down.
type cleanup struct {
	requests chan chan error // received by Service.Run while the node is stopped
	done     chan struct{}   // closed when the database has been renamed

	// Owned by Service.Run, and set when the node stops.
	veto     error       // why the database must stay, or nil
	database os.FileInfo // the directory to which veto applies
}

func newCleanup() *cleanup {
	return &cleanup{requests: make(chan chan error), done: make(chan struct{}), veto: errNotEvicted}
}

// memberError is a reason why a node stays a member.
type memberError string

func (e memberError) Error() string { return string(e) }
func (memberError) Unwrap() error   { return csvp.ErrMember }

const (
	errNotEvicted    = memberError("the node is a member of its cluster: evict it first; if that is done, start it so that it learns")
	errOthersLeaving = memberError("the eviction of the other nodes is not complete")
)

const (
	// cleanupGrace is how long a cleanup waits for a member to learn of its eviction or of a
	// shutdown, which the client has requested through another node.
	cleanupGrace = 5 * time.Second
	cleanupPoll  = 100 * time.Millisecond
)

// await returns nil when the database has been renamed. current returns the running node, or nil.
func (k *cleanup) await(ctx context.Context, current func() *runningNode, mayStop bool) error {
	poll := time.NewTicker(cleanupPoll)
	defer poll.Stop()
	answer := make(chan error, 1)
	for deadline := time.Now().Add(cleanupGrace); ; {
		select {
		case <-k.done:
			return nil
		case k.requests <- answer:
			return <-answer
		case <-ctx.Done():
			return fmt.Errorf("wait for the node to stop: %w", ctx.Err())
		case <-poll.C:
		}
		r := current()
		if r == nil || r.halted() || isLeaving(r.db) {
			continue
		}
		err := r.db.Current(ctx)
		if err == nil {
			err = r.vetoRemoval()
		}
		switch {
		case err == nil && mayStop:
			r.stop()
		case errors.Is(err, clusdb.ErrClosed), errors.Is(err, clusdb.ErrEvicted): // the node is stopping
		case time.Now().Before(deadline), errors.Is(err, errOthersLeaving):
		case errors.Is(err, csvp.ErrMember):
			return err
		default:
			return errors.Join(errNotEvicted, err)
		}
	}
}

func (r *runningNode) halted() bool {
	select {
	case <-r.engine.Halted():
		return true
	default:
		return false
	}
}

// vetoRemoval returns nil if the cluster has no roles, and was shut down or has no other node.
func (r *runningNode) vetoRemoval() error {
	s, err := r.db.Status()
	if err != nil {
		return err
	}
	others := slices.DeleteFunc(s.Copies, func(c clusdb.CopyStatus) bool { return c.Copy == s.Copy || c.Witness })
	switch {
	case len(others) == 0, r.halted():
	case slices.ContainsFunc(others, func(c clusdb.CopyStatus) bool { return !c.Leaving }):
		return errNotEvicted
	default:
		return errOthersLeaving
	}
	return r.vetoRoles()
}

// vetoRoles returns nil if the cluster has no roles.
func (r *runningNode) vetoRoles() error {
	return r.db.Local(func(tx *registry.Tx) error {
		groups, err := schema.Objects(tx, schema.ClassGroup)
		for _, g := range groups {
			flags, e := tx.DWord(g.Key, schema.ValFlags, 0)
			if e != nil {
				return e
			}
			if flags&schema.FlagCore == 0 {
				return memberError("the cluster still has the group " + g.Name + ": delete it first")
			}
		}
		return err
	})
}

// noteStop records whether the stopping node may be cleaned up later.
func (k *cleanup) noteStop(r *runningNode, c *config.Config) {
	var err error
	k.database, err = os.Stat(c.DatabaseDir())
	k.veto = errors.Join(err, r.vetoRemoval())
}

// vetoStopped returns nil if the database of the stopped node may be renamed.
func (k *cleanup) vetoStopped(c *config.Config) error {
	if k.veto != nil {
		return k.veto
	}
	if now, err := os.Stat(c.DatabaseDir()); err != nil || !os.SameFile(now, k.database) {
		return memberError("the database was replaced after the node stopped")
	}
	return nil
}
