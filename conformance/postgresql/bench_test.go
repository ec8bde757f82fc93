//go:build long

package postgresql

import (
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"clusd/conformance/internal/rig"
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
	member(number int) *rig.Member
	// hosts returns what a client must know to find the primary.
	hosts() string

	// These are the methods of client.
	query(host, sql string, results ...any) error
	probe(limit time.Duration, hosts ...string) error
	pgbench(ctx context.Context, hosts string, args ...string) (string, error)
	populate(ctx context.Context, hosts string, megabytes int) error
	startLoad(ctx context.Context, hosts string, more ...string) *load
}

// times are the results of the rounds, in seconds.
type times struct{ failover, rejoin []float64 }

// switchovers are the results of the rounds, in seconds: the longest pause of commits, and the time
// from the request to the end of that pause.
type switchovers struct{ pause, total []float64 }

// benchSettings are those of both databases. All but the first and the last are PostgreSQL's defaults.
var benchSettings = []string{
	"shared_buffers=384MB", "max_connections=100", "autovacuum=on", "min_wal_size=80MB", "max_wal_size=1GB", "wal_keep_size=256MB",
}

const (
	benchSize = 150 // megabytes
	// dirtyTable fills 250 MB of buffers with one row each, so it needs little WAL.
	dirtyTable = `DROP TABLE IF EXISTS wide; CREATE TABLE wide (t text) WITH (fillfactor = 10);
		INSERT INTO wide SELECT repeat('x', 500) FROM generate_series(1, 32000)`
	// benchRate is the load during the faults, so that both have equally much to recover.
	benchRate = "--rate=500"
	// hungLimit ends the wait for the replacement of a hung primary.
	hungLimit = 45 * time.Second
)

// BenchmarkBesidePatroni measures both databases under pgbench. Each has its default timing, and a
// disk for each member. No connection uses TLS. Each of ROUNDS rounds takes about four minutes.
// CASES=switchover measures only the switchovers, in about one minute a round. CASES=pgbench measures
// only the rate of transactions.
func BenchmarkBesidePatroni(b *testing.B) {
	rounds := number(b, "ROUNDS", 3)
	c := form(b, options{timing: timing.Standard, onDisk: true})
	c.create(parameters(benchSettings...))
	both := [2]contender{measured{c}, startPatroni(b)}
	if own, other := prepare(b, both[0]), prepare(b, both[1]); own != other {
		b.Fatalf("the conditions differ:\nclusd:   %s\nPatroni: %s", own, other)
	}
	compare := func(what string, own, other []float64, target string) {
		b.Logf("%s: clusd %.2f %.2f, Patroni %.2f %.2f, ratio %.2f, target %s", what, median(own), own, median(other), other, median(own)/median(other), target)
	}
	b.ReportMetric(0, "ns/op")
	if os.Getenv("CASES") != "switchover" {
		var rates [2][]float64
		for _, i := range slices.Repeat([]int{0, 1, 1, 0}, rounds) { // so that a drift of the machine favors neither
			out, err := both[i].pgbench(b.Context(), both[i].hosts(), "--no-vacuum", "--client=8", "--time=5")
			c.check(err)
			rates[i] = append(rates[i], figure(out, "tps = "))
		}
		compare("transactions per second", rates[0], rates[1], "at least 1")
		b.ReportMetric(median(rates[0]), "tps")
	}
	if os.Getenv("CASES") == "pgbench" {
		return
	}
	for _, scene := range []struct{ name, sql string }{{"switchover", "SELECT"}, {"switchover with 250 MB of dirty buffers", dirtyTable}} {
		own, other := switchOver(b, both[0], rounds, scene.sql), switchOver(b, both[1], rounds, scene.sql)
		compare(scene.name+", longest pause of commits in seconds", own.pause, other.pause, "at most 0.5")
		compare(scene.name+", seconds from the request to the end of that pause", own.total, other.total, "none")
	}
	if os.Getenv("CASES") == "switchover" {
		return
	}
	ours, theirs := measure(b, both[0], rounds), measure(b, both[1], rounds)
	compare("primary's node killed, seconds to the next commit", ours.failover, theirs.failover, "at most 0.2")
	compare("old primary started, seconds to three members", ours.rejoin, theirs.rejoin, "at most 0.5")

	var hung [2][]float64
	for range rounds {
		var took [2]float64
		var errs [2]error
		var wg sync.WaitGroup
		for i, db := range both { // both mostly wait
			wg.Go(func() { took[i], errs[i] = replaceHung(b.Context(), db) })
		}
		wg.Wait()
		c.check(errs[:]...)
		hung[0], hung[1] = append(hung[0], took[0]), append(hung[1], took[1])
	}
	compare(fmt.Sprintf("postmaster stopped, seconds to a commit in a new session (+Inf is over %s)", hungLimit), hung[0], hung[1], "at most 30 s")
	c.serve()
	var pauses []float64
	for range rounds {
		pauses = append(pauses, c.pauseWithoutStandby().Seconds())
	}
	b.Logf("one of two standbys lost, longest pause of commits in seconds: clusd %.2f %.2f, target under 1 s", median(pauses), pauses)
	c.verify()
	b.ReportMetric(median(ours.failover), "failover-s")
}

