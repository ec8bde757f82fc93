package update

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"clusd/internal/api/health"
	"clusd/internal/api/rollout"
	"clusd/internal/frontend/exit"
)

// disconnectTimeout is how soon a node must go down to explain a command's lost connection.
const disconnectTimeout = 2 * time.Minute

// updateNode takes a node through the steps that it has left.
func (u *Update) updateNode(ctx context.Context, node string) error {
	if err := u.save(ctx); err != nil {
		return err
	}
	if err := u.watchGuests(ctx); err != nil {
		return err
	}
	p := &u.record.Current
	if p.Step == rollout.StepCheck || p.Step == rollout.StepDrain || p.Step == rollout.StepCommand {
		if err := u.drain(ctx, node); err != nil {
			return err
		}
		if err := u.runCommand(ctx, node); err != nil {
			return err
		}
	}
	if p.Step == rollout.StepReturn {
		if err := u.awaitReturn(ctx, node); err != nil {
			return err
		}
	}
	if p.Step == rollout.StepResume {
		if err := u.resume(ctx, node); err != nil {
			return err
		}
		if err := u.enter(ctx, rollout.StepVerify); err != nil {
			return err
		}
	}
	u.Progress(node + ": waiting until the cluster is well")
	return u.awaitWell(ctx, node, func(*Status, Node) error { return nil })
}

// awaitWell waits until the cluster is well and check passes, and both have lasted. It fails at once
// if another node is down, if a migration of the node has failed, or if check returns a fatalError.
func (u *Update) awaitWell(ctx context.Context, node string, check func(*Status, Node) error) error {
	judge := func() error {
		n, err := u.Cluster.Node(ctx, node)
		if err != nil {
			return err
		}
		s, err := u.Cluster.Status(ctx)
		if err != nil {
			return err
		}
		if err = s.checkOthersUp(node); err != nil {
			return fatalError{exit.With(exit.Unhealthy, err)}
		}
		if err = u.checkGuests(s, node, n); err != nil {
			return err
		}
		if len(u.record.Left) == 1 && u.record.Current.Step == rollout.StepVerify {
			u.excuseRevealed(s)
		}
		return errors.Join(s.checkWell(), check(s, n))
	}
	var since time.Time
	return u.await(ctx, "check the cluster", u.Timeout, func() error {
		if err := judge(); err != nil {
			since = time.Time{}
			return err
		}
		if since.IsZero() {
			since = time.Now()
		}
		if time.Since(since) < health.ConfirmTime {
			return errors.New("the cluster has only just become well")
		}
		return nil
	})
}

// excuseRevealed removes the problems that the upgrade of the last node brings to light, and prints
// them as warnings. No drain follows that they could endanger.
func (u *Update) excuseRevealed(s *Status) {
	var others []health.Problem
	for _, p := range s.Problems {
		if p.Severity == health.Warning && slices.Contains(health.Revealed, p.Kind) {
			u.warn(p.String())
		} else {
			others = append(others, p)
		}
	}
	s.Problems = others
}

// warn prints a warning, unless it has been printed before.
func (u *Update) warn(line string) {
	if !slices.Contains(u.warned, line) {
		u.warned = append(u.warned, line)
		u.Progress("warning: " + line)
	}
}

// drain empties a node. It checks before and afterwards that the cluster can spare the node.
func (u *Update) drain(ctx context.Context, node string) error {
	p := &u.record.Current
	u.Progress(node + ": checking that the cluster can spare it")
	err := u.awaitWell(ctx, node, func(s *Status, n Node) error {
		if p.Step == rollout.StepCheck {
			p.WasPaused = n.State == statePaused
		}
		return u.checkDrainable(ctx, s, node)
	})
	if err != nil {
		return err
	}
	if p.Step == rollout.StepCheck {
		if err = u.enter(ctx, rollout.StepDrain); err != nil {
			return err
		}
	}
	u.Progress(node + ": draining")
	if err = u.await(ctx, "drain", u.Timeout, func() error { return u.Cluster.Drain(ctx, node) }); err != nil {
		return err
	}
	return u.awaitWell(ctx, node, func(s *Status, n Node) error {
		p.CameUp, p.WentDown = n.CameUp, false
		return s.checkDrained(node, n)
	})
}

