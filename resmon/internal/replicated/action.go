package replicated

import (
	"context"
	"errors"
	"os"
	"time"

	"clusd/internal/api/drbd"
	"clusd/internal/host/drbddev"
)

const (
	// actionTime limits an action. The longest one writes the bitmap of a large disk.
	actionTime = 5 * time.Minute
	// maxFailedPromotions is how often a promotion is tried before the role is left to the other copy.
	maxFailedPromotions = 3
)

// take carries out a step.
func (s *supervisor) take(ctx context.Context, step drbd.Step) error {
	if step.Record != nil {
		if err := s.swap(ctx, step.Record); err != nil || step.Action == drbd.Wait {
			return err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, actionTime)
	defer cancel()
	if step.Action == drbd.Attach || step.Action == drbd.Empty {
		s.disk.refused = s.attach(ctx, step.Action == drbd.Empty)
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
func (s *supervisor) act(ctx context.Context, h *held, action drbd.Action) (err error) {
	switch action {
	case drbd.Detach:
		s.link.dialing = false
		return h.remove(ctx)
	case drbd.Connect:
		return s.connect(ctx, h)
	case drbd.Lock:
		err = h.ForbidReconnection(ctx, h.Endpoints)
		s.facts.Locked = err == nil
	case drbd.Disconnect:
		s.link.dialing = false
		return h.disconnect(ctx)
	case drbd.Promote:
		return h.Promote(ctx)
	case drbd.PromoteAlone:
		return h.PromoteAlone(ctx)
	case drbd.Thaw:
		return h.Thaw(ctx)
	case drbd.Abandon:
		if err = errors.Join(h.abandon(ctx), h.refresh()); err == nil {
			err = h.demote(ctx)
		}
		if err != nil {
			return h.nameUsers(err)
		}
	case drbd.Wait, drbd.Attach, drbd.Empty:
	}
	return err
}

// format creates the file system of a new disk. The role is granted only after the record says so.
func (s *supervisor) format(ctx context.Context) error {
	if s.formatted {
		return s.swap(ctx, drbd.Formatted(s.record, s.facts))
	}
	ctx, cancel := context.WithTimeout(ctx, formatTime)
	defer cancel()
	s.trouble = drbddev.Format(ctx, s.claim.Layout.Minor, s.config.fileSystem)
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
		return errors.Join(os.WriteFile(s.run.file(refusalFile), []byte(objection), 0o600), s.run.move(wanted, ending))
	case f.Primary && !s.record.Unformatted:
		return s.run.move(wanted, granted)
	}
	return nil
}
