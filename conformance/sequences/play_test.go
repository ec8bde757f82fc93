//go:build system || long

package sequences

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"clusd/conformance/internal/rawrpc"
	"clusd/conformance/nodes"
	"clusd/internal/testkit/sequence"
	"clusd/opnums/win32"
)

// trial is a sequence with a name, which is its seed if it was drawn.
type trial struct {
	name string
	sequence.Sequence
}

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
}

func (o *outcome) String() string {
	return fmt.Sprintf("%d faults and repairs, %d requests (%d refused), %d starts, %d writes, whole after %s",
		o.faults, o.requests, o.refused, o.starts, o.writes, o.recovery.Round(time.Millisecond))
}

// playAll runs the trials that next returns, as subtests on one cluster. After a failure it forms a
// new cluster and goes on. A failure to form one ends the test.
func playAll(t *testing.T, shape sequence.Shape, next func() (trial, bool)) {
	t.Helper()
	for tr, more := next(); more; tr, more = next() {
		formed := false
		t.Run(shape.String(), func(t *testing.T) {
			c, logs := form(t, shape), nodes.Kept(t)
			formed = true
			for t.Run(tr.name, func(t *testing.T) { c.mustPlay(t, tr, logs) }) {
				if tr, more = next(); !more {
					break
				}
			}
		})
		if !formed {
			t.Fatalf("no cluster was formed for %s", tr.name)
		}
		if !more {
			break
		}
	}
}

// mustPlay runs a trial, and reports all that is needed to repeat it.
func (c *cluster) mustPlay(t *testing.T, tr trial, logs string) {
	t.Helper()
	began := clock()
	o, err := c.play(t.Context(), tr.Sequence, c)
	if err != nil {
		t.Fatalf("%s: %v\nSEQUENCE='%s'\nthe actions, in seconds from %s:\n%s\nthe logs are in %s",
			tr.name, err, tr.Sequence, began, strings.Join(o.log, "\n"), logs)
	}
	t.Logf("%s\n%s", tr.Sequence, o)
	if o.recovery > c.bound/4 {
		t.Logf("the recovery was slow: %s", o.lacked)
	}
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
	err := c.members[0].Try(ctx, func(s *rawrpc.Session) error { _, err := s.CreateKey(l.key); return err })
	if err = errors.Join(err, c.estate.begin()); err != nil {
		return o, err
	}
	stopClients := c.startClients(l)
	err = sequence.Run(s, counter{through, o}, func(format string, args ...any) { o.log = append(o.log, fmt.Sprintf(format, args...)) })
	if err == nil {
		o.recovery, o.lacked, err = c.awaitWhole(ctx, c.bound, c.Lease())
	}
	stopClients()
	if err == nil {
		err = errors.Join(c.closeLedger(ctx, l), c.checkReplicas(ctx))
	}
	diskFull, exited := c.checkExits(slices.ContainsFunc(s.Steps, func(step sequence.Step) bool { return step.Verb == sequence.Evict }))
	var lost, unread error
	o.writes, lost = l.check()
	o.starts, unread = c.estate.starts()
	return o, errors.Join(c.estate.check(s.Harmless() && !diskFull), lost, exited, err, unread)
}

// ledgerKey returns the key to which clients write during the current sequence.
func (c *cluster) ledgerKey() string { return fmt.Sprint("Sequence", c.played) }

// closeLedger writes once more through each node, reads all values there, and deletes the key.
func (c *cluster) closeLedger(ctx context.Context, l *ledger) error {
	for _, m := range c.members {
		if err := m.Try(ctx, func(s *rawrpc.Session) error { return errors.Join(l.write(s, m.Name), l.readAll(s, m.Name)) }); err != nil {
			return fmt.Errorf("use the database through %s: %w", m.Name, err)
		}
	}
	return c.members[0].Try(ctx, func(s *rawrpc.Session) error {
		if err := s.DeleteKey(l.key); !errors.Is(err, win32.ErrFileNotFound) {
			return err
		}
		return nil
	})
}
