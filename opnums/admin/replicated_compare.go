package admin

import (
	"fmt"

	"clusd/clusdb/registry"
	"clusd/internal/api/drbd"
	"clusd/opnums/win32"
)

// This file orders the comparison and the repair of the copies of a replicated disk.

// CompareDisk orders a comparison of the copies of a replicated disk, and returns its number. It has
// ended when both copies report at least that number as Compared.
func (s *Session) CompareDisk(name string) (number uint64, err error) {
	s.ask("%s", describeComparison(&name))
	err = s.orderWork(name, "compare", func(state *diskState) error {
		chores := &state.record.Chores
		// A report can outlive the record that it has counted by.
		number = max(chores.Ordered, chores.Compared, state.copies[0].report.Compared, state.copies[1].report.Compared) + 1
		chores.Ordered = number
		return state.requireConnected("compare")
	})
	return number, err
}

func describeComparison(name *string) string { return "compare the copies of disk " + *name }

// RepairDisk overwrites the blocks in which the copies of a replicated disk differ with those of the
// named copy. That must be the primary, or the only current copy. It does not wait for the resync.
func (s *Session) RepairDisk(req drbd.RepairRequest) error {
	s.ask("%s", describeRepair(&req))
	return s.orderWork(req.Name, "repair", func(state *diskState) error {
		kept, other := &state.copies[0], &state.copies[1]
		if !registry.SameName(kept.Node, req.Node) {
			kept, other = other, kept
		}
		switch {
		case !registry.SameName(kept.Node, req.Node):
			return refusef(win32.ErrInvalidParameter, "%q has no copy on %q: name %s or %s", req.Name, req.Node, other.Node, kept.Node)
		case other.report.Apart == drbd.ApartToChoose:
			return refusef(win32.ErrInvalidState, "the copy on %s lacks the latest writes of disk %q: save what you need from it, and name %s",
				kept.Node, req.Name, other.Node)
		case kept.report.Apart != drbd.ApartToChoose:
			if err := state.checkRepairFrom(kept); err != nil {
				return err
			}
		}
		state.record.Chores.DifferingKiB = 0
		state.record.Epoch++ // the copies connect again, and DRBD then copies the blocks that it has marked
		return nil
	})
}

func (s *diskState) checkRepairFrom(kept *copyState) error {
	switch err := s.requireConnected("repair"); {
	case err != nil:
		return err
	case !s.differs():
		return refusef(win32.ErrInvalidState, "the copies of disk %q are not known to differ: see clusctl disk compare %[1]s", s.clone.Name)
	case !kept.promoted:
		return refusef(win32.ErrInvalidState, "only the primary of disk %q can repair the other copy: first bring its group online on %s",
			s.clone.Name, kept.Node)
	}
	return nil
}

// differs reports whether a comparison has found a difference that is not repaired.
func (s *diskState) differs() bool {
	return s.record.Chores.DifferingKiB != 0 || s.copies[0].report.DifferingBytes != 0 || s.copies[1].report.DifferingBytes != 0
}

// repairDisk implements control.RepairDisk.
func repairDisk(s *Session, req drbd.RepairRequest) (int, error) { return 1, s.RepairDisk(req) }

func describeRepair(r *drbd.RepairRequest) string {
	return fmt.Sprintf("repair disk %s from the copy on %s", r.Name, r.Node)
}

// orderWork changes the record of a disk for some work.
func (s *Session) orderWork(name, work string, order func(*diskState) error) error {
	d, err := s.editDisk(name)
	if err != nil {
		return err
	}
	if err = d.requireUpgrade(work); err != nil {
		return err
	}
	return s.Update(func(tx *registry.Tx) error {
		state, failed := d.readUnchanged(tx)
		if failed != nil {
			return failed
		}
		if failed = order(state); failed != nil {
			return failed
		}
		return state.store(tx)
	})
}

// readUnchanged is readState, but refuses a disk whose layout has changed since the plan was made.
func (d *diskPlan) readUnchanged(tx *registry.Tx) (*diskState, error) {
	now, _, err := readLayout(tx, d.name, nil)
	if err != nil {
		return nil, err
	}
	if now != d.was {
		return nil, d.errChangedMeanwhile()
	}
	return d.readState(tx)
}

// requireConnected refuses some work unless both copies are current and connected.
func (s *diskState) requireConnected(work string) error {
	for i := range s.copies {
		c := &s.copies[i]
		why := c.whyNotCurrent()
		if why == "" && !c.report.Connected {
			why = "it is not connected"
		}
		if why != "" {
			return refusef(win32.ErrInvalidState, "cannot %s disk %q without the copy on %s (%s): "+
				"wait until clusctl clone show %[2]s calls both copies current and connected", work, s.clone.Name, c.Node, why)
		}
	}
	return nil
}
