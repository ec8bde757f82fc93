package registry

import (
	"encoding/binary"
	"errors"
	"math"

	"clusd/clusdb/lease"
	"clusd/clusdb/pb"
)

// Limits of what one command may write. They decide its outcome, so all versions must agree on
// them.
const (
	maxWrites     = 60000
	maxWriteBytes = 8 << 20
	MaxValues     = 16384 // values of one key, so that one command can delete it
)

// maxOldBytes limits the old values in the changes of one transaction, because a small command can
// delete gigabytes. It is half of what the change feed keeps.
const maxOldBytes = 8 << 20

// writer carries out operations. It is deterministic: it uses only the command, the stored records
// and the index. The proposer chose the time, the IDs and the descriptors.
type writer struct {
	tree
	index   uint64 // of the entry
	version uint32 // of the command
	time    int64
	change  *Change // nil: changes are not recorded
	paths   *paths
	count   *pb.Counters // nil in the local view of a Tx
	writes  int
	bytes   int
	old     int // bytes of old values recorded in changes
}

// errTooBig means that a command exceeds the write limits.
var errTooBig = errors.New("command writes too much")

func (w *writer) set(key, val []byte) error {
	w.writes++
	w.bytes += len(key) + len(val)
	if w.writes > maxWrites || w.bytes > maxWriteBytes {
		return errTooBig
	}
	w.txn.Set(key, val)
	return nil
}

func (w *writer) del(key []byte) error {
	w.writes++
	w.bytes += len(key)
	if w.writes > maxWrites || w.bytes > maxWriteBytes {
		return errTooBig
	}
	w.txn.Delete(key)
	return nil
}

// check evaluates a precondition.
func (w *writer) check(g *pb.Guard) (bool, error) {
	have, err := w.state(g.Kind, KeyID(g.Key), g.Name)
	return have == g.Want, err
}

// state returns the value that a precondition of this kind compares.
func (t tree) state(kind pb.GuardKind, id KeyID, folded []byte) (uint64, error) {
	var n info
	switch kind {
	case pb.GuardKind_GUARD_CHILD:
		child, err := t.child(id, folded)
		return uint64(child), err
	case pb.GuardKind_GUARD_VALUE:
		b, ok, err := t.get(valueKey(spaceValue, id, folded))
		if err != nil || !ok {
			return 0, err
		}
		var v value
		err = v.decode(b)
		return v.mod, err
	case pb.GuardKind_GUARD_KEY, pb.GuardKind_GUARD_SECURITY:
		err := t.info(id, &n)
		if errors.Is(err, ErrKeyDeleted) {
			err = nil
		}
		if kind == pb.GuardKind_GUARD_SECURITY {
			return n.secMod, err
		}
		return n.mod, err
	case pb.GuardKind_GUARD_HIDDEN:
		mod, _, err := t.hidden(folded)
		return mod, err
	case pb.GuardKind_GUARD_VOLATILE:
		v, err := t.volatile(string(folded))
		return v.Changed, err
	case pb.GuardKind_GUARD_NODE:
		s, err := t.leaseState()
		if n := s.Nodes[lease.NodeID(id)]; err == nil && n.Up {
			return uint64(n.Incarnation), nil
		}
		return 0, err
	case pb.GuardKind_GUARD_UNSPECIFIED, pb.GuardKind_GUARD_TERM: // the term is not stored in a record
	}
	return 0, ErrUnknown
}

// leaseState reads the lease state.
func (t tree) leaseState() (*lease.State, error) {
	b, _, err := t.get([]byte{spaceLease})
	if err != nil {
		return nil, err
	}
	return decodeState(b)
}

// op carries out one operation. A code other than OK means that the command has no effect. An error
// means that this node must stop.
func (w *writer) op(o *pb.Op) (pb.Code, error) {
	code, err := w.one(o)
	if errors.Is(err, errTooBig) {
		return pb.Code_CODE_TOO_LARGE, nil
	}
	return code, err
}

