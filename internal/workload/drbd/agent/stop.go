package agent

import (
	"context"
	"errors"
	"fmt"
	"time"

	"clusd/internal/api/drbd"
	"clusd/internal/host/grace"
	"clusd/internal/workload/drbd/drbddev"
	"clusd/internal/workload/drbd/rule"
)

// This file demotes and stops a device. It needs neither the supervisor nor the cluster.

const (
	// demoteTime is the longest wait for the users of a primary. The planner has a node fenced whose
	// Terminate is silent for 30 s.
	demoteTime = 20 * time.Second
	closeTime  = 5 * time.Second // for closing a stamp
)

// held is a claimed device whose lock this process has.
type held struct {
	device
	*claim
	run    runDirectory
	status rule.Status
}

// hold calls use with the claimed device, if there is one.
func (r runDirectory) hold(ctx context.Context, use func(*held) error) error {
	c, _, err := r.readClaim()
	if c == nil {
		return err
	}
	h := &held{run: r}
	for h.device == nil {
		if h.device, err = r.acquire(ctx, c.Layout.Minor); errors.Is(err, drbddev.ErrBusy) && ctx.Err() == nil {
			err = r.freeLock(ctx)
		}
		if err != nil {
			return err
		}
	}
	defer h.Release()
	if h.claim, h.status, err = r.readClaim(); h.claim == nil || err != nil {
		return err
	}
	return use(h)
}

// freeLock abandons a frozen device whose role ends, without its lock. A host that was killed while it
// abandoned the device waits in the kernel for the thaw, and keeps the lock until then.
func (r runDirectory) freeLock(ctx context.Context) error {
	c, status, err := r.readClaim()
	if phase := r.phase(); !status.Frozen || phase == wanted || phase == granted {
		return err
	}
	return (&held{r.unlocked(c.Layout.Minor), c, r, status}).failIO(ctx)
}

// serves reports whether a device can complete I/O, now or after a thaw.
func serves(s rule.Status) bool { return s.Primary && (s.HasData() || s.Frozen) }

// active reports whether a device can change either copy.
func active(s rule.Status) bool { return serves(s) || s.Disk != rule.DiskDetached }

// endRole demotes the device once its users have let go. With force, it abandons a device that is
// frozen or stays in use. A device that was given up is left to the instance.
func (r runDirectory) endRole(ctx context.Context, force bool) error {
	if err := errors.Join(r.move(wanted, ending), r.move(granted, ending)); err != nil {
		return err
	}
	for limit := time.Now().Add(grace.Period(ctx, demoteTime)); ; r.pause(ctx, tick/4) {
		late := time.Now().After(limit) || ctx.Err() != nil
		err := r.hold(ctx, func(h *held) error {
			if !serves(h.status) || r.hasGivenUp(h.claim) {
				return nil
			}
			err := h.demote(ctx)
			switch {
			case err != nil && force && (late || h.status.Frozen):
				return h.abandon(ctx)
			case err != nil && late:
				return h.nameUsers(err)
			}
			return err
		})
		if err == nil {
			return r.remove(ending)
		}
		if late {
			return err
		}
	}
}

func (h *held) path() string { return drbd.DevicePath(h.Layout.Minor) }

func (h *held) demote(ctx context.Context) error {
	if h.status.Frozen || h.run.taken(h.path()) {
		return fmt.Errorf("%s cannot be demoted", h.path())
	}
	return h.Demote(ctx)
}

func (h *held) nameUsers(err error) error {
	if users := h.run.users(h.path()); users != "" {
		return fmt.Errorf("%s is in use by %s", h.path(), users)
	}
	return err
}

func (h *held) refresh() (err error) {
	h.status, _, err = h.run.readStatus(h.Layout.Minor)
	return err
}

func (h *held) disconnect(ctx context.Context) error {
	if h.status.Link == rule.StandAlone {
		return nil
	}
	refused := h.Disconnect(ctx, h.Endpoints) // DRBD may just have given up by itself
	if err := h.refresh(); err != nil || h.status.Link == rule.StandAlone {
		return err
	}
	return errors.Join(errors.New("DRBD keeps its connection"), refused)
}

// abandon ends a primary by force.
func (h *held) abandon(ctx context.Context) error {
	err := h.failIO(ctx)
	if err == nil {
		h.closeStamp(ctx)
	}
	return err
}

// failIO leaves a primary without any data, so that all its I/O fails. The thaw completes writes
// that the peer never got, so nobody may be left to pass that success on.
func (h *held) failIO(ctx context.Context) error {
	if err := h.disconnect(ctx); err != nil {
		return err
	}
	if h.status.Frozen {
		if err := h.run.withdraw(h.Addresses); err != nil {
			return err
		}
	}
	err := h.run.cutOff(h.path())
	if err == nil {
		err = h.DropDisk(ctx)
	}
	if err == nil && serves(h.status) { // a primary also freezes when it loses its last disk
		err = h.Thaw(ctx)
	}
	return err
}

// closeStamp follows a detach. h.status must be the state before it. A stamp that stays open only
// makes the copy wait for its peer.
func (h *held) closeStamp(ctx context.Context) {
	if rule.Closes(h.status) {
		limited, cancel := context.WithTimeout(ctx, closeTime)
		defer cancel()
		_ = h.run.newBacking(h.Layout).MarkClosed(limited)
	}
}

// remove deletes a device that does not serve, and its claim.
func (h *held) remove(ctx context.Context) error {
	// A command would wait for the disk, and DRBD runs one at a time for all devices of the node.
	if _, now, _ := h.run.readStatus(h.Layout.Minor); h.status.Disk == rule.DiskDetached && now.LocalRequests > 0 {
		return fmt.Errorf("%s does not answer", h.Layout.Path)
	}
	if err := h.disconnect(ctx); err != nil {
		return err
	}
	if err := h.Remove(ctx); err != nil && h.status.Exists {
		return err
	}
	h.closeStamp(ctx)
	if err := h.run.forgetGivenUp(h.Layout.Minor); err != nil {
		return err
	}
	return h.run.remove(claimFile)
}

// stopDevice ends the role and deletes the device. A device without a disk that cannot be deleted
// counts as stopped, and keeps its claim for the next supervisor.
func (r runDirectory) stopDevice(ctx context.Context) error {
	if err := r.endRole(ctx, true); err != nil {
		return err
	}
	failed := r.hold(ctx, func(h *held) error {
		if err := h.endGivenUp(ctx); err != nil {
			return err
		}
		return h.remove(ctx)
	})
	if failed == nil {
		return r.removeAll()
	}
	if _, status, err := r.readClaim(); err != nil || active(status) {
		return errors.Join(failed, err)
	}
	return nil
}
