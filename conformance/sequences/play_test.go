//go:build system || long

package sequences

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"clusd/conformance/internal/judge"
	"clusd/conformance/internal/rawrpc"
	"clusd/conformance/internal/rig"
	"clusd/internal/testkit/sequence"
	"clusd/opnums/win32"
)

// outcome is what a sequence has done.
type outcome struct {
	log      []string // the actions with their times
	faults   int      // the faults and repairs
	requests int      // the actions of the administrator
	refused  int      // how many of those were refused
	starts   int      // of applications
	writes   int      // that were acknowledged or read
	recovery time.Duration
	lacked   string // what the recovery waited for last
	clients  string // what they have seen
}

func (o *outcome) String() string {
	return fmt.Sprintf("%d faults and repairs, %d requests (%d refused), %d starts, %d writes, whole after %s; %s",
		o.faults, o.requests, o.refused, o.starts, o.writes, o.recovery.Round(time.Millisecond), o.clients)
}

// suite forms a cluster for each shape, and plays its trials.
var suite = rig.Suite{Draw: draw, Form: func(t *testing.T, shape sequence.Shape) rig.Player {
	t.Helper()
	return form(t, shape).playTrial
}}

func (c *cluster) playTrial(t *testing.T, s sequence.Sequence) ([]string, error) {
	t.Helper()
	o, err := c.play(t.Context(), s, c)
	if err == nil {
		t.Logf("%s\n%s", s, o)
	}
	if err == nil && o.recovery > c.bound/4 {
		t.Logf("the recovery was slow: %s", o.lacked)
	}
	return o.log, err
}

// counter counts the actions that it passes on.
type counter struct {
	sequence.Cluster
	*outcome
}

func (c counter) Do(a sequence.Action) error {
	err := c.Cluster.Do(a)
	if !a.Verb.ByAdministrator() {
		c.faults++
		return err
	}
	c.requests++
	if err != nil {
		c.refused++
	}
	return err
}

// play runs a sequence on a whole cluster, and returns the errors of all checks. The actions go to
// through, which is c unless a test of the checks interferes.
func (c *cluster) play(ctx context.Context, s sequence.Sequence, through sequence.Cluster) (*outcome, error) {
	c.played++
	o, l := &outcome{}, newLedger(c.ledgerKey())
	err := c.Members[0].Try(ctx, func(s *rawrpc.Session) error { _, err := s.CreateKey(l.key); return err })
	if err = errors.Join(err, c.estate.begin()); err != nil {
		return o, err
	}
	j, err := judge.Start(ctx, c.Shape, c, c.services())
	if err != nil {
		return o, err
	}
	c.CountCrashes(s)
	stopClients := c.startClients(l)
	err = sequence.Run(s, j.Observe(counter{through, o}), func(format string, args ...any) { o.log = append(o.log, fmt.Sprintf(format, args...)) })
	if err == nil {
		err = c.awaitRecovery(ctx, j, o)
	}
	stopClients()
	verdict := j.End()
	o.clients = j.String()
	if err == nil {
		err = errors.Join(c.closeLedger(ctx, l), c.checkReplicas(ctx))
	}
	diskFull, exited := c.CheckExits(slices.ContainsFunc(s.Steps, func(step sequence.Step) bool { return step.Verb == sequence.Evict }))
	var lost, unread error
	o.writes, lost = l.check()
	o.starts, unread = c.estate.starts()
	return o, errors.Join(c.estate.check(s.Harmless() && !diskFull), lost, verdict, exited, err, unread)
}

// awaitRecovery waits until the clients are served, the cluster is whole, and they still are.
func (c *cluster) awaitRecovery(ctx context.Context, j *judge.Judge, o *outcome) error {
	repaired := time.Now()
	err := j.AwaitServed(ctx, c.outage, func() error { return c.administer(ctx) })
	if err != nil {
		return err
	}
	served := time.Since(repaired)
	if o.recovery, o.lacked, err = c.awaitWhole(ctx, c.bound, c.Lease()); err != nil {
		return err
	}
	o.recovery += served
	return j.AwaitServed(ctx, max(c.Lease(), c.outage-time.Since(repaired)), nil)
}

// ledgerKey returns the key to which clients write during the current sequence.
func (c *cluster) ledgerKey() string { return fmt.Sprint("Sequence", c.played) }

// closeLedger writes once more through each node, reads all values there, and deletes the key.
func (c *cluster) closeLedger(ctx context.Context, l *ledger) error {
	for _, m := range c.Members {
		if err := m.Try(ctx, func(s *rawrpc.Session) error { return errors.Join(l.write(s, m.Name), l.readAll(s, m.Name)) }); err != nil {
			return fmt.Errorf("use the database through %s: %w", m.Name, err)
		}
	}
	return c.Members[0].Try(ctx, func(s *rawrpc.Session) error {
		if err := s.DeleteKey(l.key); !errors.Is(err, win32.ErrFileNotFound) {
			return err
		}
		return nil
	})
}
