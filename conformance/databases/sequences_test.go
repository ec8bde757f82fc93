//go:build long

package databases

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"clusd/conformance/internal/rig"
	"clusd/conformance/internal/seen"
	"clusd/conformance/nodes"
	"clusd/internal/api/clones"
	"clusd/internal/api/timing"
	"clusd/internal/testkit/sequence"
)

// This file runs sequences of faults against one database. The groups g1 to g3 are its instances on
// NODE1 to NODE3, and the owner is the primary.

// onDisk puts the data of the databases on the node's disk, which loses what was not synced when the
// power fails.
const onDisk = `for config; do :; done
node=$(dirname $config)
test -L $node/own/var/lib || { mkdir -p $node/own/var $node/disk/lib && ln -s $node/disk/lib $node/own/var/lib; }
`

// keepTrying is a restart policy that gives no instance up, because the rounds follow each other
// faster than real faults do.
const keepTrying = "RestartPeriod=5000 RetryPeriodOnFailure=5000 RepeatRetryOnFailure=1"

// fewChecks leaves the machine some time: each check of an agent starts up to a hundred processes.
const fewChecks = "LooksAlivePollInterval=7000"

// recoveryBound is how long a database may take to become whole after the last repair.
const recoveryBound = 3 * time.Minute

// tenant is a database whose acknowledged writes must survive every sequence.
type tenant interface {
	database
	// server is the name of its processes.
	server() string
	// help does what the manual asks of an administrator, if anything, and says what that was. The
	// database has not been whole for the given time.
	help(clone clones.Clone, waited time.Duration) (string, error)
}

// arena is a sequence.Cluster with one database.
type arena struct {
	*rig.Rig
	db      tenant
	s       *subject
	total   *tally
	checked time.Time // the rounds before it have been checked
}

// tally counts what has happened in some rounds.
type tally struct{ rounds, faults, writes, lost, overlaps, helped int }

func (t *tally) String() string {
	return fmt.Sprintf("%d rounds, %d faults, %d writes acknowledged, %d lost, %d overlaps, %d rounds needed help",
		t.rounds, t.faults, t.writes, t.lost, t.overlaps, t.helped)
}

// suiteOf returns the suite of a database, which logs its totals when the test ends.
func suiteOf(t *testing.T, open func(testing.TB, *cluster) tenant) rig.Suite {
	t.Helper()
	total := &tally{}
	t.Cleanup(func() { t.Log(total) })
	return rig.Suite{Draw: draw, Form: func(t *testing.T, shape sequence.Shape) rig.Player {
		t.Helper()
		return newArena(t, shape, open, total).play
	}}
}

// draw leaves out the steps that have no meaning here, and those that the pages do not cover: a
// change of the members, and a full disk under a database. The fast timing is too short for a
// machine that runs three servers and their agents.
func draw(seed uint64) sequence.Sequence {
	s := sequence.Draw(seed, sequence.Shape{Nodes: 3, Timing: timing.Standard}, sequence.RealNodes)
	s.Steps = slices.DeleteFunc(s.Steps, func(step sequence.Step) bool {
		return slices.Contains([]sequence.Verb{
			sequence.KeepApart, sequence.KeepTogether, sequence.DropRule, sequence.Evict, sequence.Join, sequence.FillDisk,
		}, step.Verb)
	})
	return s
}

