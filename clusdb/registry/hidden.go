package registry

import (
	"encoding/binary"
	"fmt"
	"math"

	"clusd/clusdb/internal/dberr"
	"clusd/clusdb/pb"
)

// Hidden records replicate with the registry but are no part of it: nobody enumerates or exports them. These ones stay
// when the whole cluster stops; see Tx.Volatile for those that do not.

func hiddenKey(name []byte) []byte { return append([]byte{spaceHidden}, name...) }

// hidden reads a record and the index of its last change; 0: absent.
func (t tree) hidden(name []byte) (mod uint64, data []byte, err error) {
	b, ok, err := t.get(hiddenKey(name))
	if err != nil || !ok {
		return 0, nil, err
	}
	if len(b) < 8 {
		return 0, nil, fmt.Errorf("%w: hidden record of %d octets", dberr.ErrDamaged, len(b))
	}
	return binary.BigEndian.Uint64(b), b[8:], nil
}

func (w *writer) setHidden(name, data []byte) error {
	if len(data) == 0 {
		return w.del(hiddenKey(name))
	}
	return w.set(hiddenKey(name), append(binary.BigEndian.AppendUint64(nil, w.index), data...))
}

// eachHidden visits the records whose name has a prefix, in order. It does not guard.
func (t tree) eachHidden(prefix string, visit func(name string, data []byte) error) error {
	return t.txn.Scan(hiddenKey([]byte(prefix)), nil, math.MaxInt, true, func(suffix, b []byte) error {
		if len(b) < 8 {
			return fmt.Errorf("%w: hidden record of %d bytes", dberr.ErrDamaged, len(b))
		}
		return visit(prefix+string(suffix), b[8:])
	})
}

// Hidden reads a hidden record; nil when it is absent. In an update a change of it conflicts.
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

// SetHidden writes a hidden record; without data it is deleted. Blind.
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
