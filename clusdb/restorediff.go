package clusdb

import (
	"cmp"
	"crypto/cipher"
	"fmt"
	"slices"
	"strings"

	"clusd/clusdb/internal/store"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
)

// Difference is one object that a restore adds, removes or changes.
type Difference struct {
	Kind    string // such as "group"
	Name    string
	Added   bool
	Removed bool
	Values  []string // of a changed object: the paths of the values and keys that differ
}

// inventory has the checksums of a database's content, by the path of each object's key.
type inventory map[string]*inventoryItem

type inventoryItem struct {
	kind, name string
	sums       map[string]uint64 // by the path of a value or sub-key within the object
}

// objectKinds names the objects in each container.
var objectKinds = map[string]string{
	schema.KeyNodes: "node", schema.KeyGroups: "group", schema.KeyResources: "resource", schema.KeyResourceTypes: "resource type",
	schema.KeyNetworks: "network", schema.KeyNetworkInterfaces: "interface", schema.KeyGroupSets: "group set",
	schema.KeyAffinityRules: "affinity rule", schema.KeyCheckpoints: "checkpoints of", schema.KeyFaultDomains: "fault domain",
}

// inventoryReader walks a registry once.
type inventoryReader struct {
	tx    *registry.Tx
	items inventory
	seen  map[registry.KeyID]bool
}

// readInventory reads all keys, and the secrets that c decrypts.
func readInventory(tx *registry.Tx, c cipher.AEAD) (inventory, error) {
	r := inventoryReader{tx, inventory{}, make(map[registry.KeyID]bool)}
	name, err := schema.ClusterName(tx)
	if err != nil {
		return nil, fmt.Errorf("%w: name of the cluster: %w", ErrDamaged, err)
	}
	if err = r.values(r.add("", "cluster", name), "", 0, registry.Root); err != nil {
		return nil, err
	}
	for top, err := range tx.SubKeys(registry.Root) {
		if err == nil {
			err = r.topKey(top)
		}
		if err != nil {
			return nil, err
		}
	}
	return r.items, tx.EachHidden("", func(record string, data []byte) error {
		if plain, openErr := c.Open(nil, nil, data, []byte(record)); openErr == nil {
			r.add(`\`+record, "secret", secretName(record)).sums["content"] = store.Checksum(nil, plain)
		}
		return nil
	})
}

func (r *inventoryReader) add(path, kind, name string) *inventoryItem {
	item := &inventoryItem{kind, name, map[string]uint64{}}
	r.items[registry.FoldName(path)] = item
	return item
}

// topKey reads the objects in a container, or any other key below the root as one object.
func (r *inventoryReader) topKey(top registry.SubKey) error {
	kind, item := objectKinds[top.Name], r.add(top.Name, "key", top.Name)
	if kind == "" {
		return r.tree(item, "", registry.Root, top.ID)
	}
	if err := r.values(item, "", registry.Root, top.ID); err != nil {
		return err
	}
	for k, err := range r.tx.SubKeys(top.ID) {
		if err != nil {
			return err
		}
		if err = r.tree(r.add(top.Name+`\`+k.Name, kind, r.nameOf(top.Name, k)), "", top.ID, k.ID); err != nil {
			return err
		}
	}
	return nil
}

// nameOf returns the name of an object, or that of its key if it has none.
func (r *inventoryReader) nameOf(container string, k registry.SubKey) string {
	key := k.ID
	switch container {
	case schema.KeyNodes:
		name, _ := r.tx.String(key, schema.ValNodeName)
		return cmp.Or(name, k.Name)
	case schema.KeyCheckpoints:
		key, _ = r.tx.OpenKey(registry.Root, schema.KeyResources+`\`+k.Name) // key 0 has no values
	}
	name, _ := schema.ObjectName(r.tx, key, k.Name)
	return cmp.Or(name, k.Name)
}

// tree reads a key and all below it into item.
func (r *inventoryReader) tree(item *inventoryItem, prefix string, parent, key registry.KeyID) error {
	if err := r.values(item, prefix, parent, key); err != nil {
		return err
	}
	for k, err := range r.tx.SubKeys(key) {
		if err == nil {
			err = r.tree(item, prefix+k.Name+`\`, key, k.ID)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// values reads the values and the descriptor of a key. It skips the votes, which follow the state
// of the nodes.
func (r *inventoryReader) values(item *inventoryItem, prefix string, parent, key registry.KeyID) error {
	info, err := r.tx.Key(key)
	if err != nil {
		return err
	}
	if r.seen[key] || info.Parent != parent || strings.Count(prefix, `\`) > registry.MaxDepth {
		return fmt.Errorf("%w: the keys are not a tree", ErrDamaged)
	}
	r.seen[key] = true
	if len(info.Security) > 0 {
		item.sums[prefix+"(permissions)"] = store.Checksum(nil, info.Security)
	}
	if prefix != "" {
		item.sums[prefix] = 0
	}
	for v, err := range r.tx.Values(key) {
		if err != nil {
			return err
		}
		if v.Name != schema.ValDynamicWeight && v.Name != schema.ValWitnessDynamicWeight {
			item.sums[prefix+v.Name] = store.Checksum(registry.EncodeDWord(uint32(v.Type)), v.Data)
		}
	}
	return nil
}

// changesTo returns what differs in next, ordered by kind and name.
func (inv inventory) changesTo(next inventory) []Difference {
	var list []Difference
	for path, old := range inv {
		if next[path] == nil {
			list = append(list, Difference{Kind: old.kind, Name: old.name, Removed: true})
		}
	}
	for path, item := range next {
		d := Difference{Kind: item.kind, Name: item.name, Added: inv[path] == nil}
		if !d.Added {
			d.Values = differingKeys(inv[path].sums, item.sums)
		}
		if d.Added || len(d.Values) > 0 {
			list = append(list, d)
		}
	}
	slices.SortFunc(list, func(a, b Difference) int { return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Name, b.Name)) })
	return list
}

func differingKeys(a, b map[string]uint64) (keys []string) {
	for k, sum := range a {
		if other, ok := b[k]; !ok || other != sum {
			keys = append(keys, k)
		}
	}
	for k := range b {
		if _, ok := a[k]; !ok {
			keys = append(keys, k)
		}
	}
	slices.Sort(keys)
	return keys
}
