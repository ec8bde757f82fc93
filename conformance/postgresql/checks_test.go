//go:build system || long

package postgresql

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"clusd/conformance/internal/rig"
	"clusd/conformance/internal/seen"
	"clusd/internal/api/postgres"
)

// serve starts the clients, and waits until the database is whole.
func (c *cluster) serve() {
	c.tb.Helper()
	c.check(c.query(floating, createTable))
	ctx := c.tb.Context()
	c.write(ctx, floating, writePause, hasty)
	c.write(ctx, floating, 2*writePause, patient)
	for _, m := range c.Members {
		c.watch(ctx, m)
	}
	c.check(c.awaitWhole())
}

// awaitWhole waits for a new commit that reaches every server, one primary, standbys that are all
// synchronous, all votes, and a status without problems. Reports may be older than the last fault,
// but the commit is not.
func (c *cluster) awaitWhole() error {
	row, err := c.awaitCommit(time.Now())
	if err != nil {
		return err
	}
	return poll(func() error {
		began := time.Now()
		if err := c.checkReports(); err != nil {
			return errors.Join(err, c.StartCrashed(c.tb.Context()))
		}
		for _, m := range c.Members {
			// Rows are numbered in the order in which they are sent.
			if err := c.expect(m.Address(), fmt.Sprint("SELECT max(n) >= ", row.Value, " FROM numbers"), "true"); err != nil {
				return err
			}
		}
		if err := c.CheckStatus(); err != nil {
			return errors.Join(err, c.ClearQuarantine(c.tb.Context()))
		}
		if err := c.CheckVoters(); err != nil {
			return err
		}
		if _, err := c.awaitCommit(began); err != nil {
			return err
		}
		const replicating = "SELECT count(*) FROM pg_stat_replication WHERE state = 'streaming' AND sync_state = 'quorum'"
		return c.expect(floating, replicating, fmt.Sprint(len(c.Members)-1))
	})
}

// checkReports returns an error unless one node is the primary, and all others can take over.
func (c *cluster) checkReports() error {
	v, err := c.show()
	if err != nil {
		return err
	}
	whole := len(v.Promoted) == 1 && len(v.Instances) == len(c.Members)
	var states []string
	for _, i := range v.Instances {
		r := cmp.Or(i.Database, &postgres.Report{})
		states = append(states, fmt.Sprintf("%s %s %s", i.Node, i.State, r.Encode()))
		if i.Promoted {
			whole = whole && r.State == postgres.Primary && !r.Alone
		} else {
			whole = whole && r.State == postgres.Streaming && r.Synchronous
		}
	}
	if !whole {
		return fmt.Errorf("the database is not whole: promoted are %v; %s", v.Promoted, strings.Join(states, "; "))
	}
	return nil
}

// checkRows checks that the primary has every acknowledged row, and that the standbys get them. It
// returns those that the primary lacks.
func (c *cluster) checkRows() (lost []seen.Event, err error) {
	rows := c.acknowledged.Since(time.Time{})
	err = poll(func() (failed error) {
		lost, failed = c.missing(floating, rows)
		return failed
	})
	if err = errors.Join(err, lossOf("the primary", lost)); err != nil {
		return lost, err
	}
	return nil, poll(func() error {
		for _, m := range c.Members {
			behind, failed := c.missing(m.Address(), rows)
			if failed = errors.Join(failed, lossOf(m.Name, behind)); failed != nil {
				return failed
			}
		}
		return nil
	})
}

// verify waits until the database is whole, and then makes all checks of the test so far.
func (c *cluster) verify() {
	c.tb.Helper()
	c.check(c.awaitWhole())
	_, lost := c.checkRows()
	_, exited := c.CheckExits(false)
	c.check(lost, c.checkPrimaries(time.Time{}), exited)
}

// commit waits for a new commit.
func (c *cluster) commit() seen.Event {
	c.tb.Helper()
	row, err := c.awaitCommit(time.Now())
	c.check(err)
	return row
}

// roles waits until a server says that it is writable. It returns that node and the others.
func (c *cluster) roles() (primary *rig.Member, standbys []*rig.Member) {
	c.tb.Helper()
	began := time.Now()
	c.await(func() error {
		answers := c.primaries.Since(began)
		if len(answers) == 0 {
			return errors.New("no server is writable")
		}
		primary = c.Members[answers[len(answers)-1].Value]
		return nil
	})
	return primary, slices.DeleteFunc(slices.Clone(c.Members), func(m *rig.Member) bool { return m == primary })
}
