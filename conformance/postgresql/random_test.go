//go:build long

package postgresql

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"clusd/conformance/internal/judge"
	"clusd/conformance/internal/rig"
	"clusd/internal/testkit/need"
	"clusd/internal/testkit/sequence"
)

// TestRandom runs the rounds that SEED, ROUNDS and NODES select, or those of SOAK or SEQUENCE.
func TestRandom(t *testing.T) { playRounds(t, options{}, 18, 0) }

// TestUnderLoad runs the rounds on three nodes while pgbench works on MEGABYTES of data.
func TestUnderLoad(t *testing.T) { playRounds(t, options{nodes: 3}, 50, number(t, "MEGABYTES", 500)) }

// TestNewest runs a few rounds with the PostgreSQL of `make newest-postgresql`.
func TestNewest(t *testing.T) { playRounds(t, options{programs: newestPrograms(t)}, 5, 0) }

func newestPrograms(t *testing.T) string {
	t.Helper()
	dir, err := filepath.Abs("../../.cache/postgresql/bin")
	if err != nil {
		t.Fatal(err)
	}
	if chosen := os.Getenv("PROGRAMS"); chosen != "" {
		dir = chosen
	}
	if _, err = os.Stat(dir); err != nil {
		t.Fatalf("needs the programs that `make newest-postgresql` installs: %v", err)
	}
	return dir
}

// number returns a variable of the environment.
func number(tb testing.TB, variable string, otherwise int) int {
	tb.Helper()
	text := os.Getenv(variable)
	if text == "" {
		return otherwise
	}
	n, err := strconv.Atoi(text)
	if err != nil || n < 1 {
		tb.Fatalf("%s=%s is not a positive number", variable, text)
	}
	return n
}

// tally counts what has happened in some rounds.
type tally struct{ rounds, rows, lost, helped, overlaps, kept int }

func (t *tally) String() string {
	return fmt.Sprintf("%d rounds, %d rows acknowledged, %d rows lost, %d rounds needed help, %d had two primaries, %d directories kept",
		t.rounds, t.rows, t.lost, t.helped, t.overlaps, t.kept)
}

// playRounds runs pgbench too, unless megabytes is 0.
func playRounds(t *testing.T, o options, rounds, megabytes int) {
	t.Helper()
	total := &tally{}
	t.Cleanup(func() { t.Log(total) })
	o.lease = time.Duration(number(t, "LEASE_MS", int(defaultLease.Milliseconds()))) * time.Millisecond
	o.onDisk, o.quarantine, o.furnish = true, true, troubledArchiver
	size := number(t, "NODES", o.nodes)
	suite := rig.Suite{
		Draw: func(seed uint64) sequence.Sequence {
			shaped := o
			if o.networks != 0 {
				const seedsPerCluster = 3
				n := int(seed / seedsPerCluster % 4)
				shaped.nodes, shaped.networks = cmp.Or(size, 2+n/2), 1+n%o.networks
				return drawWithNetworks(seed, shaped.shape())
			}
			if shaped.nodes = size; size == 0 {
				shaped.nodes = []int{2, 3, 2, 3, 5}[seed%5]
			}
			return drawWithTroubles(seed, shaped.shape(), o.lease)
		},
		Form: func(t *testing.T, shape sequence.Shape) rig.Player {
			t.Helper()
			shaped := o
			if shaped.nodes, shaped.networks = shape.Nodes, shape.Networks; shaped.shape() != shape {
				t.Fatalf("the sequence must begin with %s", shaped.shape())
			}
			return newArena(t, shaped, megabytes, total).play
		},
	}
	if os.Getenv("SOAK")+os.Getenv("SEQUENCE") != "" {
		suite.PlayRandom(t)
		return
	}
	first := number(t, "SEED", int(time.Now().Unix()))
	var trials []rig.Trial
	for i := range number(t, "ROUNDS", rounds) {
		trials = append(trials, suite.Seed(uint64(first+i)))
	}
	suite.Play(t, trials)
}

// draw returns two or three faults. Half of those that last are undone before the next one, which
// then hits the healing.
func draw(seed uint64, shape sequence.Shape, lease time.Duration) sequence.Sequence {
	random := rand.New(rand.NewPCG(seed, 3))
	s := sequence.Sequence{Shape: shape}
	wait := func(spans ...[2]float64) { // in leases
		span := spans[random.IntN(len(spans))]
		d := time.Duration((span[0] + random.Float64()*(span[1]-span[0])) * float64(lease))
		s.Steps = append(s.Steps, sequence.Step{Verb: sequence.Wait, Time: d.Truncate(time.Millisecond) + time.Millisecond})
	}
	atOnce, soon, takeover, later := [2]float64{0, 0.1}, [2]float64{0.1, 0.8}, [2]float64{0.9, 1.5}, [2]float64{1.5, 2}
	count := 2 + random.IntN(2)
	for i := range count {
		fault, undo := drawFault(random, shape, i == 0)
		s.Steps = append(s.Steps, fault)
		if undo == "" || fault.Verb.ByAdministrator() {
			wait(atOnce, atOnce, soon)
		} else {
			wait(atOnce, soon, takeover, takeover, later)
		}
		if undo != "" && i < count-1 && random.IntN(2) == 0 {
			step := sequence.Step{Verb: undo}
			if undo != sequence.Heal {
				step.Targets = []sequence.Target{sequence.Same}
			}
			s.Steps = append(s.Steps, step)
			wait(atOnce, soon, soon, takeover)
		}
	}
	return s
}

