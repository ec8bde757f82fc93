package registry

import (
	"encoding/binary"
	"fmt"
	"iter"

	"clusd/clusdb/internal/dberr"
	"clusd/clusdb/pb"
)

// Volatile records replicate with the registry but are no part of it: nobody enumerates or exports them with it, and they
// are gone with the boot session of the cluster: the first node that comes Up after all were down clears them.
//
// A record is the index of its last change and the data. There are at most MaxVolatiles, so that one command can clear them.

// Bounds of a volatile record.
const (
	MaxVolatileName = 255              // octets
	MaxVolatileSize = MaxValueSize / 2 // octets of the data
	MaxVolatiles    = 30000
)

// Volatile is one volatile record. Data is valid until the function that got the Tx returns, and must not be changed.
type Volatile struct {
	Name    string
	Data    []byte
	Changed uint64 // raft index of the last change
}

func volatileKey(name []byte) []byte { return append([]byte{spaceVolatile}, name...) }

func decodeVolatile(name string, b []byte) (Volatile, error) {
	if len(b) < 8 {
		return Volatile{}, fmt.Errorf("%w: volatile record of %d octets", dberr.ErrDamaged, len(b))
	}
	return Volatile{Name: name, Data: b[8:len(b):len(b)], Changed: binary.BigEndian.Uint64(b)}, nil
}

// volatile reads a record; its Changed is 0 when it is absent.
func (t tree) volatile(name string) (Volatile, error) {
	b, ok, err := t.get(volatileKey([]byte(name)))
	if err != nil || !ok {
		return Volatile{}, err
	}
	return decodeVolatile(name, b)
}

// Volatile reads a record. It does not guard it. ErrNotFound.
func (tx *Tx) Volatile(name string) ([]byte, error) {
	t, err := tx.read()
	if err != nil {
		return nil, err
	}
	v, err := t.volatile(name)
	if err == nil && v.Changed == 0 {
		err = ErrNotFound
	}
	return v.Data, err
}

// GuardVolatile lets the update conflict, and so its function run again, when the record, which need not exist, changes
// before the commit.
func (tx *Tx) GuardVolatile(name string) error {
	v, err := tx.snapshot().volatile(name)
	if err != nil {
		return err
	}
	return tx.guard(pb.GuardKind_GUARD_VOLATILE, 0, []byte(name), v.Changed)
}

// Volatiles yields the records whose name begins with prefix, in order of the names' octets. It does not guard them.
func (tx *Tx) Volatiles(prefix string) iter.Seq2[Volatile, error] {
	return func(yield func(Volatile, error) bool) {
		var after []byte
		for {
			vs, err := tx.volatiles(prefix, after, enumPage)
			if err != nil {
				yield(Volatile{}, err)
				return
			}
			for _, v := range vs {
				if !yield(v, nil) {
					return
				}
			}
			if len(vs) < enumPage {
				return
			}
			after = []byte(vs[len(vs)-1].Name)[len(prefix):]
		}
	}
}

// volatiles reads up to n records whose name is greater than prefix and after.
func (tx *Tx) volatiles(prefix string, after []byte, n int) ([]Volatile, error) {
	t, err := tx.read()
	if err != nil {
		return nil, err
	}
	var vs []Volatile
	err = t.txn.Scan(volatileKey([]byte(prefix)), after, n, true, func(suffix, val []byte) error {
		v, verr := decodeVolatile(prefix+string(suffix), val)
		vs = append(vs, v)
		return verr
	})
	return vs, err
}

// SetVolatile writes a record; nil deletes it. Blind. ErrTooLarge, also from Update when there are 30,000 records.
func (tx *Tx) SetVolatile(name string, data []byte) error {
	if len(name) > MaxVolatileName || len(data) > MaxVolatileSize {
		return ErrTooLarge
	}
	kind := pb.OpKind_OP_SET_VOLATILE
	if data == nil {
		kind = pb.OpKind_OP_DELETE_VOLATILE
	}
	return tx.add(&pb.Op{Kind: kind, Name: []byte(name), Data: data})
}
