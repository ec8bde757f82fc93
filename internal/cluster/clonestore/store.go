// Package clonestore keeps clones in the registry.
//
// The key Clones\NAME holds the settings of a clone and lists its instances. Its sub-key Template is
// laid out like a resource, and holds the properties that each new instance gets. An instance is an
// ordinary resource in a group of its own, and a group set of the clone's name holds those groups.
package clonestore

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/internal/api/attribute"
	"clusd/internal/api/bulk"
	"clusd/internal/api/clones"
	"clusd/internal/cluster/secrets"
)

// Keys and values of clones.
const (
	KeyClones   = "Clones"
	KeyTemplate = "Template"
	// ValClone names the clone in the key of an instance.
	ValClone = "InstanceOfClone"

	valPromotedMax = "PromotedMax"
	valNotify      = "Notify"
	valNodes       = "Nodes"
	valSet         = "GroupSet"
	valInstances   = "Instances" // each "NODE GROUP RESOURCE [ROLE]", as IDs
)

// Clone is a stored clone.
type Clone struct {
	Key         registry.KeyID
	Name, Type  string
	PromotedMax uint32 // 0: not promotable
	Notify      bool
	Online      bool     // the persistent state of new instances
	Nodes       []uint32 // empty: all
	Set         string   // ID of the group set
	Instances   []Instance

	Lineage []string // the last primary and its heirs, as IDs of instances; empty if there is no record
	byScore *bool
	HadData bool // see NoteData

	NeedsClones     []string // Write leaves it alone
	NeedsAttributes []string // likewise
}

// Instance holds the IDs of a clone's objects on one node.
type Instance struct {
	Node            uint32
	Group, Resource string
	Role            string // only in a clone with several primaries
}

// On returns the instance on a node, and its position. The position is -1 if there is none.
func (c *Clone) On(node uint32) (Instance, int) {
	at := slices.IndexFunc(c.Instances, func(i Instance) bool { return i.Node == node })
	if at < 0 {
		return Instance{}, at
	}
	return c.Instances[at], at
}

// Wants reports whether a node should have an instance.
func (c *Clone) Wants(node uint32) bool { return len(c.Nodes) == 0 || slices.Contains(c.Nodes, node) }

