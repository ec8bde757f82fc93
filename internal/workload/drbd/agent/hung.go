package agent

import (
	"context"
	"errors"
	"fmt"

	"clusd/internal/api/drbd"
	"clusd/internal/host/hungdisk"
	"clusd/internal/workload/drbd/rule"
	"clusd/resmon/types/storage"
)

// This file lets the group leave a primary whose disk hangs. "A disk that hangs" in ../DESIGN.md has
// the proof.

// hungDevices is the machine's record of the devices that were given up.
type hungDevices interface {
	giveUp(minor uint32, resources []string) error
	givenUp(minor uint32) bool
	forgetGivenUp(minor uint32) error
}

func (linux) giveUp(minor uint32, resources []string) error {
	return storage.GiveUp(drbd.DevicePath(minor), resources)
}

func (linux) givenUp(minor uint32) bool        { return hungdisk.GivenUp(drbd.DevicePath(minor)) }
func (linux) forgetGivenUp(minor uint32) error { return hungdisk.Forget(drbd.DevicePath(minor)) }

// hasGivenUp reports whether a claimed device was given up. c may be nil.
func (r runDirectory) hasGivenUp(c *claim) bool { return c != nil && r.givenUp(c.Layout.Minor) }

// handover is what the supervisor knows of giving up its device.
type handover struct {
	givenUp  bool
	obstacle error // why the group stays with a hung primary
}

// observeHandover reads whether the device was given up. That ends when it is no primary.
func (s *supervisor) observeHandover() error {
	minor := s.config.layout.Minor
	s.handover.givenUp = s.run.givenUp(minor)
	if !s.handover.givenUp || s.facts.Primary {
		return nil
	}
	s.handover.givenUp = false
	return s.run.forgetGivenUp(minor)
}

// leftoverStep returns the step of a primary that was given up. A command would wait for the disk,
// and DRBD runs one at a time for all devices of the node.
func (s *supervisor) leftoverStep() rule.Step {
	if s.counters.LocalRequests > 0 {
		return rule.Step{}
	}
	return rule.Step{Action: rule.Abandon}
}

// handOver gives up a primary whose disk hangs, once the cluster has begun to stop its group.
func (s *supervisor) handOver() {
	f, h, stop := s.facts, &s.handover, s.view.Stop
	h.obstacle = nil
	switch {
	case !s.disk.hung || !f.Primary || h.givenUp:
	case f.PeerDisk != rule.DiskUpToDate || s.record.Copies[1-f.Self].Standing != rule.Current:
		h.obstacle = fmt.Errorf("the copy on %s is not current and connected", s.node(s.config.peer).Name)
	case stop == nil || s.env.InMaintenance():
	case stop.Waits != "":
		h.obstacle = errors.New(stop.Waits)
	default:
		h.obstacle = s.giveUp(stop.Resources)
		h.givenUp = h.obstacle == nil
	}
}

// giveUp removes the addresses first, so that clients wait and get no errors.
func (s *supervisor) giveUp(resources []string) error {
	if err := s.run.withdraw(s.claim.Addresses); err != nil {
		return err
	}
	if err := s.run.giveUp(s.claim.Layout.Minor, resources); err != nil {
		return err
	}
	s.log("gave up the primary, because " + s.disk.Path + " does not answer")
	return nil
}

// describeHung returns the state and the detail of a copy that hangs or was given up. A copy without
// a current peer keeps its state, and so its score.
func (s *supervisor) describeHung(state drbd.State) (drbd.State, string) {
	detail := s.disk.Path + " does not answer"
	if s.handover.givenUp && s.counters.LocalRequests == 0 {
		return drbd.Broken, "it was given up while " + s.disk.Path + " did not answer, and waits for its last users"
	}
	if s.handover.obstacle != nil {
		detail += ", and the group cannot leave it, because " + s.handover.obstacle.Error()
	}
	if s.handover.givenUp || s.facts.PeerDisk == rule.DiskUpToDate {
		state = drbd.Broken
	}
	return state, detail
}

// endGivenUp ends a primary that was given up, once its disk answers.
func (h *held) endGivenUp(ctx context.Context) error {
	if !h.run.hasGivenUp(h.claim) || !serves(h.status) {
		return nil
	}
	_, now, err := h.run.readStatus(h.Layout.Minor)
	if err != nil {
		return err
	}
	if now.LocalRequests > 0 {
		return fmt.Errorf("%s does not answer", h.Layout.Path)
	}
	failed := h.abandon(ctx)
	unread := h.refresh()
	return errors.Join(failed, unread)
}