// newArena sets a database up, starts its clients, and returns when it is whole.
func newArena(t *testing.T, shape sequence.Shape, open func(testing.TB, *cluster) tenant, total *tally) *arena {
	t.Helper()
	if shape.Nodes != 3 {
		t.Fatal("the pages of the databases describe three nodes")
	}
	c, config := prepare(t)
	a := &arena{db: open(t, c), total: total}
	name := a.db.name()
	a.Rig = rig.Start(t, shape, rig.Names{Clone: name, Group: func(n int) string { return clones.InstanceName(name, fmt.Sprint("NODE", n)) }},
		nodes.FaultOptions{Config: config, Furnish: onDisk + furnish})
	c.Cluster, c.port = a.Cluster, fmt.Sprint(":", nodes.EndpointMapperPort)
	a.s = &subject{service: a.db, c: c}
	var clients sync.WaitGroup
	t.Cleanup(func() {
		clients.Wait()
		c.keepLogs(t)
	})
	if err := a.db.setUp(); err != nil {
		t.Fatal(err)
	}
	nodes.Wait(t, a.relax)
	a.s.startClients(t.Context(), &clients)
	if _, err := a.awaitWhole(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err := nodes.Each(c.Nodes, func(n *nodes.Node) error { return nodes.Command("", "sync", "-f", n.Disk.Dir) }); err != nil {
		t.Fatal(err)
	}
	return a
}

// relax sets keepTrying and fewChecks.
func (a *arena) relax() error {
	c := a.s.c
	clone, err := c.show(c.Nodes[0], a.db.name())
	script := fmt.Sprintf("clusctl clone set %s %s %s\n", clone.Name, keepTrying, fewChecks)
	for _, r := range clone.Roles {
		script += fmt.Sprintf("clusctl resource set %s %s\nclusctl group set %s FailoverThreshold=1000000\n", r.Resource, keepTrying, r.Group)
	}
	return errors.Join(err, c.run(c.Nodes[0], script))
}

// Find returns the leader, or the first node of those that have last answered as primaries.
func (a *arena) Find(role sequence.Target) int {
	answers := a.s.primaries.Since(a.checked)
	if role == sequence.Leader || len(answers) == 0 {
		return a.Leader()
	}
	set := a.s.members(answers[len(answers)-1].Value)
	return 1 + slices.IndexFunc(a.Members, func(m *rig.Member) bool { return set&seen.Single(m.Index) != 0 })
}

// Do carries out an action.
func (a *arena) Do(action sequence.Action) error {
	if action.Verb.Undoes() {
		return a.Rig.Do(action)
	}
	a.total.faults++
	if action.Verb == sequence.Fail {
		return a.crashServer(a.Members[action.Group-1].Host)
	}
	if action.Verb == sequence.Move { // an instance cannot move
		action.Verb = sequence.Switchover
	}
	return a.Rig.Do(action)
}

func (a *arena) crashServer(h *nodes.Host) error {
	list, err := h.Processes()
	for _, pid := range list {
		if name, _ := os.ReadFile(fmt.Sprintf("/proc/%d/comm", pid)); strings.TrimSpace(string(name)) == a.db.server() {
			_ = syscall.Kill(pid, syscall.SIGKILL) // it may have exited
		}
	}
	return err
}

// play runs a sequence, waits until the database is whole, and checks what the clients have seen.
func (a *arena) play(t *testing.T, s sequence.Sequence) (log []string, err error) {
	t.Helper()
	a.total.rounds++
	err = sequence.Run(s, a, func(format string, args ...any) { log = append(log, fmt.Sprintf(format, args...)) })
	repaired := time.Now()
	var helped []string
	if err == nil {
		helped, err = a.awaitWhole(t.Context())
	}
	if len(helped) > 0 {
		a.total.helped++
	}
	took, now := time.Since(repaired), time.Now()
	if err == nil {
		err = a.checkWrites()
	}
	_, exited := a.CheckExits(false)
	err = errors.Join(a.checkPrimaries(), err, exited)
	a.checked = now
	t.Logf("%s\nwhole after %s, help: %q\nso far %s", s, took.Round(time.Second), helped, a.total)
	return log, err
}

func (a *arena) checkPrimaries() error {
	found := a.s.overlaps(a.checked)
	a.total.overlaps += len(found)
	return errors.Join(found...)
}

// checkWrites checks that each node has every write that was ever acknowledged.
func (a *arena) checkWrites() error {
	writes := a.s.acknowledged.Since(time.Time{})
	a.total.writes += len(writes) - len(a.s.kept)
	for _, w := range writes[len(a.s.kept):] {
		a.s.kept = append(a.s.kept, w.Value)
	}
	const lag = 10 * time.Second // of a standby
	var lost []seen.Event
	err := nodes.Poll(context.Background(), lag, func() error {
		for _, n := range a.s.c.Nodes {
			have, err := numbersOn(a.db, n)
			if err != nil {
				return err
			}
			if lost = slices.DeleteFunc(slices.Clone(writes), func(w seen.Event) bool { return have[fmt.Sprint(w.Value)] }); len(lost) > 0 {
				return fmt.Errorf("%s lacks %d acknowledged writes, from %s to %s", n, len(lost),
					lost[0].End.Format(rig.ClockFormat), lost[len(lost)-1].End.Format(rig.ClockFormat))
			}
		}
		return nil
	})
	a.total.lost += len(lost)
	return err
}

// awaitWhole waits until the database is whole twice, more than a lease apart, because it may seem
// whole before the last fault is noticed. It returns the help that the database has needed.
func (a *arena) awaitWhole(ctx context.Context) (helped []string, err error) {
	c, since := a.s.c, time.Now()
	var failed error // of the help
	err = nodes.Poll(ctx, recoveryBound, func() error {
		clone, lacks := a.checkWhole()
		if lacks == nil {
			nodes.Sleep(ctx, a.Lease()+time.Second)
			if clone, lacks = a.checkWhole(); lacks == nil {
				return nil
			}
		}
		if clone.Name != "" {
			var what string
			if what, failed = a.db.help(clone, time.Since(since)); what != "" {
				helped, since = append(helped, what), time.Now()
			}
		}
		nodes.Sleep(ctx, time.Second) // each check starts several processes
		return errors.Join(lacks, failed)
	})
	if err != nil {
		state, _ := c.shell(c.Nodes[0], fmt.Sprintf("clusctl clone show -o wide %s; clusctl status", a.db.name()))
		err = fmt.Errorf("the database is not whole: %w\n%s", err, state)
	}
	return helped, err
}

// checkWhole returns an error unless all nodes serve, all servers replicate, a write succeeds, and
// `clusctl status` agrees.
func (a *arena) checkWhole() (clone clones.Clone, err error) {
	began := time.Now()
	if err = a.CheckVoters(); err == nil {
		clone, err = a.s.c.show(a.s.c.Nodes[0], a.db.name())
	}
	if err == nil {
		err = a.s.replicates(clone)
	}
	if err == nil {
		err = a.CheckStatus()
	}
	if err == nil && len(a.s.acknowledged.Since(began)) == 0 {
		err = errors.New("no write is acknowledged")
	}
	return clone, err
}