// Find reads a clone. It returns nil if there is none of that name.
func Find(tx *registry.Tx, name string) (*Clone, error) {
	if clones.CheckName(name) != nil {
		return nil, nil //nolint:nilerr // no clone has that name
	}
	key, err := tx.OpenKey(registry.Root, KeyClones+`\`+name)
	if errors.Is(err, registry.ErrNotFound) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	info, err := tx.Key(key)
	if err != nil {
		return nil, err
	}
	return read(tx, key, info.Name)
}

// List reads all clones in the order of their names.
func List(tx *registry.Tx) (list []*Clone, err error) {
	top, err := tx.OpenKey(registry.Root, KeyClones)
	if errors.Is(err, registry.ErrNotFound) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	for k, err := range tx.SubKeys(top) {
		if err != nil {
			return nil, err
		}
		if clones.CheckName(k.Name) != nil { // a client created the key
			continue
		}
		c, err := read(tx, k.ID, k.Name)
		if err != nil {
			return nil, err
		}
		list = append(list, c)
	}
	return list, nil
}

// read reads a clone. It ignores malformed values, because clients can write to the registry.
func read(tx *registry.Tx, key registry.KeyID, name string) (*Clone, error) {
	c := &Clone{Key: key, Name: name}
	for v, err := range tx.Values(key) {
		if err != nil {
			return nil, fmt.Errorf("read clone %s: %w", name, err)
		}
		c.decode(v)
	}
	c.Notify = c.Notify && !c.KeepsRecord() // its instances watch the cluster themselves
	return c, nil
}

// decode takes one value of a clone's key.
func (c *Clone) decode(v registry.Value) {
	is := func(name string, t registry.ValueType) bool { return v.Type == t && registry.SameName(v.Name, name) }
	var number uint32
	for i, b := range v.Data[:min(len(v.Data), 4)] {
		number |= uint32(b) << (8 * i)
	}
	switch {
	case is(schema.ValType, registry.TypeSZ):
		c.Type = registry.DecodeSZ(v.Data)
	case is(valSet, registry.TypeSZ):
		c.Set, _, _ = strings.Cut(registry.DecodeSZ(v.Data), `\`)
	case is(valPromotedMax, registry.TypeDWord):
		c.PromotedMax = min(number, clones.MaxPromoted)
	case is(valNotify, registry.TypeDWord):
		c.Notify = number != 0
	case is(schema.ValPersistentState, registry.TypeDWord):
		c.Online = number != 0
	case is(valNodes, registry.TypeMultiSZ):
		for _, text := range registry.DecodeMultiSZ(v.Data) {
			n, _ := strconv.ParseUint(text, 10, 32) // 0 is no node
			c.Nodes = append(c.Nodes, uint32(n))
		}
	case is(schema.ValNeedsClones, registry.TypeMultiSZ):
		c.NeedsClones = registry.DecodeMultiSZ(v.Data)
	case is(valLineage, registry.TypeMultiSZ):
		c.Lineage = registry.DecodeMultiSZ(v.Data)
	case is(valHadData, registry.TypeDWord):
		c.HadData = number != 0
	case is(valPromoteByScore, registry.TypeDWord):
		c.byScore = new(number != 0)
	case is(attribute.NeedsProperty, registry.TypeMultiSZ):
		c.NeedsAttributes = registry.DecodeMultiSZ(v.Data)
	case is(valInstances, registry.TypeMultiSZ):
		for _, line := range registry.DecodeMultiSZ(v.Data) {
			c.decodeInstance(line)
		}
	}
}

func (c *Clone) decodeInstance(line string) {
	const maxInstances = 1024
	words := append(strings.Fields(line), "")
	if len(words) < 4 || len(c.Instances) == maxInstances || strings.Contains(line, `\`) {
		return
	}
	n, err := strconv.ParseUint(words[0], 10, 32)
	if _, at := c.On(uint32(n)); err == nil && at < 0 {
		c.Instances = append(c.Instances, Instance{Node: uint32(n), Group: words[1], Resource: words[2], Role: words[3]})
	}
}

// Write stores the settings and the list of instances. It creates the key of a new clone.
func (c *Clone) Write(tx *registry.Tx) (err error) {
	tx.Requires(registry.AffinityVersion)
	if c.Key, _, err = tx.CreateKey(registry.Root, KeyClones+`\`+c.Name, nil); err != nil {
		return err
	}
	var nodes, instances []string
	for _, n := range c.Nodes {
		nodes = append(nodes, number(n))
	}
	for _, i := range c.Instances {
		instances = append(instances, strings.TrimSpace(strings.Join([]string{number(i.Node), i.Group, i.Resource, i.Role}, " ")))
	}
	return errors.Join(
		tx.SetString(c.Key, schema.ValType, c.Type), tx.SetDWord(c.Key, valPromotedMax, c.PromotedMax),
		tx.SetDWord(c.Key, valNotify, bit(c.Notify)), tx.SetDWord(c.Key, schema.ValPersistentState, bit(c.Online)),
		tx.SetStrings(c.Key, valNodes, nodes), tx.SetString(c.Key, valSet, c.Set), tx.SetStrings(c.Key, valInstances, instances),
	)
}

// Template returns the key that holds the properties of new instances, and creates it if needed.
func (c *Clone) Template(tx *registry.Tx) (registry.KeyID, error) {
	key, _, err := tx.CreateKey(c.Key, KeyTemplate, nil)
	if err == nil {
		_, _, err = tx.CreateKey(key, schema.KeyParameters, nil)
	}
	return key, err
}

func number(n uint32) string { return strconv.FormatUint(uint64(n), 10) }

func bit(b bool) uint32 {
	if b {
		return 1
	}
	return 0
}

// Delete deletes the key and the group set of a clone whose instances were removed.
func (c *Clone) Delete(tx *registry.Tx) error {
	var err error
	if c.Set != "" {
		err = tx.DeleteTree(registry.Root, schema.KeyGroupSets+`\`+c.Set)
	}
	return errors.Join(err, tx.DeleteTree(registry.Root, KeyClones+`\`+c.Name), secrets.Drop(tx, bulk.CloneOwner(c.Name)), c.dropRecord(tx), touch(tx))
}