// runCommand runs the command. It accepts a lost connection if the node goes down.
func (u *Update) runCommand(ctx context.Context, node string) error {
	if err := u.enter(ctx, rollout.StepCommand); err != nil {
		return err
	}
	u.Progress(node + ": running the command")
	err := u.watchCommand(ctx, node)
	if errors.Is(err, errDisconnected) {
		u.Progress(fmt.Sprintf("%s: the command ended with %v, as ssh does in a reboot", node, err))
		if err = u.awaitDown(ctx, node, min(disconnectTimeout, u.Timeout)); err != nil {
			err = fmt.Errorf("%w; %w", errDisconnected, err)
		}
	}
	if err != nil {
		return exit.Errorf(exit.Failure, "the command failed: %w", err)
	}
	return u.enter(ctx, rollout.StepReturn)
}

// watchCommand observes the node while the command runs, because the command may outlast a reboot.
func (u *Update) watchCommand(ctx context.Context, node string) error {
	result := make(chan error)
	go func() { result <- u.Command(ctx, node) }()
	for {
		select {
		case err := <-result:
			return err
		case <-time.After(pollInterval):
			_ = u.observe(ctx, node) // an error that lasts fails the next step
		}
	}
}

// observe reads the state of the node, and notes whether it has gone down since the command started.
// Polling can miss that, so two lasting traces count too. An orderly stop resets the drain status
// in every release. A leader of this release also records each arrival in the history.
func (u *Update) observe(ctx context.Context, node string) error {
	n, err := u.Cluster.Node(ctx, node)
	if err != nil {
		return err
	}
	p := &u.record.Current
	stopped := n.State == statePaused && n.Drain == drainNone
	arrived := !n.CameUp.IsZero() && !n.CameUp.Equal(p.CameUp)
	p.WentDown = p.WentDown || n.State == stateDown || stopped || arrived
	return nil
}

var errNotRestarted = errors.New("the node has not gone down")

func (u *Update) awaitDown(ctx context.Context, node string, limit time.Duration) error {
	return u.await(ctx, "wait for the restart", limit, func() error {
		if err := u.observe(ctx, node); err != nil || u.record.Current.WentDown {
			return err
		}
		return errNotRestarted
	})
}

// awaitRestart waits until the node has gone down, and records that. If it stays up, the command
// counts as failed, so that a continued update runs a corrected one.
func (u *Update) awaitRestart(ctx context.Context, node string) error {
	u.Progress(node + ": waiting for its restart")
	err := u.awaitDown(ctx, node, u.Timeout)
	if errors.Is(err, errNotRestarted) {
		u.record.Current.Step = rollout.StepCommand
		return fmt.Errorf("%w: pass --no-restart if the command restarts neither the machine nor clusd", err)
	}
	if err != nil {
		return err
	}
	return u.save(ctx)
}

// awaitReturn waits until the node is back, and Settle has passed. A restart alone is not enough:
// the command may have restarted clusd first, and then requested a reboot that is still to come.
func (u *Update) awaitReturn(ctx context.Context, node string) error {
	settled := time.Now().Add(u.Settle)
	if !u.NoRestart {
		if err := u.awaitRestart(ctx, node); err != nil {
			return err
		}
	}
	err := u.await(ctx, "wait for the node's return", u.Settle+u.Timeout, func() error {
		n, err := u.Cluster.Node(ctx, node)
		switch {
		case err != nil:
			return err
		case n.State != statePaused && n.State != stateUp:
			return fmt.Errorf("%s is %s", node, n.State)
		case time.Now().Before(settled):
			return fmt.Errorf("%s is up, but a reboot may follow within %v of the command (--settle)", node, u.Settle)
		}
		return nil
	})
	if err != nil {
		return err
	}
	return u.enter(ctx, rollout.StepResume)
}

// resume resumes the node, unless an administrator had paused it.
func (u *Update) resume(ctx context.Context, node string) error {
	if u.record.Current.WasPaused {
		u.Progress(node + ": stays paused, as it was before")
		return nil
	}
	u.Progress(node + ": resuming")
	return u.await(ctx, "resume", u.Timeout, func() error { return u.Cluster.Resume(ctx, node) })
}
