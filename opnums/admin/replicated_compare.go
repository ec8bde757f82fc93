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
		return nil
	})
	return number, err
}

func describeComparison(name *string) string { return "compare the copies of disk " + *name }

// RepairDisk overwrites the blocks in which the copies of a replicated disk differ with those of the
// primary, which the request must name. It does not wait for that.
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
		case kept.report.DifferingBytes == 0 && other.report.DifferingBytes == 0:
			return refusef(win32.ErrInvalidState, "the copies of disk %q are not known to differ: see clusctl disk compare %[1]s", req.Name)
		case !kept.promoted:
			return refusef(win32.ErrInvalidState, "only the primary of disk %q can repair the other copy: first bring its group online on %s",
				req.Name, kept.Node)
		}
		state.record.Epoch++ // the copies connect again, and DRBD then copies the blocks that it has marked
		return nil
	})
}

// repairDisk implements control.RepairDisk.
func repairDisk(s *Session, req drbd.RepairRequest) (int, error) { return 1, s.RepairDisk(req) }

func describeRepair(r *drbd.RepairRequest) string {
	return fmt.Sprintf("repair disk %s from the copy on %s", r.Name, r.Node)
}

// orderWork changes the record of a disk for work that needs two current and connected copies.
func (s *Session) orderWork(name, work string, order func(*diskState) error) error {
	d, err := s.editDisk(name)
	if err != nil {
		return err
	}
	if err = d.requireUpgrade(work); err != nil {
		return err
	}
	return s.Update(func(tx *registry.Tx) error {
		state, failed := d.readConnected(tx, work)
		if failed != nil {
			return failed
		}
		if failed = order(state); failed != nil {
			return failed
		}
		return state.store(tx)
	})
}

// readConnected is readState, but refuses the work unless both copies are current and connected.
func (d *diskPlan) readConnected(tx *registry.Tx, work string) (*diskState, error) {
	now, _, err := readLayout(tx, d.name, nil)
	if err != nil {
		return nil, err
	}
	if now != d.was {
		return nil, d.errChangedMeanwhile()
	}
	state, err := d.readState(tx)
	if err != nil {
		return nil, err
	}
	for i := range state.copies {
		c := &state.copies[i]
		why := c.whyNotCurrent()
		if why == "" && !c.report.Connected {
			why = "it is not connected"
		}
		if why != "" {
			return nil, refusef(win32.ErrInvalidState, "cannot %s disk %q without the copy on %s (%s): "+
				"wait until clusctl clone show %[2]s calls both copies current and connected", work, d.name, c.Node, why)
		}
	}
	return state, nil
}