func (w *writer) one(o *pb.Op) (pb.Code, error) {
	switch o.Kind {
	case pb.OpKind_OP_CREATE_KEY:
		return w.createKey(o)
	case pb.OpKind_OP_DELETE_KEY:
		return w.deleteKey(o)
	case pb.OpKind_OP_SET_VALUE:
		return w.setValue(o)
	case pb.OpKind_OP_DELETE_VALUE:
		return w.deleteValue(o)
	case pb.OpKind_OP_SET_SECURITY:
		return w.setSecurity(o)
	case pb.OpKind_OP_SET_VOLATILE:
		return w.setVolatile(o)
	case pb.OpKind_OP_DELETE_VOLATILE:
		return w.deleteVolatile(o)
	case pb.OpKind_OP_CLEAR_VOLATILE:
		return pb.Code_CODE_OK, w.clearVolatile()
	case pb.OpKind_OP_SET_HIDDEN:
		return pb.Code_CODE_OK, w.setHidden(o.Name, o.Data)
	case pb.OpKind_OP_ASKED:
		return w.asked(KeyID(o.Key))
	case pb.OpKind_OP_LEASE, pb.OpKind_OP_CLUSTER_TIME: // handled by Batch; invisible within a Tx
		return pb.Code_CODE_OK, nil
	case pb.OpKind_OP_UNSPECIFIED:
	}
	return 0, ErrUnknown
}

// load reads a key's record; gone is true when there is none.
func (w *writer) load(id KeyID, n *info) (gone bool, err error) {
	err = w.info(id, n)
	if errors.Is(err, ErrKeyDeleted) {
		return true, nil
	}
	return false, err
}

func (w *writer) save(id KeyID, n *info) error {
	n.mod, n.lastWrite = w.index, w.time
	return w.set(recordKey(spaceInfo, uint64(id), 0), n.encode())
}

func (w *writer) createKey(o *pb.Op) (pb.Code, error) {
	var parent info
	if gone, err := w.load(KeyID(o.Key), &parent); gone || err != nil {
		return pb.Code_CODE_KEY_DELETED, err
	}
	folded, units, err := foldKeyName(string(o.Name))
	if err != nil || len(o.Data) > MaxSecurity || o.Id == 0 { // 0 means "no key" in lookups
		return pb.Code_CODE_INVALID, nil
	}
	if int(parent.depth) >= MaxDepth {
		return pb.Code_CODE_TOO_DEEP, nil
	}
	there, err := w.child(KeyID(o.Key), folded)
	if err != nil {
		return 0, err
	}
	var old info
	free, err := w.load(KeyID(o.Id), &old)
	if err != nil || there != 0 || !free {
		return pb.Code_CODE_EXISTS, err
	}
	n := info{parent: KeyID(o.Key), name: string(o.Name), security: o.Data, secMod: w.index, nextSeq: 1, depth: parent.depth + 1}
	if err := w.save(KeyID(o.Id), &n); err != nil {
		return 0, err
	}
	link := binary.BigEndian.AppendUint64(nil, o.Id)
	if err := w.set(valueKey(spaceChild, KeyID(o.Key), folded), link); err != nil {
		return 0, err
	}
	parent.subKeys++
	parent.maxNameLen = max(parent.maxNameLen, uint32(units))
	if err := w.save(KeyID(o.Key), &parent); err != nil {
		return 0, err
	}
	return pb.Code_CODE_OK, w.note(ChangeOp{Kind: KeyCreated, Key: KeyID(o.Id)})
}

func (w *writer) deleteKey(o *pb.Op) (pb.Code, error) {
	id := KeyID(o.Key)
	var n, parent info
	if gone, err := w.load(id, &n); gone || err != nil {
		return pb.Code_CODE_KEY_DELETED, err
	}
	if n.subKeys > 0 || id == Root {
		return pb.Code_CODE_HAS_SUB_KEYS, nil
	}
	if err := w.note(ChangeOp{Kind: KeyDeleted, Key: id}); err != nil {
		return 0, err
	}
	if err := w.dropValues(id, &n); err != nil {
		return 0, err
	}
	folded, _, err := foldKeyName(n.name)
	if err != nil {
		return 0, err
	}
	if err := w.del(valueKey(spaceChild, n.parent, folded)); err != nil {
		return 0, err
	}
	if err := w.del(recordKey(spaceInfo, uint64(id), 0)); err != nil {
		return 0, err
	}
	if gone, err := w.load(n.parent, &parent); gone || err != nil {
		return pb.Code_CODE_KEY_DELETED, err
	}
	parent.subKeys--
	if parent.subKeys == 0 {
		parent.maxNameLen = 0
	}
	return pb.Code_CODE_OK, w.save(n.parent, &parent)
}

