package engine

import (
	"slices"
	"strings"

	"clusd/clusdb/registry"
	"clusd/failover"
	"clusd/internal/cluster/clonestore"
	"clusd/internal/workload"
	"clusd/internal/workload/all"
	"clusd/resmon"
)

// This file finds the disks that lie only on a replicated disk, and so wait for no lost node.
// DESIGN.md has the proof.

var (
	// singleKinds are the file systems that use one device, unless an option names another.
	singleKinds   = []string{"ext2", "ext3", "ext4", "xfs"}
	deviceOptions = []string{"journal_dev=", "journal_path=", "logdev=", "rtdev=", "device="}
)

// mountOf returns the device of DRBD that a resource would mount. The result is zero if the
// resource may write to any other device.
func mountOf(typeName string, p resmon.Properties) failover.Mount {
	var kind, options string
	switch strings.ToLower(typeName) {
	case "physical disk":
		kind, options = p.Text("FileSystem"), p.Text("MountOptions")
	case "ocf:heartbeat:filesystem":
		kind, options = p.Text("fstype"), p.Text("options")
	default:
		return failover.Mount{}
	}
	device := p.Text("Device")
	namesAnother := slices.ContainsFunc(deviceOptions, func(o string) bool { return strings.Contains(options, o) })
	if !strings.HasPrefix(device, "/dev/drbd") || namesAnother || kind != "" && !slices.Contains(singleKinds, kind) {
		return failover.Mount{}
	}
	return failover.Mount{Device: device, AnyKind: kind == ""}
}

// replicatedDiskOf returns the clone whose device is the only one of a mount, or nil.
func replicatedDiskOf(tx *registry.Tx, m failover.Mount) (*clonestore.Clone, error) {
	if m.Device == "" {
		return nil, nil
	}
	list, err := clonestore.List(tx)
	for _, c := range list {
		disk, isDisk := all.Find(c.Type).(workload.Disk)
		if !isDisk || len(c.Instances) == 0 {
			continue
		}
		p, failed := loadProperties(tx, c.Instances[0].Resource, c.Type)
		if failed != nil {
			return nil, failed
		}
		paths, fileSystem := disk.Device(c.Name, p)
		if slices.Contains(paths, m.Device) && (slices.Contains(singleKinds, fileSystem) || !m.AnyKind) {
			return c, nil
		}
	}
	return nil, err
}

// runsReplicated reports whether the present run of a disk, and its next one, write only to a
// replicated disk whose role is on the same node.
func (p *planner) runsReplicated(tx *registry.Tx, o *read) (bool, error) {
	run := p.state.Live.Resources[o.id]
	c, err := replicatedDiskOf(tx, run.Mount)
	if c == nil {
		return false, err
	}
	next, err := configuredDiskOf(tx, o.id, o.resource.Type)
	clone := p.state.Live.Clones[cloneKey(c.Name)]
	if next == nil || clone == nil {
		return false, err
	}
	return slices.ContainsFunc(clone.Roles, func(id string) bool {
		role := p.state.Live.Resources[id]
		return role != nil && role.At != nil && *role.At == *run.At
	}), nil
}

// configuredDiskOf is replicatedDiskOf for the stored properties of a resource.
func configuredDiskOf(tx *registry.Tx, id, typeName string) (*clonestore.Clone, error) {
	private, err := loadProperties(tx, id, typeName)
	if err != nil {
		return nil, err
	}
	return replicatedDiskOf(tx, mountOf(typeName, private))
}

// isReplicated reports whether a disk has the properties of a replicated one, and has not started
// with others.
func isReplicated(tx *registry.Tx, id, typeName string) (bool, error) {
	c, err := configuredDiskOf(tx, id, typeName)
	if c == nil {
		return false, err
	}
	run, err := peek[failover.ResourceLive](tx, resourceRecord(id))
	if run != nil && run.At != nil {
		c, err = replicatedDiskOf(tx, run.Mount)
	}
	return c != nil, err
}

// refuseOtherMount fails a start that would not mount what the plan has recorded, and reports
// whether it did.
func (x *executor) refuseOtherMount(a failover.Action, r *resmon.Resource) bool {
	if a.Kind != failover.ActionOnline || a.Mount.Device == "" || a.Mount == mountOf(r.Type, r.Properties) {
		return false
	}
	delete(x.runs, a.Resource)
	x.reports.add(failover.Event{
		Kind: failover.EventResult, Node: x.e.node, Incarnation: x.inc, Resource: a.Resource, Number: a.Number,
		Outcome: failover.OutcomeFailed, Code: failover.CodeResourceFailed,
		Text: "not started, because its device or file system was changed after the order to start",
	})
	x.reports.poke()
	x.row.End(a, false)
	return true
}
