package admin

import (
	"errors"
	"slices"
	"strconv"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/internal/api/bulk"
	"clusd/internal/api/claims"
	"clusd/internal/api/proptable"
	"clusd/internal/cluster/claimindex"
	"clusd/internal/cluster/clonestore"
	"clusd/opnums/property"
	"clusd/opnums/proplist"
	"clusd/opnums/win32"
)

// This file refuses properties that give a resource an address, a disk or another thing that a node
// or another resource has. Package claims has the rule.

// claimIndex returns the engine's index of claims, or a new one if the engine keeps none.
func (c *Cluster) claimIndex() *claimindex.Index {
	if e, ok := c.engine.(interface{ Claims() *claimindex.Index }); ok {
		return e.Claims()
	}
	index := claimindex.New(c.db, c.engine.ViewResource)
	index.Fallbacks = c.db.Fallbacks()
	return index
}

// changeOf returns the change that stores private properties. id is "" for a new resource. ok is
// false if the properties cannot affect a claim.
func changeOf(id, name, kind string, list []property.Assignment) (change claimindex.Change, ok bool) {
	change = claimindex.Change{ID: id, Name: name, Type: kind, Set: map[string]string{}}
	for _, a := range list {
		switch {
		case !claims.Reads(kind, a.Name):
		case a.Data == nil, a.Secret: // the registry does not hold a secret
			change.Reset = append(change.Reset, a.Name)
		default:
			change.Set[a.Name] = claimindex.Text(a.Type, a.Data)
		}
	}
	return change, len(change.Set)+len(change.Reset) > 0
}

func (s *Session) judgeClaims(changes []claimindex.Change) (verdicts []claimindex.Verdict, err error) {
	if len(changes) == 0 {
		return nil, nil
	}
	err = s.claims.View(func(v *claimindex.View) (failed error) {
		verdicts, failed = v.Check(changes)
		return failed
	})
	return verdicts, err
}

