// Package topologystore keeps affinity rules and fault domains in the cluster registry. Clients can write
// anything there, so it reads leniently, and it writes only what a change alters.
package topologystore

import (
	"errors"
	"slices"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/internal/api/topology"
)

// Groups translates between the names and the IDs of groups.
type Groups interface {
	// Find returns the name and ID of the group with a name or ID, or empty strings.
	Find(nameOrID string) (name, id string)
}

// Read returns the stored configuration.
func Read(tx *registry.Tx, groups Groups) (*topology.Config, error) {
	rules, err := readRules(tx, groups)
	if err != nil {
		return nil, err
	}
	t, err := readTree(tx)
	if err != nil {
		return nil, err
	}
	t.Rules = rules
	t.Sort()
	return &t.Config, nil
}

// Apply validates a change and writes it.
func Apply(tx *registry.Tx, groups Groups, change *topology.Change) error {
	rules, err := readRules(tx, groups)
	if err != nil {
		return err
	}
	old, err := readTree(tx)
	if err != nil {
		return err
	}
	old.Rules = rules
	next, err := old.Apply(change, func(group string) string {
		name, _ := groups.Find(group)
		return name
	})
	if err != nil {
		return err
	}
	if len(change.Domains) > 0 || change.OnlyDomains {
		if err = old.write(tx, next); err != nil {
			return err
		}
	}
	return writeRules(tx, groups, &old.Config, next)
}

// values reads the values of a key, and keeps the first error.
type values struct {
	tx  *registry.Tx
	key registry.KeyID
	err error
}

func (v *values) text(name string) (s string) {
	if v.err == nil {
		s, v.err = v.tx.String(v.key, name)
	}
	return s
}

func (v *values) list(name string) (list []string) {
	if v.err == nil {
		list, v.err = v.tx.Strings(v.key, name)
	}
	return list
}

func (v *values) number(name string, absent uint32) (n uint32) {
	if v.err == nil {
		n, v.err = v.tx.DWord(v.key, name, absent)
	}
	return n
}

// eachKey calls read for each sub-key of a container, which need not exist.
func eachKey(tx *registry.Tx, container string, read func(name string, v *values)) error {
	top, err := tx.OpenKey(registry.Root, container)
	if errors.Is(err, registry.ErrNotFound) {
		return nil
	}
	if err != nil {
		return err
	}
	for k, err := range tx.SubKeys(top) {
		if err != nil {
			return err
		}
		v := values{tx: tx, key: k.ID}
		if read(k.Name, &v); v.err != nil {
			return v.err
		}
	}
	return nil
}

func readRules(tx *registry.Tx, groups Groups) ([]topology.Rule, error) {
	rules := []topology.Rule{}
	err := eachKey(tx, schema.KeyAffinityRules, func(name string, v *values) {
		r := topology.Rule{
			Name: name, Type: topology.RuleType(v.number(schema.ValRuleType, 0)), Groups: []string{},
			Enabled: v.number(schema.ValEnabled, 1) != 0, Soft: v.number(schema.ValSoft, 0) != 0,
		}
		for _, id := range v.list(schema.ValGroups) {
			if group, found := groups.Find(id); registry.SameName(found, id) { // the planner ignores a name
				r.Groups = append(r.Groups, group)
			}
		}
		rules = append(rules, r)
	})
	return rules, err
}

func writeRules(tx *registry.Tx, groups Groups, old, next *topology.Config) error {
	for _, r := range old.Rules {
		if next.Rule(r.Name) == nil {
			if err := tx.DeleteTree(registry.Root, schema.KeyAffinityRules+`\`+r.Name); err != nil {
				return err
			}
		}
	}
	bit := map[bool]uint32{true: 1}
	for _, r := range next.Rules {
		was := old.Rule(r.Name)
		if was != nil && was.Type == r.Type && was.Enabled == r.Enabled && was.Soft == r.Soft && slices.Equal(was.Groups, r.Groups) {
			continue
		}
		ids := make([]string, len(r.Groups))
		for i, name := range r.Groups {
			_, ids[i] = groups.Find(name)
		}
		err := schema.CreateObject(tx, schema.KeyAffinityRules, r.Name, schema.ValName, r.Name, schema.ValRuleType, uint32(r.Type),
			schema.ValEnabled, bit[r.Enabled], schema.ValSoft, bit[r.Soft], schema.ValGroups, ids)
		if err != nil {
			return err
		}
	}
	return nil
}
