package admin

import (
	"slices"
	"strings"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/internal/api/fileserver"
)

// chooseFileServer chooses a File Server with its shares. Its name, its addresses, its disk and its
// group go too if they are named as at a creation, and if no other resource needs them.
func (r *remover) chooseFileServer(tx *registry.Tx, name string) error {
	found, err := r.findFileServer(tx, name)
	if err != nil {
		return err
	}
	server, err := r.member(tx, Object{LevelAll, schema.ClassResource, found.key, found.id})
	if err != nil {
		return err
	}
	r.plan.Name = fileserver.NameOf(server.name)
	r.note("The files stay on the disk, and so do the users and a membership in a domain.")
	dependents, err := r.membersByID(tx, server.deps.dependents(server.id)...)
	if err != nil {
		return err
	}
	r.resources = slices.DeleteFunc(dependents, func(m member) bool { return !registry.SameName(m.kind, fileserver.ShareType) })
	r.resources = append(r.resources, server)
	providers, err := r.membersByID(tx, server.deps.providers(server.id).Members()...)
	if err != nil {
		return err
	}
	for _, m := range providers {
		if registry.SameName(m.kind, TypeNetworkName) && registry.SameName(m.name, r.plan.Name) && r.isUnused(m) {
			if err = r.chooseNetworkName(tx, m); err != nil {
				return err
			}
		}
	}
	return r.chooseOwnGroup(tx, server.group, providers)
}

// isUnused reports whether a resource is not chosen yet, and all its dependents are.
func (r *remover) isUnused(m member) bool {
	return !r.has(m.id) && !slices.ContainsFunc(m.deps.dependents(m.id), func(id string) bool { return !r.has(id) })
}

// chooseNetworkName chooses the name of a file server with its addresses. An address that has a
// provider stays, because it serves that one too, as it does an NFS Share.
func (r *remover) chooseNetworkName(tx *registry.Tx, name member) error {
	r.resources = append(r.resources, name)
	providers, err := r.membersByID(tx, name.deps.providers(name.id).Members()...)
	for _, m := range providers {
		created := strings.HasPrefix(strings.TrimPrefix(m.name, r.plan.Name+" "), "IP Address ")
		if created && isAddressType(m.kind) && r.isUnused(m) && len(m.deps.providers(m.id)) == 0 {
			r.resources = append(r.resources, m)
		}
	}
	return err
}

// chooseOwnGroup chooses a group that was created for the file server, if nothing else is left in
// it than the Physical Disk that was created for a shared device.
func (r *remover) chooseOwnGroup(tx *registry.Tx, g *entry, providers []member) error {
	kind, err := tx.DWord(g.key, schema.ValGroupType, schema.GroupTypeUnknown)
	if err != nil || kind != fileserver.GroupType || !registry.SameName(g.name, r.plan.Name) {
		return err
	}
	for _, m := range providers {
		created := registry.SameName(m.kind, TypePhysicalDisk) && registry.SameName(m.name, fileserver.DiskName(r.plan.Name))
		if created && !r.has(m.id) && len(r.others(g)) == 1 {
			r.resources = append(r.resources, m)
		}
	}
	if r.others(g) == nil {
		r.groups = append(r.groups, g)
	}
	return nil
}
