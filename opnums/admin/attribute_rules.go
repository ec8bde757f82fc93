package admin

import (
	"cmp"
	"errors"
	"strings"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/internal/api/attribute"
	"clusd/internal/api/clones"
	"clusd/internal/cluster/clonestore"
	"clusd/opnums/property"
	"clusd/opnums/win32"
)

// This file validates the conditions of groups and clones, and keeps the connectivity checks that
// they rely on.

// checkConditions validates the conditions among the private properties of a group.
func checkConditions(list []property.Assignment) error {
	for _, a := range list {
		if a.Name != attribute.NeedsProperty && a.Name != attribute.PrefersProperty {
			continue
		}
		if err := attribute.ValidateConditions(registry.DecodeMultiSZ(a.Data)); err != nil {
			return refusef(win32.ErrInvalidParameter, "property %s: %v", a.Name, err)
		}
	}
	return nil
}

// writeConditions stores the conditions of a clone, if the change has any.
func (e *cloneEdit) writeConditions(tx *registry.Tx, c *clonestore.Clone) error {
	if e.NeedsAttributes == nil {
		return nil
	}
	list := *e.NeedsAttributes
	if err := attribute.ValidateConditions(list); err != nil {
		return refusef(win32.ErrInvalidParameter, "needsAttributes of clone %q: %v", c.Name, err)
	}
	if len(list) > 0 {
		if !e.db.AllKnow(registry.SecretsVersion) {
			return refusef(win32.ErrClusterUpgradeIncompatible, "needsAttributes needs a newer version of clusd on every node: upgrade the nodes first")
		}
		tx.Requires(registry.SecretsVersion)
	}
	return tx.SetStrings(c.Key, attribute.NeedsProperty, list)
}

// validateCheck refuses a second check for one attribute. It also refuses to take away an attribute
// that a group or clone needs: its condition would then hold nowhere, and it would stop.
func (e *cloneEdit) validateCheck(tx *registry.Tx) error {
	if !registry.SameName(e.Type, attribute.CheckType) {
		return nil
	}
	all, err := clonestore.List(tx)
	was, others := "", map[string]string{}
	for _, c := range all {
		switch check, failed := c.Check(tx); {
		case check == nil:
			err = cmp.Or(err, failed)
		case registry.SameName(c.Name, e.Change.Name):
			was = check.Attribute
		default:
			others[check.Attribute] = c.Name
		}
	}
	will := cmp.Or(was, attribute.DefaultCheckAttribute)
	for _, a := range e.properties[property.Private] {
		if registry.SameName(a.Name, attribute.CheckAttribute) {
			will = cmp.Or(strings.ToLower(registry.DecodeSZ(a.Data)), attribute.DefaultCheckAttribute)
		}
	}
	switch {
	case err != nil:
		return err
	case others[will] != "" && will != was:
		return refusef(win32.ErrInvalidParameter, "connectivity check %q already sets the attribute %s: give this one another Attribute", others[will], will)
	case was == "" || will == was && e.Verb != clones.Delete:
		return nil
	}
	return e.notRead(tx, all, was)
}

// notRead returns a refusal if a group or another clone needs an attribute of the changed check.
func (e *cloneEdit) notRead(tx *registry.Tx, all []*clonestore.Clone, name string) error {
	check := func(noun, object string, key registry.KeyID) error {
		list, err := tx.Strings(key, attribute.NeedsProperty)
		if attribute.Reads(list, name) {
			return refusef(win32.ErrDirNotEmpty, "%s %q needs the attribute %s of connectivity check %q: remove that condition first", noun, object, name, e.Change.Name)
		}
		return err
	}
	groups, err := e.catalog(tx, schema.ClassGroup)
	if err != nil {
		return err
	}
	for g := range groups.entries() {
		key, failed := tx.OpenKey(g.key, schema.KeyParameters)
		if failed == nil {
			failed = check("group", g.name, key)
		}
		if failed != nil && !errors.Is(failed, registry.ErrNotFound) {
			return failed
		}
	}
	for _, c := range all {
		if !registry.SameName(c.Name, e.Change.Name) {
			err = cmp.Or(err, check("clone", c.Name, c.Key))
		}
	}
	return err
}

// excludedInstance reports whether the conditions of its clone keep an instance off its node.
func (l *cloneLister) excludedInstance(r *entry) bool {
	groups, err := l.catalog(l.tx, schema.ClassGroup)
	if !l.ok(err) {
		return false
	}
	g, held := groups.holderOf(r.id)
	if !held {
		return false
	}
	live, err := l.liveGroup(l.tx, g)
	return l.ok(err) && live.Unmet != nil && live.Unmet.Excluded
}