// drawFault returns a fault, and the verb that undoes it. Only the first fault of a round may be a
// wipe: later, the victim could be about to become the only node with the data.
func drawFault(random *rand.Rand, shape sequence.Shape, first bool) (sequence.Step, sequence.Verb) {
	order := random.Perm(shape.Nodes)
	some, other := sequence.Node(order[0]+1), sequence.Node(order[1]+1)
	likely := []sequence.Target{sequence.Primary, some}[random.IntN(2)]
	type choice struct {
		verb, undo sequence.Verb
		targets    []sequence.Target
	}
	var deck []choice
	add := func(weight int, verb, undo sequence.Verb, targets ...sequence.Target) {
		deck = append(deck, slices.Repeat([]choice{{verb, undo, targets}}, weight)...)
	}
	add(4, sequence.Switchover, "", some)
	add(2, sequence.Drain, sequence.Undrain, likely)
	add(3, sequence.KillServer, "", likely)
	add(2, sequence.KillBackend, "", likely)
	add(2, sequence.EndSessions, "", likely)
	add(2, sequence.Kill, sequence.Start, likely)
	add(2, sequence.Stop, sequence.Start, likely)
	add(4, sequence.PowerOff, sequence.Start, likely)
	add(2, sequence.PowerOff, sequence.Start, likely, other)
	add(2, sequence.PowerOff, sequence.Start, sequence.All)
	add(3, sequence.Cut, sequence.Heal, likely)
	add(2, sequence.Cut, sequence.Heal, sequence.Primary, some)
	add(2, sequence.CutLink, sequence.Heal, likely, other)
	add(1, sequence.Evict, sequence.Join, likely)
	if first {
		add(5, sequence.Wipe, "", some)
	}
	c := deck[random.IntN(len(deck))]
	return sequence.Step{Verb: c.verb, Targets: c.targets}, c.undo
}

// arena is a sequence.Cluster that lasts for many rounds.
type arena struct {
	*cluster
	total   *tally
	counted int       // the rows that total has
	checked time.Time // the answers before it have been checked

	parameters   string   // the property
	releases     []func() // of the troublesome clients
	load         *load    // nil without pgbench
	backups      string   // the repository, if there is one
	archivedFrom int64    // a position in the WAL
}

func newArena(t *testing.T, o options, megabytes int, total *tally) *arena {
	t.Helper()
	need.Files(t, "/usr/bin/pgbackrest")
	settings := []string{"max_standby_streaming_delay=-1"}
	if megabytes > 0 {
		settings = append(settings, "shared_buffers=128MB", "autovacuum=on", "max_wal_size=256MB", "wal_keep_size=256MB")
	}
	a := &arena{cluster: form(t, o), total: total, parameters: parameters(settings...)}
	a.create(a.parameters, admitReplicas)
	a.check(a.query(floating, "CREATE TABLE scratch (filler text)"))
	if megabytes > 0 {
		a.check(a.populate(t.Context(), floating, megabytes))
		a.load = a.startLoad(t.Context(), floating, "--rate=100")
	}
	a.serve()
	if a.options.programs == "" { // Debian's pgBackRest may not know other versions
		a.beginBackups()
		t.Cleanup(func() {
			if a.running.Wait(); !t.Failed() {
				a.checkRestore()
			}
		})
	}
	return a
}

// checkData checks the tables of pgbench and the archive. Then it deletes the directories that clusd
// leaves to an administrator, which would fill the disks.
func (a *arena) checkData() (err error) {
	if a.load != nil {
		err = errors.Join(a.load.awaitProgress(), a.load.check(floating))
		for _, m := range a.Members {
			err = errors.Join(err, poll(func() error { return a.load.check(m.Address()) }))
		}
	}
	if a.backups != "" {
		err = errors.Join(err, a.checkArchive())
	}
	for _, m := range a.Members {
		kept, _ := filepath.Glob(a.data(m) + "~kept-*") // the pattern is valid
		for _, dir := range kept {
			a.total.kept++
			err = errors.Join(err, os.RemoveAll(dir))
		}
	}
	return err
}

