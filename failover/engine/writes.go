package engine

import (
	"encoding/json"
	"errors"
	"slices"
	"strconv"

	"clusd/clusdb/lease"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover"
	"clusd/failover/detect"
)

// diskTypes are the resource types whose data two writers would corrupt. The guardian can cut off
// I/O for the first two. The OCF agents mount and activate without it.
var diskTypes = []string{
	"Physical Disk", "Storage Pool", "ocf:heartbeat:Filesystem", "ocf:heartbeat:LVM", "ocf:heartbeat:LVM-activate", "ocf:heartbeat:ZFS",
	"ocf:heartbeat:mdraid", "ocf:heartbeat:Raid1",
}

// sharedKinds are the fstype values of the Filesystem agent that several nodes may mount at once,
// or that have no disk.
var sharedKinds = []string{"nfs", "nfs4", "cifs", "smb3", "glusterfs", "ceph", "lustre", "gfs2", "ocfs2", "none", "tmpfs"}

// replicatedDisk is the agent whose primary role lives in the kernel, where no guardian ends it.
const replicatedDisk = "ocf:linbit:drbd"

// promotesDisk reports whether a resource is a running role of a replicated disk.
func (p *planner) promotesDisk(o *read) bool {
	l := p.state.Live.Resources[o.id]
	if l == nil || l.Clone == nil {
		return false
	}
	instance := p.loader.objects[idOf(schema.ClassResource, l.Clone.Instance)]
	return instance != nil && registry.SameName(instance.resource.Type, replicatedDisk)
}

// addWrites sets Expired and Writes in the NodeDown events that rest on lease expiry alone. That
// includes an evicted node, which has no state left.
func (p *planner) addWrites(tx *registry.Tx, states []registry.NodeState, list []input) (err error) {
	for i := range list {
		ev := &list[i].event
		stopped := slices.ContainsFunc(states, func(s registry.NodeState) bool {
			if s.Incarnation != ev.Incarnation {
				// It has rejoined, which is a proof only if no node joins with strays.
				return s.Node == ev.Node && !p.strays
			}
			return s.Node == ev.Node && s.Reason != lease.LeaseOver
		})
		if ev.Kind == failover.EventNodeDown && !stopped {
			ev.Expired = true
			if ev.Writes, err = p.writes(tx, failover.Place{Node: ev.Node, Incarnation: ev.Incarnation}); err != nil {
				return err
			}
		}
	}
	return nil
}

// writes returns the disks that an incarnation may still write to after its lease has expired: all
// that may be online there without a persistent reservation. It returns none if the node has
// reported that it is fenced.
func (p *planner) writes(tx *registry.Tx, at failover.Place) ([]string, error) {
	data, err := tx.Volatile(detect.RecordsAt + strconv.FormatUint(uint64(at.Node), 10))
	if err != nil && !errors.Is(err, registry.ErrNotFound) {
		return nil, err
	}
	var r detect.Report
	if json.Unmarshal(data, &r) == nil && r.Incarnation == at.Incarnation && !r.Unfenced {
		return nil, nil
	}
	var disks []string
	for _, o := range p.loader.seen {
		if o.resource == nil || !p.promotesDisk(o) && !slices.ContainsFunc(diskTypes, func(t string) bool { return registry.SameName(t, o.resource.Type) }) {
			continue
		}
		if l := p.state.Live.Resources[o.id]; l == nil || l.At == nil || *l.At != at {
			continue
		}
		private, err := loadProperties(tx, o.id, o.resource.Type)
		if err != nil {
			return nil, err
		}
		if o.id == p.state.Config.Cluster.QuorumResource && private.Text("MountPoint") == "" {
			continue // all nodes write to a disk witness anyway
		}
		if private.Number("PersistentReservations") == 0 && !slices.Contains(sharedKinds, private.Text("fstype")) {
			disks = append(disks, o.id)
		}
	}
	slices.Sort(disks)
	return disks, nil
}