func (w *writer) dropValues(id KeyID, n *info) error {
	if n.values == 0 {
		return nil
	}
	var keys [][]byte
	err := w.page(spaceOrder, uint64(id), nil, int(n.values), true, func(seq, folded []byte) error {
		keys = append(keys, orderKey(id, binary.BigEndian.Uint64(seq)), valueKey(spaceValue, id, folded))
		if n.maxValueLen > HeadDataSize {
			keys = append(keys, valueKey(spaceRest, id, folded))
		}
		return nil
	})
	if err != nil {
		return err
	}
	for _, k := range keys {
		if err := w.del(k); err != nil {
			return err
		}
	}
	return nil
}

func (w *writer) setValue(o *pb.Op) (pb.Code, error) {
	id := KeyID(o.Key)
	var n info
	if gone, err := w.load(id, &n); gone || err != nil {
		return pb.Code_CODE_KEY_DELETED, err
	}
	folded, units, err := foldValueName(make([]byte, 0, 64), string(o.Name))
	if err != nil || len(o.Data) > MaxValueSize {
		return pb.Code_CODE_INVALID, nil
	}
	v := value{seq: n.nextSeq, name: string(o.Name)}
	err = w.value(id, folded, &v)
	isNew := errors.Is(err, ErrNotFound)
	if err != nil && !isNew {
		return 0, err
	}
	op := ChangeOp{Kind: ValueSet, Key: id, Value: Value{Name: v.name, Type: ValueType(o.Type), Data: o.Data}}
	if isNew {
		if n.values >= MaxValues {
			return pb.Code_CODE_TOO_LARGE, nil
		}
		if err := w.set(orderKey(id, v.seq), folded); err != nil {
			return 0, err
		}
		n.nextSeq++
		n.values++
	} else {
		op.Old = w.was(&v)
	}
	oldSize := len(v.data)
	v.mod, v.typ, v.data = w.index, ValueType(o.Type), o.Data
	if err := w.storeValue(id, folded, &v, oldSize); err != nil {
		return 0, err
	}
	n.maxValueNameLen = max(n.maxValueNameLen, uint32(units))
	n.maxValueLen = max(n.maxValueLen, uint32(len(o.Data)))
	if err := w.save(id, &n); err != nil {
		return 0, err
	}
	return pb.Code_CODE_OK, w.note(op)
}

func (w *writer) storeValue(id KeyID, folded []byte, v *value, oldSize int) error {
	head, rest := v.encode()
	switch {
	case len(rest) > 0:
		if err := w.set(valueKey(spaceRest, id, folded), rest); err != nil {
			return err
		}
	case oldSize > HeadDataSize:
		if err := w.del(valueKey(spaceRest, id, folded)); err != nil {
			return err
		}
	}
	return w.set(valueKey(spaceValue, id, folded), head)
}

func (w *writer) deleteValue(o *pb.Op) (pb.Code, error) {
	id := KeyID(o.Key)
	var n info
	if gone, err := w.load(id, &n); gone || err != nil {
		return pb.Code_CODE_KEY_DELETED, err
	}
	folded, _, err := foldValueName(nil, string(o.Name))
	if err != nil {
		return pb.Code_CODE_INVALID, nil
	}
	var v value
	err = w.value(id, folded, &v)
	if errors.Is(err, ErrNotFound) {
		return pb.Code_CODE_NOT_FOUND, nil
	}
	if err != nil {
		return 0, err
	}
	keys := [][]byte{orderKey(id, v.seq), valueKey(spaceValue, id, folded)}
	if len(v.data) > HeadDataSize {
		keys = append(keys, valueKey(spaceRest, id, folded))
	}
	for _, k := range keys {
		if err := w.del(k); err != nil {
			return 0, err
		}
	}
	n.values--
	if n.values == 0 {
		n.maxValueLen, n.maxValueNameLen = 0, 0
	}
	if err := w.save(id, &n); err != nil {
		return 0, err
	}
	return pb.Code_CODE_OK, w.note(ChangeOp{Kind: ValueDeleted, Key: id, Value: Value{Name: v.name}, Old: w.was(&v)})
}

// was returns the old value for the change record. Beyond maxOldBytes it marks the change as
// partial instead.
func (w *writer) was(v *value) *Value {
	switch {
	case w.change == nil:
		return nil
	case w.old+len(v.data) > maxOldBytes:
		w.change.Partial = true
		return nil
	}
	w.old += len(v.data)
	old := v.public()
	return &old
}

