package admin

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/clusdb/sd"
	"clusd/internal/api/clones"
	"clusd/internal/api/removal"
	"clusd/internal/api/restypes"
	"clusd/internal/cluster/clonestore"
	"clusd/opnums/win32"
)

// This file chooses the objects of a removal. The cluster does not record which request has created
// an object, so they are found by the names, types and dependencies that the creation gives them.

// remover holds the objects of one removal, as one transaction has read them.
type remover struct {
	*Session
	plan removal.Plan

	clone     *clonestore.Clone
	instances []member
	resources []member // the others, with dependents before their providers
	groups    []*entry // they are deleted too
}

// prepare chooses the objects, and refuses a removal that would harm any other.
func (r *remover) prepare(tx *registry.Tx, req removal.Request) (err error) {
	r.plan = removal.Plan{Resources: []string{}, Groups: []string{}, Notes: []string{}}
	switch req.Kind {
	case removal.Database:
		err = r.chooseDatabase(tx, req.Name)
	case removal.FileServer:
		err = r.chooseFileServer(tx, req.Name)
	case removal.Disk:
		err = r.chooseDisk(tx, req.Name)
	default:
		err = refusef(win32.ErrInvalidParameter, "%.40q is nothing that the cluster can remove", req.Kind)
	}
	if err != nil {
		return err
	}
	for _, m := range slices.Concat(r.resources, r.instances) {
		if err = r.check(tx, m, req.Kind); err != nil {
			return err
		}
	}
	for _, m := range r.resources {
		if req.Only != nil && !contains(req.Only, m.name) {
			return refusef(win32.ErrInvalidState, "%s %q has changed, and resource %q would be deleted too: check that, and try again", req.Kind, r.plan.Name, m.name)
		}
	}
	for _, g := range r.groups {
		if err = r.notFollowed(tx, g.id, g.name); err != nil {
			return err
		}
	}
	r.describe()
	return nil
}

// check refuses a resource that cannot be deleted, and notes one that has yet to stop.
func (r *remover) check(tx *registry.Tx, m member, kind removal.Kind) error {
	for _, id := range m.deps.dependents(m.id) {
		if !r.has(id) {
			return refusef(win32.ErrDependentResourceExists, "resource %q depends on %q, which belongs to %s %q: delete that resource or its dependency first",
				r.resourceName(id), m.name, kind, r.plan.Name)
		}
	}
	core, err := isCore(tx, m.entry)
	if err != nil {
		return err
	}
	live, err := r.liveResource(tx, m.entry)
	switch {
	case err != nil:
		return err
	case core:
		return refusef(win32.ErrCoreResource, "the cluster needs its core resource %q: leave it in place", m.name)
	case live.Locked:
		return refusef(win32.ErrClusterResourceLockedStatus, "resource %q is in locked mode: wait until the client that locked it unlocks it", m.name)
	case live.Blocked != "":
		return refusef(win32.ErrResourceOnline, "%q cannot be stopped (%s); fix the cause or restart its node", m.name, live.Blocked)
	case !stopped(live.State) || live.At != nil:
		r.plan.Running = append(r.plan.Running, m.name)
	}
	return nil
}

// describe completes the plan.
func (r *remover) describe() {
	for _, g := range r.groups {
		r.plan.Groups = append(r.plan.Groups, g.name)
	}
	var staying []*entry
	for _, m := range r.resources {
		r.plan.Resources = append(r.plan.Resources, m.name)
		if !hasEntry(r.groups, m.group) {
			staying = append(staying, m.group)
		}
	}
	for _, g := range slices.CompactFunc(staying, func(a, b *entry) bool { return a.id == b.id }) {
		if others := r.others(g); others != nil {
			r.note("Group %q stays, with %s.", g.name, listOf(others, func(id string) string { return strconv.Quote(r.resourceName(id)) }))
		} else {
			r.note("Group %q stays, without resources.", g.name)
		}
	}
}

func (r *remover) note(format string, args ...any) {
	r.plan.Notes = append(r.plan.Notes, fmt.Sprintf(format, args...))
}

// has reports whether the removal deletes the resource with an ID.
func (r *remover) has(id string) bool {
	is := func(m member) bool { return registry.SameName(m.id, id) }
	return slices.ContainsFunc(r.resources, is) || slices.ContainsFunc(r.instances, is)
}

// others returns the IDs of the resources that stay in a group, or nil.
func (r *remover) others(g *entry) (ids []string) {
	for _, id := range g.members {
		if !r.has(id) {
			ids = append(ids, id)
		}
	}
	return ids
}