// takeClaims refuses changes that conflict with another holder. In an update, only one of two
// concurrent requests for a thing succeeds.
func (s *Session) takeClaims(tx *registry.Tx, changes ...claimindex.Change) error {
	verdicts, err := s.judgeClaims(changes)
	if err != nil {
		return err
	}
	for i := range verdicts {
		w := &verdicts[i]
		if w.Conflict != nil {
			if changes[i].ID == "" && changes[i].Clone == "" { // the caller may be creating several
				return refusef(win32.ErrInvalidParameter, "resource %q: %s", changes[i].Name, w.Conflict.Refusal())
			}
			return refusef(win32.ErrInvalidParameter, "%s", w.Conflict.Refusal())
		}
		if !s.updating {
			continue
		}
		if err = w.Guard(tx); err != nil {
			return err
		}
		if changes[i].ID == "" {
			continue
		}
		key, failed := tx.OpenKey(registry.Root, schema.KeyResources+`\`+changes[i].ID)
		if failed != nil {
			return failed
		}
		if err = w.Keep(tx, key, s.engine.ViewResource); err != nil {
			return err
		}
	}
	return nil
}

// claim checks new private properties of the target. Planned changes are checked together, by
// checker.claims or claimAll.
func (x *controlOp) claim(list []property.Assignment) error {
	change, ok := changeOf(x.id, x.name, x.kind, list)
	if !ok || x.planned != nil {
		return nil
	}
	return x.takeClaims(x.tx, change)
}

// claimAll checks the properties of new groups and resources.
func (s *Session) claimAll(tx *registry.Tx, objects []*newObject) error {
	var changes []claimindex.Change
	for _, o := range objects {
		if change, ok := changeOf("", o.Name, o.kind, o.properties[property.Private]); ok && o.group != nil {
			change.Group, change.Owners = o.group.id, o.owners
			changes = append(changes, change)
		}
	}
	return s.takeClaims(tx, changes...)
}

// claimDisk checks the properties of a new Physical Disk.
func (s *Session) claimDisk(tx *registry.Tx, g *entry, name string, list []property.Assignment) error {
	change, _ := changeOf("", name, TypePhysicalDisk, list)
	change.Group = g.id
	return s.takeClaims(tx, change)
}

// claimClusterName checks a new name of the cluster, whose name resource is r.
func (s *Session) claimClusterName(tx *registry.Tx, r *entry, short, full string) error {
	return s.takeClaims(tx, claimindex.Change{ID: r.id, Set: map[string]string{schema.ValName: short, schema.ValDNSName: full}})
}

// claim checks new properties of a clone. Its first instance stands for all.
func (e *cloneEdit) claim(tx *registry.Tx, c *clonestore.Clone) error {
	change, ok := changeOf("", c.Name, c.Type, e.properties[property.Private])
	if !ok {
		return nil
	}
	if change.Clone, change.Owners = c.Name, []string{}; len(c.Instances) > 0 {
		change.ID = c.Instances[0].Resource
	}
	for _, node := range c.Nodes {
		change.Owners = append(change.Owners, strconv.FormatUint(uint64(node), 10))
	}
	err := e.takeClaims(tx, change)
	if errors.Is(err, win32.ErrInvalidParameter) {
		return refusef(win32.ErrInvalidParameter, "%s", causeOf(err))
	}
	return err
}

// claims reports the planned resources that would conflict with a holder or with each other. If the
// client can release claims, it is also told which resources must do that first.
func (c *checker) claims(objects []bulk.Object, releases bool) error {
	var changes []claimindex.Change
	var refs []bulk.Ref
	for i := range objects {
		change, ok, err := c.plannedChange(&objects[i])
		if err != nil {
			return err
		}
		if ok {
			changes, refs = append(changes, change), append(refs, objects[i].Ref)
		}
	}
	verdicts, err := c.judgeClaims(changes)
	for i, w := range verdicts {
		if w.Conflict != nil {
			c.report(refs[i], "%s", w.Conflict.Refusal())
		}
	}
	for i, w := range verdicts {
		if w.Yields && releases {
			c.problems = append(c.problems, bulk.Problem{Ref: refs[i], Release: true})
		} else if w.Yields {
			c.report(refs[i], "another resource is to get what it has: change its properties first")
		}
	}
	return err
}

// plannedChange returns the change that a planned object makes to claims, if any.
func (c *checker) plannedChange(o *bulk.Object) (change claimindex.Change, ok bool, err error) {
	if change, ok, err = c.claimedBy(o); !ok || err != nil {
		return change, false, err
	}
	if o.Group != "" {
		if change.Group, err = c.orderID(bulk.Ref{Class: bulk.ClassGroup, Name: o.Group}); err != nil {
			return change, false, err
		}
	}
	if o.Owners == nil {
		return change, true, nil
	}
	nodes, err := c.allNodes(c.tx)
	change.Owners = []string{}
	for _, n := range nodes {
		if contains(o.Owners, n.Name) {
			change.Owners = append(change.Owners, NodeNumber(n))
		}
	}
	if len(change.Owners) == len(nodes) {
		change.Owners = []string{}
	}
	return change, true, err
}

// claimedBy is plannedChange without the group and the owners.
func (c *checker) claimedBy(o *bulk.Object) (change claimindex.Change, ok bool, err error) {
	list := privateValues(o.Properties)
	if o.Class == bulk.ClassClone {
		change, _ = changeOf("", o.Name, o.Type, list)
		change.Clone = o.Name
		return change, true, rulesOf(o.Type).addClaims(c.tx, &change, list)
	}
	if o.Class != bulk.ClassResource {
		return change, false, nil
	}
	e, err := c.standIn(o)
	if err != nil {
		return change, false, err
	}
	change, ok = changeOf(e.id, e.name, e.kind, c.withUnits(e.kind, list))
	for name, text := range change.Set {
		if address, _, split := proptable.SplitAddress(e.kind, name, text); split {
			change.Set[name] = address
		}
	}
	return change, ok, nil
}

// privateValues returns the private ones of planned properties, unvalidated.
func privateValues(properties []bulk.Property) (list []property.Assignment) {
	for _, p := range properties {
		a := property.Assignment{Name: p.Name, Type: registry.TypeBinary, Data: p.Data}
		switch {
		case !p.Private:
			continue
		case len(p.Data) == 0:
			a.Data = nil
		case slices.Contains([]proplist.Syntax{proplist.SyntaxSZ, proplist.SyntaxExpandSZ}, p.Syntax):
			a.Type = registry.TypeSZ
		case slices.Contains([]proplist.Syntax{proplist.SyntaxDWord, proplist.SyntaxLong}, p.Syntax):
			a.Type = registry.TypeDWord
		case p.Syntax == proplist.SyntaxULarge:
			a.Type = registry.TypeQWord
		case p.Syntax == proplist.SyntaxMultiSZ:
			a.Type = registry.TypeMultiSZ
		}
		list = append(list, a)
	}
	return list
}
