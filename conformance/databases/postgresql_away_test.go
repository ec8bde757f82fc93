//go:build long

package databases

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"clusd/conformance/internal/rig"
	"clusd/conformance/nodes"
	"clusd/internal/testkit/sequence"
)

// This file has two sequences in which the agent pgsql gives a score to a standby with old data.

// away is PostgreSQL with its primary, its synchronous standby and the standby that will be away.
type away struct {
	*arena
	t                    *testing.T
	pg                   postgres
	primary, sync, stale *nodes.Node
}

// newAway sets PostgreSQL up as its page says, but with the default of wal_sender_timeout. The
// primary then lists a dead standby for a minute.
func newAway(t *testing.T) *away {
	t.Helper()
	x := &away{t: t}
	x.arena = newArena(t, rig.Parse(t, "nodes=3 timing=standard:").Shape, func(tb testing.TB, c *cluster) tenant {
		tb.Helper()
		x.pg = postgres{c, readGuide(tb, "guides/postgresql-pgsql.md")}.withLittleWAL()
		x.pg.guide.text = strings.Replace(x.pg.guide.text, "wal_sender_timeout = 5s\n", "", 1)
		return x.pg
	}, &tally{})
	x.primary, x.sync = x.s.primary, x.s.standbys[0]
	x.stale = x.s.c.Nodes[3-x.primary.Index-x.sync.Index]
	return x
}

func (x *away) must(err error) {
	x.t.Helper()
	if err != nil {
		state, _ := x.pg.shell(x.primary, "clusctl clone show -o wide pg; clusctl status")
		x.t.Fatalf("%v\n%s", err, state)
	}
}

// do carries out a verb, and repeats it while the cluster refuses.
func (x *away) do(verb sequence.Verb, n *nodes.Node) {
	x.t.Helper()
	x.t.Log(verb, n.Name)
	var err error
	x.must(poll(func() error {
		if err = x.Rig.Do(sequence.Action{Verb: verb, Nodes: []int{n.Index + 1}}); errors.Is(err, sequence.ErrRefused) {
			return err
		}
		return nil
	}))
	x.must(err)
}

// until waits until the output of a command on the primary's node has all the texts.
func (x *away) until(command string, texts ...string) {
	x.t.Helper()
	x.must(poll(func() error {
		out, err := x.pg.shell(x.primary, command)
		for _, text := range texts {
			if !strings.Contains(out, text) {
				return errors.Join(err, fmt.Errorf("%s lacks %q:\n%s", command, text, out))
			}
		}
		return nil
	}))
}

// missWrites waits for writes that the stale standby lacks.
func (x *away) missWrites() {
	x.t.Helper()
	_, err := awaitWrite(&x.s.acknowledged, time.Now().Add(time.Second))
	x.must(err)
}

// finish waits until the agent offers the stale standby, and checks that the cluster waits for the
// last primary. It then follows the page, and checks that no write is lost.
func (x *away) finish(since time.Time) {
	x.t.Helper()
	x.must(poll(func() error {
		clone, err := x.pg.show(x.primary, "pg")
		if i := instanceOn(clone, x.stale); err == nil && (i.Score == nil || *i.Score < 0 || !i.Behind) {
			err = fmt.Errorf("the agent does not offer the stale standby: %+v", i)
		}
		return err
	}))
	for _, command := range []string{"clusctl clone show pg", "clusctl status"} {
		x.until(command+" | tr -s ' \n' ' '", "it waits for "+x.primary.Name+" (the last primary", "may only be rebooting", "PGSQL.lock")
	}
	state, _ := x.pg.shell(x.primary, "clusctl clone show -o wide pg; clusctl status")
	x.t.Log(state)
	x.must(x.pg.run(x.primary, x.pg.guide.on("LAST")))
	x.do(sequence.Start, x.sync)
	helped, err := x.awaitWhole(x.t.Context())
	x.must(err)
	for _, answer := range x.s.primaries.Since(since) {
		if answer.Value != x.primary.Index {
			x.t.Fatalf("%s was promoted", x.s.c.Nodes[answer.Value])
		}
	}
	x.must(errors.Join(x.checkPrimaries(), x.checkWrites()))
	x.t.Logf("%s; help: %q", x.total, helped)
}

// The agent records a standby as synchronous although its node is off.
func TestPostgreSQLStandbyWasOff(t *testing.T) {
	x, began := newAway(t), time.Now()
	x.do(sequence.PowerOff, x.stale)
	x.until("clusctl clone show pg", "its node is down")
	x.missWrites()
	x.do(sequence.Stop, x.sync)
	x.until("clusctl clone show -o wide pg | grep ^"+x.stale.Name, synchronous)
	x.do(sequence.PowerOff, x.primary)
	x.do(sequence.Start, x.primary)
	x.do(sequence.Start, x.stale)
	x.finish(began)
}

// An eviction deletes the agent's record of a node, which then joins with its old data.
func TestPostgreSQLStandbyWasEvicted(t *testing.T) {
	x, began := newAway(t), time.Now()
	x.do(sequence.Evict, x.stale)
	x.missWrites()
	x.do(sequence.Stop, x.sync)
	x.do(sequence.PowerOff, x.primary)
	x.do(sequence.Start, x.primary)
	x.do(sequence.Start, x.sync)
	x.do(sequence.Join, x.stale)
	x.finish(began)
}