// membersByID looks up resources with their groups. It leaves out those that do not exist.
func (r *remover) membersByID(tx *registry.Tx, ids ...string) (list []member, _ error) {
	resources, err := r.catalog(tx, schema.ClassResource)
	if err != nil {
		return nil, err
	}
	for _, id := range ids {
		e, exists := resources.id(id)
		if !exists {
			continue
		}
		m, failed := r.member(tx, Object{LevelAll, schema.ClassResource, e.key, e.id})
		if failed != nil {
			return nil, failed
		}
		list = append(list, m)
	}
	return list, nil
}

// chooseClone chooses a clone with its roles, and the resource that was created to depend on one.
func (r *remover) chooseClone(tx *registry.Tx, c *clonestore.Clone) error {
	r.clone = c
	r.plan.Name = c.Name
	r.plan.Clone = c.Name
	byClone, err := r.rolesByClone(tx)
	if err != nil {
		return err
	}
	roles := byClone[registry.FoldName(c.Name)]
	if err = r.notNeeded(tx, c, roles, r.groups...); err != nil {
		return err
	}
	if err = (&cloneEdit{Session: r.Session}).setUnused(tx, c); err != nil {
		return err
	}
	var ids []string
	for _, i := range c.Instances {
		ids = append(ids, i.Resource)
	}
	if r.instances, err = r.membersByID(tx, ids...); err != nil {
		return err
	}
	for _, role := range roles {
		if err = r.chooseRole(tx, role); err != nil {
			return err
		}
	}
	return r.noteData(tx)
}

func (r *remover) chooseRole(tx *registry.Tx, e *entry) error {
	role, err := r.member(tx, Object{LevelAll, schema.ClassResource, e.key, e.id})
	if err != nil {
		return err
	}
	dependents, err := r.membersByID(tx, role.deps.dependents(role.id)...)
	if err != nil {
		return err
	}
	for _, m := range dependents {
		if rulesOf(r.clone.Type).createdWith(r.clone.Name, m.entry) && !r.has(m.id) {
			r.resources = append(r.resources, m)
		}
	}
	r.resources = append(r.resources, role)
	if registry.SameName(role.group.name, clones.RoleName(r.clone.Name)) && r.others(role.group) == nil {
		r.groups = append(r.groups, role.group)
	}
	return nil
}

// noteData says where the data of the clone stays, as far as the caller may read its properties.
func (r *remover) noteData(tx *registry.Tx) error {
	key, err := optionalKey(tx, clonestore.KeyClones, r.clone.Name, clonestore.KeyTemplate, schema.KeyParameters)
	if err != nil {
		return err
	}
	readable, err := r.keyAllows(tx, key, sd.KeyQueryValue)
	if err != nil || !readable {
		r.note("The data stays on the nodes.")
		return err
	}
	notes, err := rulesOf(r.clone.Type).keptData(tx, r.clone)
	r.plan.Notes = append(r.plan.Notes, notes...)
	return err
}

func (r *remover) chooseDatabase(tx *registry.Tx, name string) error {
	c, err := findClone(tx, name)
	if err != nil {
		return err
	}
	if err = clones.RequireDatabase(c.Name, c.Type); err != nil {
		return err
	}
	if err = r.chooseReaders(tx, c.Name); err != nil {
		return err
	}
	return r.chooseClone(tx, c)
}

func hasEntry(list []*entry, e *entry) bool {
	return slices.ContainsFunc(list, func(other *entry) bool { return other.id == e.id })
}

// chooseDisk chooses a replicated disk, or else a Physical Disk.
func (r *remover) chooseDisk(tx *registry.Tx, name string) error {
	all, err := clonestore.List(tx)
	if err != nil {
		return err
	}
	for _, c := range all {
		if registry.SameName(c.Name, name) && restypes.Find(c.Type).ReplicatesDisk {
			return r.chooseClone(tx, c)
		}
	}
	disk, err := r.lookup(tx, schema.ClassResource, name)
	if errors.Is(err, win32.ErrResourceNotFound) || err == nil && !registry.SameName(disk.kind, TypePhysicalDisk) {
		return refusef(win32.ErrResourceNotFound, "there is no disk %.256q: name a replicated disk or a Physical Disk", name)
	}
	if err != nil {
		return err
	}
	r.plan.Name = disk.name
	r.note("The data stays on the disk.")
	r.resources, err = r.membersByID(tx, disk.id)
	return err
}

// isAddressType reports whether the resources of a type are IP addresses.
func isAddressType(kind string) bool {
	return strings.EqualFold(kind, "IP Address") || strings.EqualFold(kind, "IPv6 Address")
}
