package topologystore

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strings"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/internal/api/names"
	"clusd/internal/api/topology"
)

// tree is the stored fault domains.
type tree struct {
	topology.Config
	stored map[string]bool           // by ID: the domains that have a key
	nodes  map[string]registry.KeyID // by ID
}

func readTree(tx *registry.Tx) (*tree, error) {
	t := &tree{stored: map[string]bool{}, nodes: map[string]registry.KeyID{}}
	err := eachKey(tx, schema.KeyFaultDomains, func(id string, v *values) {
		d := topology.Domain{
			ID: id, Name: v.text(schema.ValName), Type: topology.DomainType(v.number(schema.ValType, 0)), Parent: v.text(schema.ValParent),
			Description: v.text(schema.ValDescription), Location: v.text(schema.ValLocation),
		}
		if d.Name != "" && d.Type.Contains() && t.Domain(d.Name) == nil {
			t.Domains, t.stored[id] = append(t.Domains, d), true
		}
	})
	if err != nil {
		return nil, err
	}
	for i := range t.Domains {
		d := &t.Domains[i]
		parent := t.Domain(d.Parent)
		if d.Parent = ""; parent != nil && parent.Type < d.Type {
			d.Parent = parent.Name
		}
	}
	nodes, err := schema.Nodes(tx)
	var leaves []topology.Domain
	for _, n := range nodes {
		v := values{tx: tx, key: n.Key}
		d := topology.Domain{
			ID: cmp.Or(n.Instance, derivedID(fmt.Sprint("node ", n.ID))), Name: n.Name, Type: topology.Node,
			Parent: t.innermost(v.list(schema.ValFaultDomain)), Description: v.text(schema.ValDescription), Location: v.text(schema.ValLocation),
		}
		leaves, t.nodes[d.ID], err = append(leaves, d), n.Key, cmp.Or(err, v.err)
	}
	t.Domains = append(t.Domains, leaves...)
	return t, err
}

// innermost returns the name of the last domain on a node's path. It adds the domains that have no
// key, because a client has written the path directly.
func (t *tree) innermost(path []string) (name string) {
	byType := make(map[topology.DomainType]string)
	for _, entry := range slices.Backward(path) { // the first entry of a type counts
		word, value, _ := strings.Cut(entry, ":")
		if kind, err := topology.ParseDomainType(strings.TrimSpace(word)); err == nil {
			byType[kind] = strings.TrimSpace(value)
		}
	}
	for _, kind := range []topology.DomainType{topology.Site, topology.Rack, topology.Chassis} {
		switch d := t.Domain(byType[kind]); {
		case byType[kind] == "":
		case d == nil:
			t.Domains = append(t.Domains, topology.Domain{ID: derivedID(names.Fold(byType[kind])), Name: byType[kind], Type: kind, Parent: name})
			name = byType[kind]
		case d.Type == kind:
			name = d.Name
		}
	}
	return name
}

// derivedID returns an ID that is the same on every node, for an object that has none stored.
func derivedID(name string) string {
	b := sha256.Sum256([]byte(name))
	return fmt.Sprintf("%x-%x-%x-%x-%x", b[:4], b[4:6], b[6:8], b[8:10], b[10:16])
}

// write stores the differences between t and next.
func (t *tree) write(tx *registry.Tx, next *topology.Config) error {
	before, kept := map[string]*topology.Domain{}, map[string]bool{}
	for i := range t.Domains {
		before[t.Domains[i].ID] = &t.Domains[i]
	}
	for i := range next.Domains {
		d := &next.Domains[i]
		d.ID = cmp.Or(d.ID, schema.NewID())
		kept[d.ID] = true
	}
	var errs []error
	renamed := map[string]string{} // sites, by folded former name
	for i := range next.Domains {
		d := &next.Domains[i]
		was := cmp.Or(before[d.ID], &topology.Domain{})
		switch {
		case d.Type == topology.Node:
			errs = append(errs, t.writeNode(tx, was, d, next.Path(d)))
		case !t.stored[d.ID] || *was != *d || parentID(&t.Config, was) != parentID(next, d):
			errs = append(errs, schema.CreateObject(tx, schema.KeyFaultDomains, d.ID, schema.ValName, d.Name, schema.ValType, uint32(d.Type),
				schema.ValParent, parentID(next, d), schema.ValDescription, d.Description, schema.ValLocation, d.Location))
		}
		if was.Type == topology.Site && was.Name != d.Name {
			renamed[names.Fold(was.Name)] = d.Name
		}
	}
	for i := range t.Domains {
		if id := t.Domains[i].ID; t.stored[id] && !kept[id] {
			errs = append(errs, tx.DeleteTree(registry.Root, schema.KeyFaultDomains+`\`+id))
		}
	}
	return cmp.Or(cmp.Or(errs...), renameSites(tx, renamed))
}

func parentID(c *topology.Config, d *topology.Domain) string {
	return cmp.Or(c.Domain(d.Parent), &topology.Domain{}).ID
}

func (t *tree) writeNode(tx *registry.Tx, was, d *topology.Domain, path []string) (err error) {
	key := t.nodes[d.ID]
	if !slices.Equal(t.Path(was), path) {
		err = tx.SetStrings(key, schema.ValFaultDomain, path)
	}
	if was.Description != d.Description {
		err = errors.Join(err, tx.SetString(key, schema.ValDescription, d.Description))
	}
	if was.Location != d.Location {
		err = errors.Join(err, tx.SetString(key, schema.ValLocation, d.Location))
	}
	return err
}

// renameSites updates PreferredSite of the cluster and of all groups.
func renameSites(tx *registry.Tx, renamed map[string]string) error {
	if len(renamed) == 0 {
		return nil
	}
	site, err := tx.String(registry.Root, schema.ValPreferredSite)
	if name := renamed[names.Fold(site)]; err == nil && name != "" {
		err = tx.SetString(registry.Root, schema.ValPreferredSite, name)
	}
	if err != nil {
		return err
	}
	return eachKey(tx, schema.KeyGroups, func(_ string, v *values) {
		old := v.list(schema.ValPreferredSite)
		sites := make([]string, len(old))
		for i, name := range old {
			sites[i] = cmp.Or(renamed[names.Fold(name)], name)
		}
		if !slices.Equal(old, sites) {
			v.err = tx.SetStrings(v.key, schema.ValPreferredSite, sites)
		}
	})
}
