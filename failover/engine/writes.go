package engine

import (
	"encoding/json"
	"errors"
	"slices"
	"strconv"

	"clusd/clusdb"
	"clusd/clusdb/lease"
	"clusd/failover"
	"clusd/failover/detect"
)

// diskTypes are the resource types of disks that two nodes ruin when both write to them. The guardian can cut off the first two; the agents of OCF
// mount and activate without it.
var diskTypes = []string{
	"Physical Disk", "Storage Pool", "ocf:heartbeat:Filesystem", "ocf:heartbeat:LVM", "ocf:heartbeat:LVM-activate", "ocf:heartbeat:ZFS",
	"ocf:heartbeat:mdraid", "ocf:heartbeat:Raid1",
}

// sharedKinds are what the agent Filesystem mounts, by its fstype, that nodes may have at the same time, or that has no disk of its own.
var sharedKinds = []string{"nfs", "nfs4", "cifs", "smb3", "glusterfs", "ceph", "lustre", "gfs2", "ocfs2", "none", "tmpfs"}

// addWrites tells of nodes that went down, and of which nothing more is known than that their lease is over, what they may still write to. One that
// was evicted has no state any more.
func (p *planner) addWrites(tx *clusdb.Tx, states []clusdb.NodeState, list []input) (err error) {
	for i := range list {
		ev := &list[i].event
		stopped := slices.ContainsFunc(states, func(s clusdb.NodeState) bool {
			if s.Incarnation != ev.Incarnation { // it has joined again, which is a proof only if no node joins with strays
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

// writes lists the disks that a run of a node may still write to after its lease: all that may be online there and are not reserved by the node that
// has them, unless the node has told that something fences it.
func (p *planner) writes(tx *clusdb.Tx, at failover.Place) ([]string, error) {
	told, err := tx.Volatile(detect.RecordsAt + strconv.FormatUint(uint64(at.Node), 10))
	if err != nil && !errors.Is(err, clusdb.ErrNotFound) {
		return nil, err
	}
	var r detect.Report
	if json.Unmarshal(told, &r) == nil && r.Incarnation == at.Incarnation && !r.Unfenced {
		return nil, nil
	}
	var disks []string
	for _, o := range p.loader.seen {
		if o.resource == nil || !slices.ContainsFunc(diskTypes, func(t string) bool { return clusdb.SameName(t, o.resource.Type) }) {
			continue
		}
		if l := p.state.Live.Resources[o.id]; l == nil || l.At == nil || *l.At != at {
			continue
		}
		private, err := loadProperties(tx, o.id, o.resource.Type)
		if err != nil {
			return nil, err
		}
		if private.Number("PersistentReservations") == 0 && !slices.Contains(sharedKinds, private.Text("fstype")) {
			disks = append(disks, o.id)
		}
	}
	slices.Sort(disks)
	return disks, nil
}
