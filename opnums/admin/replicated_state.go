package admin

import (
	"slices"
	"strings"

	"clusd/clusdb/registry"
	"clusd/failover"
	"clusd/failover/engine"
	"clusd/internal/api/drbd"
	"clusd/internal/cluster/clonestore"
	"clusd/internal/workload/drbd/rule"
	"clusd/opnums/win32"
)

// This file reads what the record and the instances say of the copies of a replicated disk.

// diskState is a replicated disk in one transaction.
type diskState struct {
	clone  *clonestore.Clone
	roles  []*entry
	record rule.Record  // zero if the cluster has none
	copies [2]copyState // in the order of the stored Devices
}

// copyState is one copy of a diskState.
type copyState struct {
	drbd.Placement
	index    int         // of its entry in the record
	recorded rule.Copy   // that entry, which may still have the node of a replaced copy
	absence  string      // why its instance cannot report, or ""
	report   drbd.Report // zero if there is none
	role     *entry      // the primary role, if that runs on its node or is starting or stopping there
	promoted bool        // that role is online
}

// readState returns the state of the copies that are stored.
func (d *diskPlan) readState(tx *registry.Tx) (*diskState, error) {
	c, err := d.find(tx)
	if err != nil {
		return nil, err
	}
	roles, err := d.rolesByClone(tx)
	if err != nil {
		return nil, err
	}
	text, err := c.Record(tx)
	if err != nil {
		return nil, err
	}
	s := &diskState{clone: c, roles: roles[registry.FoldName(c.Name)]}
	if s.record, err = rule.DecodeRecord(text); err != nil {
		return nil, err
	}
	for at, p := range d.was.copies {
		_, index, known := rule.Enroll(s.record, strings.ToLower(p.Node), strings.ToLower(d.was.copies[1-at].Node))
		if !known {
			return nil, refusef(win32.ErrInvalidState, "the record of replicated disk %q has its data on %s and %s, and Devices names neither",
				c.Name, s.record.Copies[0].Node, s.record.Copies[1].Node)
		}
		s.copies[at] = copyState{Placement: p, index: index, recorded: s.record.Copies[index]}
		if err = d.readInstance(tx, s, &s.copies[at]); err != nil {
			return nil, err
		}
	}
	return s, nil
}

// viewState is readState in a view of its own.
func (d *diskPlan) viewState() (s *diskState, err error) {
	err = d.View(func(tx *registry.Tx) (failed error) {
		s, failed = d.readState(tx)
		return failed
	})
	return s, err
}

// readInstance adds the role and the report to a copy.
func (d *diskPlan) readInstance(tx *registry.Tx, s *diskState, c *copyState) error {
	instance, at := s.clone.On(d.host(c.Node).ID)
	if at < 0 {
		c.absence = "it has no instance"
		return nil
	}
	for _, r := range s.roles {
		live, err := d.liveResource(tx, r)
		if err != nil {
			return err
		}
		if live.At != nil && live.At.Node == instance.Node {
			c.role, c.promoted = r, live.State == failover.ResourceOnline
		}
	}
	live, err := d.liveResource(tx, &entry{id: instance.Resource})
	if err != nil {
		return err
	}
	if live.State != failover.ResourceOnline {
		c.absence = "its instance is not online"
		return nil
	}
	attributes, _, err := engine.NodeAttributes(tx, instance.Node)
	if report := drbd.DecodeReport(attributes[drbd.ReportAttribute(s.clone.Name)]); report != nil {
		c.report = *report
	}
	return err
}

// whyNotCurrent returns "" if both the report of a copy and the record say that it has every write.
func (c *copyState) whyNotCurrent() string {
	switch {
	case c.absence != "":
		return c.absence
	case c.report.Device != c.Device: // as just after its own replacement
		return "it has not reported on " + c.Device + " yet"
	case !c.report.Usable():
		return "it is " + c.report.Summary()
	case !registry.SameName(c.recorded.Node, c.Node) || c.recorded.Standing != rule.Current:
		return "the cluster's record does not call it current"
	}
	return ""
}

// mayBeComplete reports whether the record says that the copy has every write, or had so last.
func (c copyState) mayBeComplete() bool {
	return c.recorded.Standing == rule.Current || c.recorded.Standing == rule.Unproven
}

// undecided reports whether the record prefers neither copy, as after a restore.
func (s *diskState) undecided() bool {
	return !slices.ContainsFunc(s.copies[:], copyState.mayBeComplete)
}

// reportedSize returns the greatest size that a device has. It can exceed the property after a
// restore, or after a resize with DRBD's tools.
func (s *diskState) reportedSize() uint64 {
	return max(s.copies[0].report.Size, s.copies[1].report.Size)
}

// store writes the record after a change.
func (s *diskState) store(tx *registry.Tx) error { return s.clone.SetRecord(tx, s.record.Edited()) }