// Find returns the leader, or the node whose server has last been writable.
func (a *arena) Find(target sequence.Target) int {
	answers := a.primaries.Since(a.checked.Add(-time.Minute))
	if target == sequence.Leader || len(answers) == 0 {
		return a.Leader()
	}
	return answers[len(answers)-1].Value + 1
}

// Do carries out an action. One that needs a standby but names the primary takes the next node.
func (a *arena) Do(action sequence.Action) error {
	if slices.Contains([]sequence.Verb{sequence.Switchover, sequence.Wipe, sequence.Overflow, sequence.BlockReplay}, action.Verb) {
		if primary := a.Find(sequence.Primary); action.Nodes[0] == primary {
			action.Nodes[0] = primary%len(a.Members) + 1 // also for the log
		}
	}
	return a.trouble(action)
}

// wipe removes all data of PostgreSQL from a node that is off.
func (c *cluster) wipe(m *rig.Member) error {
	return errors.Join(os.RemoveAll(c.own(m, "/var/lib/postgresql")), c.sync(m))
}

func isPostmaster(title string) bool { return filepath.Base(title) == "postgres" }

// isBackend recognizes the process of one of the test's clients by its title.
func isBackend(title string) bool {
	return strings.HasPrefix(title, "postgres: ") && strings.Contains(title, " postgres postgres 10.79.")
}

// processes lists those of a node whose first argument is accepted.
func processes(m *rig.Member, is func(title string) bool) ([]int, error) {
	list, err := m.Host.Processes()
	slices.Sort(list)
	return slices.DeleteFunc(list, func(pid int) bool {
		line, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid)) // it may have exited
		title, _, _ := strings.Cut(string(line), "\x00")
		return !is(title)
	}), err
}

// killProcess kills one such process, if the node has any.
func killProcess(m *rig.Member, is func(title string) bool) error {
	list, err := processes(m, is)
	if len(list) > 0 {
		_ = syscall.Kill(list[0], syscall.SIGKILL) // it may have exited
	}
	return err
}

// judgedSession is how long the judge uses a session. So it notices a server that admits no new one.
const judgedSession = time.Second

// commitRows is the judge's client. Only an acknowledged commit counts as an answer.
func (a *arena) commitRows(ctx context.Context, answered func(judge.Answer)) {
	renewed := time.Now()
	a.repeat(ctx, floating, watchPause, time.Second, func(ctx context.Context, conn *pgx.Conn) error {
		const insert = "INSERT INTO numbers VALUES (%d) RETURNING pg_postmaster_start_time()::text"
		var started string
		row, begin := int(a.last.Add(1)), time.Now()
		err := conn.QueryRow(ctx, fmt.Sprintf(insert, row)).Scan(&started)
		if err == nil {
			a.acknowledged.Add(row, begin)
			answered(judge.Answer{Process: started})
		}
		if time.Since(renewed) > judgedSession {
			renewed, err = time.Now(), errors.New("the session is old")
		}
		return err
	})
}

// play runs a sequence, waits until the database is whole, and checks what the clients have seen.
func (a *arena) play(t *testing.T, s sequence.Sequence) (log []string, err error) {
	t.Helper()
	a.total.rounds++
	ctx := t.Context()
	j, err := judge.Start(ctx, a.Shape, a, []judge.Service{{Group: role, Clone: name, Suspendable: true, Client: a.commitRows}})
	if err != nil {
		return nil, err
	}
	a.CountCrashes(s)
	err = sequence.Run(s, j.Observe(a), func(format string, args ...any) { log = append(log, fmt.Sprintf(format, args...)) })
	repaired := time.Now()
	if err == nil {
		err = j.AwaitServed(ctx, judge.LastingOutage, func() error { return a.StartCrashed(ctx) })
	}
	if err == nil {
		err = a.awaitWhole()
	}
	verdict := j.End()
	took, rows := time.Since(repaired), a.acknowledged.Since(time.Time{})
	a.total.rows, a.counted = a.total.rows+len(rows)-a.counted, len(rows)
	if err == nil {
		lost, failed := a.checkRows()
		a.total.lost, err = a.total.lost+len(lost), errors.Join(failed, a.checkData())
	} else {
		a.total.helped++
		lost, failed := a.missing(floating, rows)
		a.total.lost += len(lost)
		err = errors.Join(fmt.Errorf("the round needed help: %w", err), lossOf("the primary", lost), failed)
	}
	now := time.Now()
	twice := a.checkPrimaries(a.checked)
	if a.checked = now; twice != nil {
		a.total.overlaps++
	}
	_, exited := a.CheckExits(slices.ContainsFunc(s.Steps, func(step sequence.Step) bool { return step.Verb == sequence.Evict }))
	t.Logf("%s\nwaited %.1f s; %s; so far %s", s, took.Seconds(), j, a.total)
	return log, errors.Join(twice, verdict, err, exited)
}
