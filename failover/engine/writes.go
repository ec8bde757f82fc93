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
	"clusd/internal/api/restypes"
)

// sharedKinds are the fstype values of the Filesystem agent that several nodes may mount at once,
// or that have no disk.
var sharedKinds = []string{"nfs", "nfs4", "cifs", "smb3", "glusterfs", "ceph", "lustre", "gfs2", "ocfs2", "none", "tmpfs"}

// promotesDisk reports whether a resource is a running role that no guardian can end.
func (p *planner) promotesDisk(o *read) bool {
	l := p.state.Live.Resources[o.id]
	if l == nil || l.Clone == nil {
		return false
	}
	instance := p.loader.objects[idOf(schema.ClassResource, l.Clone.Instance)]
	return instance != nil && restypes.Find(instance.resource.Type).OutlivesLease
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
			at := failover.Place{Node: ev.Node, Incarnation: ev.Incarnation}
			if ev.Writes, err = p.writes(tx, at); err != nil {
				return err
			}
			if ev.FencesItself, err = fencesItself(tx, at); err != nil {
				return err
			}
		}
	}
	return nil
}

// writes returns the disks that an incarnation may still write to after its lease has expired: all
// that may be online there and are neither reserved nor replicated, and all members of groups with
// WaitForPowerOff. It returns none if the node has reported that it is fenced.
func (p *planner) writes(tx *registry.Tx, at failover.Place) ([]string, error) {
	return p.writesAmong(tx, at, p.disks())
}

// waitsForPowerOff reports whether a resource with a record is in a group with WaitForPowerOff.
func (p *planner) waitsForPowerOff(id string) bool {
	g := p.state.Config.Groups[p.state.Live.Resources[id].Group]
	return g != nil && g.WaitForPowerOff
}

// disks returns the resources that may be online and are disks, or wait like disks.
func (p *planner) disks() (list []*read) {
	known := map[string]bool{} // WritesDisk, by type
	for _, o := range p.loader.seen {
		if o.resource == nil {
			continue
		}
		isDisk, ok := known[o.resource.Type]
		if !ok {
			isDisk = restypes.Find(o.resource.Type).WritesDisk
			known[o.resource.Type] = isDisk
		}
		if l := p.state.Live.Resources[o.id]; l != nil && l.At != nil && (isDisk || p.promotesDisk(o) || p.waitsForPowerOff(o.id)) {
			list = append(list, o)
		}
	}
	return list
}

// fencesItself reports whether an incarnation has said that it resets its machine if a stop is late.
func fencesItself(tx *registry.Tx, at failover.Place) (bool, error) {
	data, err := tx.Volatile(detect.RecordsAt + strconv.FormatUint(uint64(at.Node), 10))
	if err != nil && !errors.Is(err, registry.ErrNotFound) {
		return false, err
	}
	var r detect.Report
	return json.Unmarshal(data, &r) == nil && r.Incarnation == at.Incarnation && !r.Unfenced, nil
}

// writesAmong is like writes, for a part of the result of disks.
func (p *planner) writesAmong(tx *registry.Tx, at failover.Place, candidates []*read) ([]string, error) {
	if fenced, err := fencesItself(tx, at); err != nil || fenced {
		return nil, err
	}
	var disks []string
	for _, o := range candidates {
		if *p.state.Live.Resources[o.id].At != at {
			continue
		}
		unreserved, err := isUnreserved(tx, o.id, o.resource.Type, p.state.Config.Cluster.QuorumResource)
		replicated, failed := p.runsReplicated(tx, o)
		if err = errors.Join(err, failed); err != nil {
			return nil, err
		}
		if unreserved && !replicated || p.waitsForPowerOff(o.id) {
			disks = append(disks, o.id)
		}
	}
	slices.Sort(disks)
	return disks, nil
}

// isUnreserved reports whether a disk accepts the writes of a former owner, and is harmed by them.
// witness is the ID of the quorum resource.
func isUnreserved(tx *registry.Tx, id, typeName, witness string) (bool, error) {
	private, err := loadProperties(tx, id, typeName)
	if err != nil || id == witness && private.Text("MountPoint") == "" { // all nodes write to a disk witness anyway
		return false, err
	}
	return private.Number("PersistentReservations") == 0 && !slices.Contains(sharedKinds, private.Text("fstype")), nil
}

// UnreservedDisks returns the names of the disks that a node could still write to after its lease
// has ended.
func UnreservedDisks(tx *registry.Tx) (names []string, err error) {
	resources, err := schema.Objects(tx, schema.ClassResource)
	if err != nil {
		return nil, err
	}
	var witness string
	if key, missing := tx.OpenKey(registry.Root, schema.KeyQuorum); missing == nil {
		witness, err = tx.String(key, schema.ValQuorumResource)
	}
	errs := []error{err}
	for _, r := range resources {
		typeName, failed := tx.String(r.Key, schema.ValType)
		unreserved, replicated := false, false
		if restypes.Find(typeName).WritesDisk {
			unreserved, failed = isUnreserved(tx, r.ID, typeName, witness)
		}
		if unreserved {
			replicated, failed = isReplicated(tx, r.ID, typeName)
		}
		if errs = append(errs, failed); unreserved && !replicated {
			names = append(names, r.Name)
		}
	}
	return names, errors.Join(errs...)
}