// prepare fills a database, and returns the conditions on which its speed depends.
func prepare(b *testing.B, db contender) (conditions string) {
	b.Helper()
	const sql = `SELECT string_agg(name || '=' || setting, ' ' ORDER BY name) || ' streams with TLS: ' ||
		(SELECT count(*) FROM pg_stat_replication JOIN pg_stat_ssl USING (pid) WHERE ssl) FROM pg_settings
		WHERE name ~ '^(server_version|shared_buffers|max_connections|autovacuum|m.._wal_size|wal_(level|log_hints|keep_size|compression))$'
		OR name IN ('fsync', 'synchronous_commit', 'full_page_writes', 'data_checksums')`
	primary, _, err := db.whole()
	if err == nil {
		host := db.member(primary).Address()
		err = errors.Join(db.populate(b.Context(), host, benchSize), db.query(host, "CHECKPOINT"), db.query(host, sql, &conditions))
	}
	if err != nil {
		b.Fatal(err)
	}
	return conditions
}

// replaceHung stops the primary's postmaster, and returns the seconds until a new session commits.
// The result is infinite if none commits within hungLimit.
func replaceHung(ctx context.Context, db contender) (float64, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	db.startLoad(ctx, db.hosts(), benchRate)
	primary, _, err := db.whole()
	if err != nil {
		return 0, err
	}
	time.Sleep(calm)
	began := time.Now()
	if err = stopPostmaster(db.member(primary)); err != nil {
		return 0, err
	}
	result := math.Inf(1)
	if db.probe(hungLimit, strings.Split(db.hosts(), ",")...) == nil {
		result = time.Since(began).Seconds()
	}
	return result, continueServer(db.member(primary))
}

func median(list []float64) float64 {
	sorted := slices.Sorted(slices.Values(list))
	return (sorted[len(sorted)/2] + sorted[(len(sorted)-1)/2]) / 2
}

func measure(b *testing.B, db contender, rounds int) (t times) {
	b.Helper()
	ctx, cancel := context.WithCancel(b.Context())
	defer cancel()
	l := db.startLoad(ctx, db.hosts(), benchRate)
	var primary int
	whole := func() (err error) {
		primary, _, err = db.whole()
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
		timed(whole, l.awaitProgress, l.awaitProgress) // the first may be that of the last round
		old := primary
		t.failover = append(t.failover, timed(func() error { return db.kill(old) }, func() error { return db.commitOn((old+1)%3, (old+2)%3) }))
		t.rejoin = append(t.rejoin, timed(func() error { return db.start(old) }, whole))
	}
	timed(func() error { return l.check(db.member(primary).Address()) })
	return t
}

// switchOver measures switchovers under load. The primary runs a statement before each.
func switchOver(b *testing.B, db contender, rounds int, sql string) (s switchovers) {
	b.Helper()
	ctx, cancel := context.WithCancel(b.Context())
	defer cancel()
	l := db.startLoad(ctx, db.hosts(), benchRate)
	for range rounds {
		primary, standby, err := db.whole()
		if err == nil {
			err = errors.Join(l.awaitProgress(), l.awaitProgress(), db.query(db.member(primary).Address(), sql))
		}
		if err == nil {
			err = s.measure(db, primary, standby)
		}
		if err != nil {
			b.Fatal(err)
		}
	}
	primary, _, err := db.whole()
	if err == nil {
		err = l.check(db.member(primary).Address())
	}
	if err != nil {
		b.Fatal(err)
	}
	return s
}

// measure adds one switchover, during which a client commits again and again.
func (s *switchovers) measure(db contender, from, to int) error {
	answered := make(chan error, 1)
	began := time.Now()
	go func() { answered <- db.switchover(from, to) }()
	var pause, total time.Duration
	for last, done := began, false; !done; time.Sleep(writePause / 2) {
		done = len(answered) > 0
		if err := db.commitOn(from, to); err != nil {
			return err
		}
		if gap := time.Since(last); gap > pause {
			pause, total = gap, time.Since(began)
		}
		last = time.Now()
	}
	s.pause, s.total = append(s.pause, pause.Seconds()), append(s.total, total.Seconds())
	return <-answered
}

// probe returns when one of the hosts has acknowledged a commit.
func (c *client) probe(limit time.Duration, hosts ...string) error {
	return nodes.Poll(context.Background(), limit, func() (err error) {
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

func (m measured) hosts() string                 { return floating }
func (m measured) member(number int) *rig.Member { return m.Members[number] }

func (m measured) kill(member int) error  { return m.Members[member].Service.PowerOff() }
func (m measured) start(member int) error { return m.Members[member].Service.Start() }

func (m measured) switchover(_, to int) error {
	return m.Run(patience(), "", "clone", "switchover", name, m.Members[to].Name, "--yes", "--wait")
}

// commitOn uses the floating address, which is all that a client knows.
func (m measured) commitOn(...int) error { return m.probe(patience(), floating) }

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
