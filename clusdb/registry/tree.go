package registry

import (
	"encoding/binary"
	"fmt"

	"clusd/clusdb/internal/dberr"
	"clusd/clusdb/internal/store"
)

// tree reads and writes the records of the registry in one transaction.
// It belongs to one goroutine.
type tree struct {
	txn *store.Txn
}

// get reads one record, whose bytes must not be changed. ok is false when it is absent.
func (t tree) get(key []byte) (val []byte, ok bool, err error) {
	return t.txn.Get(key)
}

func (t tree) child(parent KeyID, folded []byte) (KeyID, error) {
	key := append(recordKey(spaceChild, uint64(parent), len(folded)), folded...)
	b, ok, err := t.get(key)
	if err != nil || !ok {
		return 0, err
	}
	return decodeID(b)
}

func decodeID(b []byte) (KeyID, error) {
	if len(b) != 8 {
		return 0, fmt.Errorf("%w: key id of %d bytes", dberr.ErrDamaged, len(b))
	}
	return KeyID(binary.BigEndian.Uint64(b)), nil
}

// info reads a key's record. Error: ErrKeyDeleted.
func (t tree) info(id KeyID, n *info) error {
	b, ok, err := t.get(recordKey(spaceInfo, uint64(id), 0))
	if err != nil {
		return err
	}
	if !ok {
		return ErrKeyDeleted
	}
	return n.decode(b)
}

func valueKey(space byte, id KeyID, folded []byte) []byte {
	return append(recordKey(space, uint64(id), len(folded)), folded...)
}

// value reads a value with all its data. It returns ErrNotFound if the value or its key is absent.
func (t tree) value(id KeyID, folded []byte, v *value) error {
	b, ok, err := t.get(valueKey(spaceValue, id, folded))
	if err != nil {
		return err
	}
	if !ok {
		return ErrNotFound
	}
	if err = v.decode(b); err != nil {
		return err
	}
	if int(v.size) == len(v.data) {
		return nil
	}
	rest, _, err := t.get(valueKey(spaceRest, id, folded))
	if err != nil {
		return err
	}
	v.data = append(v.data, rest...)
	if int(v.size) != len(v.data) {
		return fmt.Errorf("%w: value %q of key %d has %d bytes of %d", dberr.ErrDamaged, v.name, id, len(v.data), v.size)
	}
	return nil
}

func orderKey(id KeyID, seq uint64) []byte {
	return binary.BigEndian.AppendUint64(recordKey(spaceOrder, uint64(id), 8), seq)
}

// page collects up to n records of one key space and ID whose key is greater
// than after (relative to the prefix; nil: from the start).
func (t tree) page(space byte, id uint64, after []byte, n int, withValues bool, yield func(suffix, val []byte) error) error {
	return t.txn.Scan(recordKey(space, id, 0), after, n, withValues, yield)
}
