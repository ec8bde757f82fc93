// Package drbd is the workload Replicated Disk. The package rule decides which copy has the data,
// and the package agent steers DRBD. DESIGN.md has the proof.
package drbd

import (
	"cmp"
	"slices"

	"clusd/failover"
	"clusd/internal/api/clones"
	api "clusd/internal/api/drbd"
	"clusd/internal/api/health"
	"clusd/internal/api/names"
	"clusd/internal/workload"
	"clusd/internal/workload/drbd/rule"
)

// Workload implements workload.Workload and workload.Disk.
type Workload struct{}

var _ workload.Disk = Workload{}

// Type returns the name of the resource type.
func (Workload) Type() string { return api.Type }

// ReportAttribute returns the name of the node attribute in which an instance reports.
func (Workload) ReportAttribute(clone string) string { return api.ReportAttribute(clone) }

// Describe adds the report of an instance. A copy without one counts as behind.
func (Workload) Describe(report, _ string, _ workload.Properties, i *clones.Instance) {
	i.Copy = api.DecodeReport(report)
	i.Behind = !i.Copy.Usable()
}

// Observe adds a disk to a snapshot.
func (w Workload) Observe(c *workload.Clone, s *health.Snapshot) {
	d := health.ReplicatedDisk{Name: c.Name}
	for _, i := range c.Instances {
		d.Copies = append(d.Copies, health.DiskCopy{Node: i.Node, Group: i.Group, Promoted: i.Promoted, Report: reportOf(i)})
	}
	record, unreadable := rule.DecodeRecord(c.Record) // the instances report that
	d.Unused = unreadable == nil && record.New()
	d.New = d.Unused && c.Record != ""
	d.Paths, _ = w.Device(c.Name, c.Properties)
	for _, text := range c.Properties.Texts(api.PropDevices) {
		p, _ := api.ParsePlacement(text) // the instances report an invalid one
		d.Devices = append(d.Devices, p)
		if !slices.ContainsFunc(c.Instances, func(i workload.Instance) bool { return names.Equal(i.Node, p.Node) }) {
			d.Missing = append(d.Missing, p.Node)
		}
	}
	s.Disks = append(s.Disks, d)
}

// reportOf returns the report of an instance, or nil unless it is online.
func reportOf(i workload.Instance) *api.Report {
	if !i.Online {
		return nil
	}
	return cmp.Or(api.DecodeReport(i.Report), &api.Report{State: api.Waiting, Detail: "it is starting", Connecting: true})
}

// Prospect says what becomes of a copy that cannot be promoted now.
func (Workload) Prospect(report string) failover.Prospect {
	switch r := api.DecodeReport(report); {
	case r == nil:
	case r.Settles(), r.LaterDevices != nil: // a change of Devices ends that wait, and loses nothing
		return failover.ProspectBusy
	case r.Incomplete, r.Unclaimed:
		return failover.ProspectEmpty
	}
	return ""
}

// Holders returns the current copies. The record learns late of a disk that has dropped out, so a
// current copy counts only if its instance is fit, or has stopped as the only current one. If no
// copy counts, all are needed.
func (Workload) Holders(record string, candidates []workload.Candidate) (sets [][]string, err error) {
	r, err := rule.DecodeRecord(record)
	if err != nil {
		return nil, err
	}
	var all []string
	var current []workload.Candidate
	for _, c := range candidates {
		all = append(all, c.Node)
		if slices.ContainsFunc(r.Copies[:], func(x rule.Copy) bool { return x.Standing == rule.Current && names.Equal(x.Node, c.Node) }) {
			current = append(current, c)
		}
	}
	for _, c := range current {
		if c.Fit || len(current) == 1 && !c.Online {
			sets = append(sets, []string{c.Node})
		}
	}
	if sets == nil {
		return [][]string{all}, nil
	}
	return sets, nil
}

// Device returns DRBD's device and its link. The file system of an adopted disk is unknown.
func (Workload) Device(clone string, p workload.Properties) (paths []string, fileSystem string) {
	adopted := p.Text(api.PropAdopt)
	if adopted == "" {
		fileSystem, _ = api.ParseFileSystem(p.Text(api.PropFileSystem)) // an invalid one gives ""
	}
	return []string{api.DevicePath(p.Number(api.PropMinor)), api.LinkPath(cmp.Or(adopted, clone))}, fileSystem
}
