package registry

import (
	"errors"
	"slices"
	"strings"

	"clusd/clusdb/pb"
)

// add appends an operation.
func (tx *Tx) add(o *pb.Op) error {
	if !tx.update {
		return ErrReadTx
	}
	tx.ops = append(tx.ops, o)
	return tx.grow(len(o.Name) + len(o.Data) + 32)
}

// CreateKey opens or creates the key at path, and any missing parents. The path "" is parent
// itself. sd, unless it is nil, is set on the last key even if that exists ([MS-CMRP] 3.1.4.2.29).
// The ID is final before the commit. Errors: ErrKeyDeleted, ErrInvalidName, ErrTooDeep.
func (tx *Tx) CreateKey(parent KeyID, path string, sd []byte) (id KeyID, created bool, err error) {
	if !tx.update {
		return 0, false, ErrReadTx
	}
	if len(sd) > MaxSecurity {
		return 0, false, ErrTooLarge
	}
	t, err := tx.read()
	if err != nil {
		return 0, false, err
	}
	var n info
	if err = t.info(parent, &n); err != nil {
		return 0, false, err
	}
	id = parent
	depth := int(n.depth)
	names := slices.Collect(strings.SplitSeq(path, `\`))
	if path == "" {
		names = nil
	}
	for i, name := range names {
		folded, _, err := foldKeyName(name)
		if err != nil {
			return 0, false, err
		}
		if depth++; depth > MaxDepth {
			return 0, false, ErrTooDeep
		}
		var next KeyID
		if !created {
			if next, err = tx.child(t, id, folded); err != nil {
				return 0, false, err
			}
		}
		if next != 0 {
			id = next
			continue
		}
		op := &pb.Op{Kind: pb.OpKind_OP_CREATE_KEY, Key: uint64(id), Name: []byte(name)}
		id, created = tx.newID(), true
		op.Id = uint64(id)
		if i == len(names)-1 {
			op.Data = sd
		}
		if err := tx.add(op); err != nil {
			return 0, false, err
		}
	}
	if !created && len(sd) > 0 {
		return id, false, tx.SetSecurity(id, sd)
	}
	return id, created, nil
}

// DeleteKey deletes the key at path with its values. Errors: ErrNotFound, ErrKeyDeleted,
// ErrHasSubKeys, ErrInvalidName for the path "", and ErrTooLarge if the key has so many values that
// it must be emptied first.
func (tx *Tx) DeleteKey(parent KeyID, path string) error {
	if path == "" {
		return ErrInvalidName
	}
	id, err := tx.OpenKey(parent, path)
	if err != nil {
		return err
	}
	t, err := tx.read()
	if err != nil {
		return err
	}
	var n info
	if err := t.info(id, &n); err != nil {
		return err
	}
	if n.subKeys > 0 {
		return ErrHasSubKeys
	}
	return tx.add(&pb.Op{Kind: pb.OpKind_OP_DELETE_KEY, Key: uint64(id)})
}

// RequireTerm makes the update fail with ErrNotLeader unless it is committed in this term.
func (tx *Tx) RequireTerm(term uint64) error {
	return tx.guard(pb.GuardKind_GUARD_TERM, 0, nil, term)
}

// SetValue creates or changes a value. It does not read the key, so ErrKeyDeleted may come only
// from Update. data must not change until Update returns.
func (tx *Tx) SetValue(id KeyID, name string, t ValueType, data []byte) error {
	if len(data) > MaxValueSize {
		return ErrTooLarge
	}
	if units, ok := NameUnits(name); !ok || units > MaxValueName || strings.Contains(name, "\x00") {
		return ErrInvalidName
	}
	return tx.add(&pb.Op{Kind: pb.OpKind_OP_SET_VALUE, Key: uint64(id), Name: []byte(name), Type: uint32(t), Data: data})
}

// DeleteValue deletes a value. Errors: ErrNotFound, ErrKeyDeleted.
func (tx *Tx) DeleteValue(id KeyID, name string) error {
	if _, err := tx.Value(id, name); err != nil {
		return err
	}
	return tx.add(&pb.Op{Kind: pb.OpKind_OP_DELETE_VALUE, Key: uint64(id), Name: []byte(name)})
}

// SetSecurity sets the key's own self-relative descriptor. With nil the key inherits again. It adds
// no precondition.
func (tx *Tx) SetSecurity(id KeyID, sd []byte) error {
	if len(sd) > MaxSecurity {
		return ErrTooLarge
	}
	return tx.add(&pb.Op{Kind: pb.OpKind_OP_SET_SECURITY, Key: uint64(id), Data: sd})
}

// DeleteTree deletes a key and everything below it. A missing key is not an error.
func (tx *Tx) DeleteTree(parent KeyID, path string) error {
	key, err := tx.OpenKey(parent, path)
	if errors.Is(err, ErrNotFound) {
		return nil
	}
	if err != nil {
		return err
	}
	var subs []string
	for k, err := range tx.SubKeys(key) {
		if err != nil {
			return err
		}
		subs = append(subs, k.Name)
	}
	for _, name := range subs {
		if err := tx.DeleteTree(key, name); err != nil {
			return err
		}
	}
	return tx.DeleteKey(parent, path)
}
