package registry

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"io"
	"slices"
	"time"

	"clusd/clusdb/internal/dberr"
	"clusd/clusdb/internal/store"
	"clusd/clusdb/pb"
	"clusd/clusdb/regf"
)

// ReadHive returns the registry in a snapshot as the tree of a hive, with the root key "Cluster".
// A key without a descriptor of its own gets the one that applies to it. One pass over the records
// is several times faster than a walk with a Tx, and keeps no reader of the store open.
func ReadHive(snapshot io.Reader) (*regf.Key, error) {
	b := hiveBuilder{keys: make(map[KeyID]*hiveKey), long: map[string]*value{}}
	if _, err := store.ReadSnapshot(snapshot, b.add); err != nil {
		return nil, err
	}
	root := b.keys[Root]
	if root == nil {
		return nil, fmt.Errorf("%w: no root key", dberr.ErrDamaged)
	}
	for _, k := range b.order {
		parent := b.keys[k.parent]
		if parent == nil {
			return nil, fmt.Errorf("%w: key %q has no parent", dberr.ErrDamaged, k.name)
		}
		parent.subKeys = append(parent.subKeys, k)
	}
	root.name = "Cluster"
	return root.tree(nil)
}

// hiveBuilder collects records. It relies on their order: keys, then values, then the rests of long
// values.
type hiveBuilder struct {
	keys  map[KeyID]*hiveKey
	order []*hiveKey        // all keys but the root
	long  map[string]*value // values that have a second record, by their record key without the space
}

type hiveKey struct {
	info
	list    []*value
	subKeys []*hiveKey
}

func (b *hiveBuilder) add(_ *pb.SnapshotHeader, key, val []byte) error {
	if len(key) < 9 {
		return nil
	}
	id := KeyID(binary.BigEndian.Uint64(key[1:]))
	switch key[0] {
	case spaceInfo:
		k := &hiveKey{}
		if b.keys[id] = k; id != Root {
			b.order = append(b.order, k)
		}
		return k.decode(val)
	case spaceValue:
		k, v := b.keys[id], &value{}
		if k == nil {
			return fmt.Errorf("%w: a value of the missing key %d", dberr.ErrDamaged, id)
		}
		if err := v.decode(val); err != nil {
			return err
		}
		if k.list = append(k.list, v); int(v.size) != len(v.data) {
			b.long[string(key[1:])] = v
		}
	case spaceRest:
		if v := b.long[string(key[1:])]; v != nil {
			v.data = append(v.data, val...)
		}
	}
	return nil
}

func (k *hiveKey) tree(security []byte) (*regf.Key, error) {
	if len(k.security) > 0 {
		security = k.security
	}
	out := &regf.Key{Name: k.name, Modified: time.Unix(0, k.lastWrite), Security: security, Values: make([]regf.Value, len(k.list))}
	slices.SortFunc(k.list, func(a, b *value) int { return cmp.Compare(a.seq, b.seq) })
	for i, v := range k.list {
		if int(v.size) != len(v.data) {
			return nil, fmt.Errorf("%w: value %q of key %q has %d bytes of %d", dberr.ErrDamaged, v.name, k.name, len(v.data), v.size)
		}
		out.Values[i] = regf.Value{Name: v.name, Type: uint32(v.typ), Data: v.data}
	}
	for _, sub := range k.subKeys {
		t, err := sub.tree(security)
		if err != nil {
			return nil, err
		}
		out.SubKeys = append(out.SubKeys, t)
	}
	return out, nil
}
