//go:build long

package postgresql

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"clusd/conformance/nodes"
	"clusd/internal/api/timing"
)

// contender is a database of three members, which are numbered from 0.
type contender interface {
	// whole waits for all three members. It returns the primary and a synchronous standby.
	whole() (primary, standby int, err error)
	kill(member int) error
	start(member int) error
	switchover(from, to int) error
	// commitOn returns when a client has committed on one of the members.
	commitOn(members ...int) error
}

// times are the results of the rounds, in seconds.
type times struct{ failover, rejoin, switchover []float64 }

// BenchmarkBesidePatroni measures both databases in ROUNDS rounds. A round takes about 80 s.
func BenchmarkBesidePatroni(b *testing.B) {
	rounds := number(b, "ROUNDS", 3)
	var ours, theirs times
	var pauses []float64
	b.Run("clusd", func(b *testing.B) {
		c := start(b, options{timing: timing.Standard})
		ours = measure(b, measured{c}, rounds)
		for range rounds {
			pauses = append(pauses, c.pauseWithoutStandby().Seconds())
		}
		c.verify()
		b.ReportMetric(slices.Max(pauses), "worst-pause-s")
	})
	b.Run("Patroni", func(b *testing.B) { theirs = measure(b, startPatroni(b), rounds) })
	if b.Failed() || pauses == nil || theirs.failover == nil { // -bench may select one
		return
	}
	compare := func(what string, own, other []float64, target float64) {
		b.Logf("%s: clusd %.2f s, Patroni %.2f s, ratio %.2f, target at most %.2f", what, median(own), median(other), median(own)/median(other), target)
	}
	compare("primary's node killed, to the next commit", ours.failover, theirs.failover, 0.2)
	compare("switchover, to the next commit", ours.switchover, theirs.switchover, 0.5)
	compare("old primary started, to three members", ours.rejoin, theirs.rejoin, 0.5)
	b.Logf("longest pause of commits when one of two standbys is lost: clusd %.2f s, target under 1 s", slices.Max(pauses))
}

func median(list []float64) float64 {
	sorted := slices.Sorted(slices.Values(list))
	return (sorted[len(sorted)/2] + sorted[(len(sorted)-1)/2]) / 2
}

func measure(b *testing.B, db contender, rounds int) (t times) {
	b.Helper()
	var primary, standby int
	whole := func() (err error) {
		primary, standby, err = db.whole()
		return err
	}
	timed := func(steps ...func() error) float64 {
		began := time.Now()
		for _, step := range steps {
			if err := step(); err != nil {
				b.Fatal(err)
			}
		}
		return time.Since(began).Seconds()
	}
	for range rounds {
		timed(whole, func() error { return db.commitOn(primary) })
		old := primary
		t.failover = append(t.failover, timed(func() error { return db.kill(old) }, func() error { return db.commitOn((old+1)%3, (old+2)%3) }))
		t.rejoin = append(t.rejoin, timed(func() error { return db.start(old) }, whole))
		answered := make(chan error, 1) // the answer may come after the first commit
		go func() { answered <- db.switchover(primary, standby) }()
		t.switchover = append(t.switchover, timed(func() error { return db.commitOn(standby) }))
		timed(func() error { return <-answered })
	}
	b.Logf("failover %.2f, rejoin %.2f, switchover %.2f", t.failover, t.rejoin, t.switchover)
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(median(t.failover), "failover-s")
	b.ReportMetric(median(t.rejoin), "rejoin-s")
	b.ReportMetric(median(t.switchover), "switchover-s")
	return t
}

// probe returns when one of the hosts has acknowledged a commit.
func (c *client) probe(hosts ...string) error {
	return nodes.Poll(context.Background(), patience(), func() (err error) {
		for _, host := range hosts {
			failed := c.query(host, "CREATE TABLE IF NOT EXISTS probes (n int); INSERT INTO probes VALUES (1)")
			if failed == nil {
				return nil
			}
			err = errors.Join(err, failed)
		}
		time.Sleep(writePause / 2)
		return err
	})
}

// measured is a cluster as a contender.
type measured struct{ *cluster }

func (m measured) kill(member int) error  { return m.Members[member].Service.PowerOff() }
func (m measured) start(member int) error { return m.Members[member].Service.Start() }

func (m measured) switchover(_, to int) error {
	return m.Run(patience(), "", "clone", "switchover", name, m.Members[to].Name, "--yes", "--wait")
}

// commitOn also waits for the floating address, which is all that a client knows.
func (m measured) commitOn(members ...int) error {
	if len(members) == 1 {
		if err := m.probe(m.Members[members[0]].Address()); err != nil {
			return err
		}
	}
	return m.probe(floating)
}

func (m measured) whole() (primary, standby int, err error) {
	if err = errors.Join(poll(m.checkReports), poll(m.CheckVoters)); err != nil {
		return 0, 0, err
	}
	v, err := m.show()
	if err != nil || len(v.Promoted) != 1 {
		return 0, 0, errors.Join(err, fmt.Errorf("promoted are %v", v.Promoted))
	}
	primary = m.Number(v.Promoted[0]) - 1
	return primary, (primary + 1) % len(m.Members), nil
}

// pauseWithoutStandby turns a standby off until the primary has given it up. It returns the longest
// time between two commits.
func (c *cluster) pauseWithoutStandby() (longest time.Duration) {
	c.tb.Helper()
	c.check(c.awaitWhole())
	_, standbys := c.roles()
	first := c.commit()
	c.check(standbys[0].Service.PowerOff())
	c.await(func() error {
		return c.expect(floating, "SELECT count(*) FROM pg_stat_replication WHERE sync_state = 'quorum'", "1")
	})
	time.Sleep(calm)
	c.commit()
	rows := c.acknowledged.Since(first.Begin)
	for i := range rows[1:] {
		longest = max(longest, rows[i+1].End.Sub(rows[i].End))
	}
	c.check(standbys[0].Service.Start())
	return longest
}
