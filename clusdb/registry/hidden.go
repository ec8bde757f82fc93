package registry

import (
	"encoding/binary"
	"fmt"
	"math"

	"clusd/clusdb/internal/dberr"
	"clusd/clusdb/pb"
)

// Hidden records are replicated with the registry, but are never enumerated or exported. Unlike
// volatile records, they survive a stop of the whole cluster.

func hiddenKey(name []byte) []byte { return append([]byte{spaceHidden}, name...) }

// hidden returns a record and the index of its last change, which is 0 if it is absent.
func (t tree) hidden(name []byte) (mod uint64, data []byte, err error) {
	b, ok, err := t.get(hiddenKey(name))
	if err != nil || !ok {
		return 0, nil, err
	}
	if len(b) < 8 {
		return 0, nil, fmt.Errorf("%w: hidden record of %d bytes", dberr.ErrDamaged, len(b))
	}
	return binary.BigEndian.Uint64(b), b[8:], nil
}

func (w *writer) setHidden(name, data []byte) error {
	if len(data) == 0 {
		return w.del(hiddenKey(name))
	}
	return w.set(hiddenKey(name), append(binary.BigEndian.AppendUint64(nil, w.index), data...))
}

// eachHidden visits the records whose name has a prefix, in order.
func (t tree) eachHidden(prefix string, visit func(name string, data []byte) error) error {
	return t.txn.Scan(hiddenKey([]byte(prefix)), nil, math.MaxInt, true, func(suffix, b []byte) error {
		if len(b) < 8 {
			return fmt.Errorf("%w: hidden record of %d bytes", dberr.ErrDamaged, len(b))
		}
		return visit(prefix+string(suffix), b[8:])
	})
}

// Hidden returns a hidden record, or nil if it is absent. An update conflicts if the record
// changes.
func (tx *Tx) Hidden(name string) ([]byte, error) {
	t, err := tx.read()
	if err != nil {
		return nil, err
	}
	mod, data, err := t.hidden([]byte(name))
	if err != nil {
		return nil, err
	}
	return data, tx.guard(pb.GuardKind_GUARD_HIDDEN, 0, []byte(name), mod)
}

// SetHidden writes a hidden record, or deletes it if data is empty. It adds no precondition.
func (tx *Tx) SetHidden(name string, data []byte) error {
	return tx.add(&pb.Op{Kind: pb.OpKind_OP_SET_HIDDEN, Name: []byte(name), Data: data})
}

// EachHidden visits the hidden records whose name has a prefix, in order. It adds no precondition.
func (tx *Tx) EachHidden(prefix string, visit func(name string, data []byte) error) error {
	t, err := tx.read()
	if err != nil {
		return err
	}
	return t.eachHidden(prefix, visit)
}
