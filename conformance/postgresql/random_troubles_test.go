//go:build long

package postgresql

import (
	"errors"
	"math/rand/v2"
	"os"
	"slices"
	"syscall"
	"time"

	"clusd/conformance/internal/rig"
	"clusd/internal/testkit/sequence"
)

// This file adds the troubles of a database to the random rounds.

// troubles take turns, so that any 18 seeds in a row have them all.
var troubles = []sequence.Verb{
	sequence.RollBack, sequence.FailArchiver, sequence.ChangePassword, sequence.FreezeData, sequence.OutsideReplica, sequence.BlockReplay,
	sequence.UseUpConnections, sequence.HangArchiver, sequence.ForbidLogin, sequence.HangServer, sequence.Overflow, sequence.BreakSetting,
}

// drawWithTroubles puts a trouble before two in three rounds of draw. In half of those it replaces
// the faults by one that the database must survive while the trouble lasts.
func drawWithTroubles(seed uint64, shape sequence.Shape, lease time.Duration) sequence.Sequence {
	s := draw(seed, shape, lease)
	if seed%3 == 0 {
		return s
	}
	random := rand.New(rand.NewPCG(seed, 5))
	step := func(verb sequence.Verb, targets ...sequence.Target) sequence.Step {
		return sequence.Step{Verb: verb, Targets: targets}
	}
	wait := func(d time.Duration) sequence.Step { return sequence.Step{Verb: sequence.Wait, Time: d} }
	some := sequence.Node(1 + random.IntN(shape.Nodes))
	likely := []sequence.Target{sequence.Primary, some}[random.IntN(2)]
	loss := step(sequence.PowerOff, sequence.Primary)
	blow := []sequence.Step{loss, loss, step(sequence.Switchover, some), step(sequence.KillServer, sequence.Primary)}[random.IntN(4)]
	survived := []sequence.Step{blow, wait(2 * judgedSession), step(sequence.AwaitServed)}

	trouble := step(troubles[(seed-seed/3)%uint64(len(troubles))])
	switch trouble.Verb { //nolint:exhaustive // the others take no node
	case sequence.FreezeData, sequence.HangServer:
		trouble, survived = step(trouble.Verb, likely), survived[1:]
	case sequence.UseUpConnections: // the judge cannot connect, but would notice a restart afterwards
		trouble, survived = step(trouble.Verb, likely), []sequence.Step{wait(28 * time.Second)}
	case sequence.BlockReplay, sequence.Overflow:
		trouble = step(trouble.Verb, some)
	}
	if trouble.Verb == sequence.RollBack || trouble.Verb == sequence.Overflow && shape.Nodes == 2 {
		survived = survived[1:] // the primary may be alone, so its loss would rightly be an outage
	}
	if random.IntN(2) == 0 || s.Steps[0].Verb == sequence.Wipe { // which must be the first fault
		s.Steps = survived
	}
	s.Steps = slices.Insert(s.Steps, 0, trouble)
	return s
}

// trouble carries out the verbs of a database, and passes the others to the rig. Those that need SQL
// fail unless the database is whole.
func (a *arena) trouble(action sequence.Action) error {
	var m *rig.Member
	if len(action.Nodes) > 0 {
		m = a.Members[action.Nodes[0]-1]
	}
	switch action.Verb { //nolint:exhaustive // the rig knows the others
	case sequence.KillServer:
		return killProcess(m, isPostmaster)
	case sequence.KillBackend:
		return killProcess(m, isBackend)
	case sequence.Wipe:
		return errors.Join(m.Service.PowerOff(), a.wipe(m), m.Service.Start())
	case sequence.RollBack:
		return a.rollPrimaryBack()
	case sequence.FreezeData:
		return a.freeze(m)
	case sequence.ThawData:
		return a.thaw(m)
	case sequence.HangServer:
		return stopPostmaster(m)
	case sequence.ResumeServer:
		return continueServer(m)
	case sequence.EndSessions: // by the signal that pg_terminate_backend sends
		return signalAll(m, func(title string) bool { return isBackend(title) || titled(": clusd ")(title) }, syscall.SIGTERM)
	case sequence.ChangePassword:
		return a.query(floating, "ALTER ROLE clusd PASSWORD 'other'")
	case sequence.ForbidLogin:
		return a.query(floating, "ALTER ROLE clusd NOLOGIN")
	case sequence.OutsideReplica:
		return a.keep(a.outsideReplica(nil))
	case sequence.UseUpConnections:
		return a.keep(a.useUpConnections(m.Address(), terminateClusd))
	case sequence.Overflow:
		return errors.Join(a.keep(a.hold(floating, overflow)), a.checkpointOn(m), killProcess(m, isPostmaster))
	case sequence.BlockReplay:
		return errors.Join(a.keep(a.hold(m.Address(), "BEGIN", "TABLE scratch")), a.query(floating, "TRUNCATE scratch"))
	case sequence.Disconnect:
		for _, release := range a.releases {
			release()
		}
		a.releases = nil
		return nil
	case sequence.FailArchiver, sequence.HangArchiver:
		return a.breakArchiver(action.Verb)
	case sequence.RepairArchiver:
		return os.RemoveAll(a.archiverFault())
	case sequence.BreakSetting:
		return a.Ask("clone", "set", name, a.parameters+",shared_preload_libraries=absent")
	case sequence.RepairSetting:
		return a.Ask("clone", "set", name, a.parameters)
	}
	return a.Rig.Do(action)
}

// keep leaves a troublesome client connected until sequence.Disconnect.
func (a *arena) keep(release func(), err error) error {
	a.releases = append(a.releases, release)
	return err
}

// checkpointOn makes a standby begin its next start at a new checkpoint.
func (c *cluster) checkpointOn(standby *rig.Member) error {
	return errors.Join(c.query(floating, "CHECKPOINT"), c.awaitWhole(), c.query(standby.Address(), "CHECKPOINT"))
}

// rollPrimaryBack cuts the power of all nodes while the standbys have all commits. The primary
// returns with an older directory. No other fault may hide the standbys until a server commits.
func (a *arena) rollPrimaryBack() error {
	m := a.Members[a.Find(sequence.Primary)-1]
	const grow = "TRUNCATE scratch; INSERT INTO scratch SELECT repeat('x', 1000) FROM generate_series(1, 40000)"
	if err := errors.Join(a.snapshot(m), a.query(floating, grow), a.awaitWhole()); err != nil {
		return err
	}
	if err := errors.Join(a.powerOffAll(), a.rollBack(m), a.startAll()); err != nil {
		return err
	}
	_, err := a.awaitCommit(time.Now())
	return err
}