func (w *writer) setSecurity(o *pb.Op) (pb.Code, error) {
	id := KeyID(o.Key)
	var n info
	if gone, err := w.load(id, &n); gone || err != nil {
		return pb.Code_CODE_KEY_DELETED, err
	}
	if len(o.Data) > MaxSecurity {
		return pb.Code_CODE_INVALID, nil
	}
	n.security, n.secMod = o.Data, w.index
	if err := w.save(id, &n); err != nil {
		return 0, err
	}
	return pb.Code_CODE_OK, w.note(ChangeOp{Kind: SecuritySet, Key: id})
}

// note records a change for watchers and the history. The key must still exist.
func (w *writer) note(op ChangeOp) error {
	if w.change == nil {
		return nil
	}
	if op.Key != 0 {
		var err error
		if op.Path, op.Ancestors, err = w.paths.of(w.tree, op.Key); err != nil {
			return err
		}
	}
	w.change.Ops = append(w.change.Ops, op)
	return nil
}

func (w *writer) asked(id KeyID) (pb.Code, error) {
	if gone, err := w.load(id, &info{}); gone || err != nil {
		return pb.Code_CODE_KEY_DELETED, err
	}
	if w.change == nil {
		return pb.Code_CODE_OK, nil
	}
	path, _, err := w.paths.of(w.tree, id)
	if err != nil {
		return 0, err
	}
	return pb.Code_CODE_OK, w.note(ChangeOp{Kind: Asked, Path: path})
}

func (w *writer) setVolatile(o *pb.Op) (pb.Code, error) {
	if len(o.Name) > MaxVolatileName || len(o.Data) > MaxVolatileSize {
		return pb.Code_CODE_INVALID, nil
	}
	old, err := w.volatile(string(o.Name))
	if err != nil {
		return 0, err
	}
	if w.count != nil && old.Changed == 0 {
		if w.count.Volatiles >= volatileLimit(w.version) {
			return pb.Code_CODE_TOO_LARGE, nil
		}
		w.count.Volatiles++
	}
	if err := w.set(volatileKey(o.Name), append(binary.BigEndian.AppendUint64(nil, w.index), o.Data...)); err != nil {
		return 0, err
	}
	return pb.Code_CODE_OK, w.note(ChangeOp{Kind: VolatileSet, Value: Value{Name: string(o.Name), Data: o.Data}})
}

// deleteVolatile does nothing when the record is absent.
func (w *writer) deleteVolatile(o *pb.Op) (pb.Code, error) {
	old, err := w.volatile(string(o.Name))
	if err != nil || old.Changed == 0 {
		return pb.Code_CODE_OK, err
	}
	if w.count != nil {
		w.count.Volatiles--
	}
	if err := w.del(volatileKey(o.Name)); err != nil {
		return 0, err
	}
	return pb.Code_CODE_OK, w.note(ChangeOp{Kind: VolatileDeleted, Value: Value{Name: string(o.Name)}})
}

// clearVolatile is exempt from the limits of a command, because a cold start must succeed.
func (w *writer) clearVolatile() error {
	err := w.txn.Scan([]byte{spaceVolatile}, nil, math.MaxInt, false, func(name, _ []byte) error {
		w.txn.Delete(volatileKey(name))
		return nil
	})
	if err != nil {
		return err
	}
	w.writes++ // a later failure of the command must undo this
	if w.count != nil {
		w.count.Volatiles = 0
	}
	return w.note(ChangeOp{Kind: VolatilesCleared})
}

// paths caches the paths of keys. A key's path never changes, and IDs are never reused.
type paths struct {
	known map[KeyID]keyPath
}

type keyPath struct {
	path      string
	ancestors []KeyID
}

const maxPaths = 4096

func (p *paths) of(t tree, id KeyID) (string, []KeyID, error) {
	if k, ok := p.known[id]; ok {
		return k.path, k.ancestors, nil
	}
	path, up, err := t.path(id)
	if err != nil {
		return "", nil, err
	}
	if p.known == nil || len(p.known) >= maxPaths {
		p.known = make(map[KeyID]keyPath)
	}
	p.known[id] = keyPath{path, up}
	return path, up, nil
}
