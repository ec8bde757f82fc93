package agent

import (
	"context"
	"errors"
	"time"

	"clusd/internal/workload/drbd/rule"
)

const (
	// actionTime limits an action. The longest one writes the bitmap of a large disk.
	actionTime = 5 * time.Minute
	// maxFailedPromotions is how often a promotion is tried before the role is left to the other copy.
	maxFailedPromotions = 3
)

// take carries out a step.
func (s *supervisor) take(ctx context.Context, step rule.Step) error {
	if step.Record != nil && !s.retriesConnect(step) {
		if err := s.swap(ctx, step.Record); err != nil || step.Action == rule.Wait {
			return err
		}
		if step.Action == rule.Connect {
			s.link.permit = contentOf(*step.Record)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, actionTime)
	defer cancel()
	if step.Action == rule.Attach || step.Action == rule.Empty {
		s.disk.refused = s.attach(ctx, step.Action == rule.Empty)
		return s.disk.refused
	}
	s.trouble = s.run.hold(ctx, func(h *held) error {
		if h.status != s.facts.Status || s.run.phase() != s.phase {
			return nil // the next step decides again
		}
		return s.act(ctx, h, step.Action)
	})
	return s.trouble
}

// act changes a device that exists.
func (s *supervisor) act(ctx context.Context, h *held, action rule.Action) (err error) {
	switch action {
	case rule.Detach:
		s.link.dialing = false
		return h.remove(ctx)
	case rule.Connect:
		return s.connect(ctx, h)
	case rule.Lock:
		err = h.ForbidReconnection(ctx, h.Endpoints)
		s.facts.Locked = err == nil
	case rule.Disconnect:
		s.link.dialing = false
		return h.disconnect(ctx)
	case rule.Promote:
		return h.Promote(ctx)
	case rule.PromoteAlone:
		return h.PromoteAlone(ctx)
	case rule.Thaw:
		return h.Thaw(ctx)
	case rule.Abandon:
		if err = errors.Join(h.abandon(ctx), h.refresh()); err == nil {
			err = h.demote(ctx)
		}
		if err != nil {
			return h.nameUsers(err)
		}
	case rule.Grow:
		s.grow(ctx, h)
	case rule.Compare:
		return s.startComparison(ctx, h)
	case rule.Wait, rule.Attach, rule.Empty:
	}
	return err
}

// format creates the file system of a new disk. The role is granted only after the record says so.
func (s *supervisor) format(ctx context.Context) error {
	if s.formatted {
		return s.swap(ctx, rule.Formatted(s.record, s.facts))
	}
	ctx, cancel := context.WithTimeout(ctx, formatTime)
	defer cancel()
	s.trouble = s.run.format(ctx, s.claim.Layout.Minor, s.config.fileSystem)
	s.formatted = s.trouble == nil
	return s.trouble
}

// conclude publishes the state of a copy that has nothing more to do, or whose step has failed, and
// answers a waiting role. A refusal follows the withdrawal of the score, so it counts as no failure.
func (s *supervisor) conclude(ctx context.Context, failure error) error {
	f := s.facts
	switch {
	case !f.Wanted:
		s.failedPromotions = 0
	case failure != nil && (!f.Primary || s.record.Unformatted):
		if s.failedPromotions++; s.failedPromotions >= maxFailedPromotions {
			s.voice.abstain("its promotion has failed: " + failure.Error())
		}
	}
	objection, err := s.publish(ctx)
	switch {
	case err != nil || !f.Wanted:
		return err
	case objection != "":
		return errors.Join(s.run.write(refusalFile, []byte(objection)), s.run.move(wanted, ending))
	case f.Primary && !s.record.Unformatted:
		return s.run.move(wanted, granted)
	}
	return nil
}
