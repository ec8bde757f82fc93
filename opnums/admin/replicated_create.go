package admin

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"clusd/clusdb/quorum"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover"
	"clusd/internal/api/bulk"
	"clusd/internal/api/clones"
	"clusd/internal/api/drbd"
	"clusd/opnums/win32"
)

// ReplicateDisk creates a replicated disk in one transaction: a clone with its secret, its primary
// role and, with a mount point, a Physical Disk. All of them are to be online. It first asks both
// nodes whether they can keep a copy, and does not wait for the start.
func (s *Session) ReplicateDisk(req drbd.CreateRequest) (*drbd.CreateResult, error) {
	s.ask("%s", describeReplication(&req))
	if err := s.requireAll(); err != nil {
		return nil, err
	}
	properties, err := replicationProperties(&req)
	if err != nil {
		return nil, err
	}
	req.Group = cmp.Or(req.Group, clones.RoleName(req.Name))
	e := &cloneEdit{
		Session: s, online: true, reserved: []string{req.Group, clones.RoleName(req.Name), drbd.MountName(req.Name)},
		Change: &clones.Change{Verb: clones.Create, Name: req.Name, Type: drbd.Type, InstancesOnly: true, Properties: properties},
	}
	disk := newDiskPlan(e)
	if err = e.prepare(); err != nil {
		return nil, err
	}
	primary := &creation{Session: s}
	if err = s.View(func(tx *registry.Tx) error { return disk.planPrimary(tx, primary, &req) }); err != nil {
		return nil, err
	}
	votes, err := s.db.Quorum()
	if err == nil {
		err = s.Update(func(tx *registry.Tx) error { return e.createWith(tx, primary) })
	}
	if err != nil {
		return nil, err
	}
	l := &disk.will
	return &drbd.CreateResult{
		Name: req.Name, Group: req.Group, Device: drbd.DevicePath(l.minor), Devices: l.devices(), Size: l.size, Port: l.port,
		Warning: witnessWarning(votes),
	}, nil
}

func describeReplication(r *drbd.CreateRequest) string {
	details := slices.Clone(r.Devices)
	if r.Adopt != "" {
		details = append(details, "adopt "+r.Adopt)
	}
	return withDetails("create replicated disk "+r.Name, details)
}

// replicationProperties returns the properties that the fields of a request stand for.
func replicationProperties(r *drbd.CreateRequest) ([]bulk.Property, error) {
	if r.MountPoint != "" && strings.EqualFold(r.FileSystem, drbd.NoFileSystem) {
		return nil, refusef(win32.ErrInvalidParameter, "a disk without a file system cannot be mounted: leave the mount point out")
	}
	if strings.ContainsRune(r.MountPoint+strings.Join(slices.Concat(r.Devices, r.Addresses), ""), 0) {
		return nil, refusef(win32.ErrInvalidParameter, "paths and addresses must not contain the character NUL")
	}
	list, err := givenTexts(map[string]string{drbd.PropFileSystem: r.FileSystem, drbd.PropAdopt: r.Adopt})
	return append(list,
		listProperty(drbd.PropDevices, r.Devices), listProperty(drbd.PropAddresses, r.Addresses), numberProperty(drbd.PropPort, r.Port)), err
}

// planPrimary adds the role, a missing group and the Physical Disk to a creation, and validates them.
func (d *diskPlan) planPrimary(tx *registry.Tx, c *creation, req *drbd.CreateRequest) error {
	add := func(o *bulk.Object) { c.objects = append(c.objects, &newObject{Object: o, id: schema.NewID()}) }
	g, err := d.lookup(tx, schema.ClassGroup, req.Group)
	if err == nil {
		err = d.joinGroup(tx, g)
	}
	if errors.Is(err, win32.ErrGroupNotFound) {
		add(&bulk.Object{Ref: bulk.Ref{Class: bulk.ClassGroup, Name: req.Group}})
	} else if err != nil {
		return err
	}
	role := clones.RoleName(req.Name)
	add(&bulk.Object{
		Ref: bulk.Ref{Class: bulk.ClassResource, Name: role}, Group: req.Group, Type: clones.RoleType,
		Properties: []bulk.Property{textProperty(clones.RoleProperty, req.Name)},
	})
	if req.MountPoint != "" {
		list := []bulk.Property{textProperty("Device", drbd.DevicePath(d.will.minor)), textProperty("MountPoint", req.MountPoint)}
		if req.Adopt == "" || req.FileSystem != "" { // otherwise it is unknown
			list = append(list, textProperty("FileSystem", d.will.fileSystem))
		}
		add(&bulk.Object{
			Ref: bulk.Ref{Class: bulk.ClassResource, Name: drbd.MountName(req.Name)}, Group: req.Group, Type: TypePhysicalDisk,
			Dependencies: [][]string{{role}}, Properties: list,
		})
	}
	return c.validate(tx)
}

// joinGroup makes the disk start on the node of a group, if that gets a copy. It refuses a group that
// cannot move, or that the role would take from its node.
func (d *diskPlan) joinGroup(tx *registry.Tx, g *entry) error {
	clone, errClone := cloneHolding(tx, g)
	live, errLive := d.liveGroup(tx, g)
	owner, errOwner := d.owner(tx, g)
	switch err := cmp.Or(errClone, errLive, errOwner); {
	case err != nil:
		return err
	case clone != "":
		return refusef(win32.ErrInvalidParameter, "group %q holds an instance of clone %q, and cannot move: name another group", g.name, clone)
	case len(g.members) > 0 && live.State != failover.GroupOffline && d.will.on(owner.Name) < 0:
		return refusef(win32.ErrInvalidState, "group %q runs on %s, which gets no copy: first run clusctl group move %[1]q %[3]s",
			g.name, owner.Name, d.will.copies[0].Node)
	}
	d.first = max(d.will.on(owner.Name), 0)
	return nil
}

// witnessWarning returns "" if the cluster keeps its quorum after the loss of any one node.
func witnessWarning(q quorum.Quorum) string {
	const enough = 3
	if voters := slices.DeleteFunc(slices.Clone(q.Votes), func(v quorum.Vote) bool { return !v.Weight || v.Leaving }); len(voters) >= enough {
		return ""
	}
	return "the cluster has no witness or third voter, so the loss of one node can stop the disk on both: see clusctl quorum --help"
}
