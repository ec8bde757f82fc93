package registry

import (
	"encoding/binary"
	"errors"
	"iter"
	"strings"
	"time"

	"clusd/clusdb/internal/store"
	"clusd/clusdb/pb"
	"clusd/clusdb/sd"
)

// Tx is a transaction. It is valid only inside the function that View or Update called, and on one
// goroutine.
//
// Reads see one snapshot and the transaction's own changes. Changes are collected as operations for
// the log. A second transaction, which is never committed, shows them to later reads.
type Tx struct {
	host  Host // nil without an open database
	rev   *store.Revision
	home  string // database directory, which locates SecretsFile
	now   int64  // proposer's clock, Unix nanoseconds
	snap  tree   // the snapshot; txn nil until the first read
	local tree   // the snapshot with the first done operations; txn nil until a read follows a change

	update  bool
	ops     []*pb.Op
	done    int    // operations that local shows
	bytes   int    // size of ops and guards, roughly
	version uint32 // command version that all nodes must know
	guards  []*pb.Guard
	guarded map[string]struct{}
	newID   func() KeyID
	action  string // see Describe

	limitChecked bool // see raiseVolatileLimit
}

// localIndex marks the records that local has and the snapshot has not.
const localIndex = ^uint64(0)

// Host is the open database that a transaction belongs to.
type Host interface {
	// CommandVersion returns the newest command version that all members know.
	CommandVersion() uint32
	// Listings returns the cache of sub-key listings.
	Listings() *Listings
	// Changes returns the changes after index from, up to index to. all is false if some of them
	// have been dropped.
	Changes(from, to uint64) (changes []*Change, all bool)
}

// NewTx starts a read transaction on a revision. dir is the database directory. host may be nil.
// The caller must call Discard.
func NewTx(rev *store.Revision, dir string, host Host) *Tx {
	return &Tx{host: host, rev: rev, home: dir}
}

// Host returns the host that was passed to NewTx.
func (tx *Tx) Host() Host { return tx.host }

// Revision returns the stored revision that the transaction reads.
func (tx *Tx) Revision() *store.Revision { return tx.rev }

// Dir returns the database directory.
func (tx *Tx) Dir() string { return tx.home }

// BeginUpdate makes a new transaction writable. newID returns key IDs that were never used.
// It is for the creator of the transaction only.
func (tx *Tx) BeginUpdate(now time.Time, newID func() KeyID) {
	tx.update, tx.newID, tx.now = true, newID, now.UnixNano()
}

// Time returns the wall-clock time with which an update is dated.
func (tx *Tx) Time() time.Time { return time.Unix(0, tx.now) }

// Command returns the command that carries out the transaction, or nil if it changes nothing.
func (tx *Tx) Command(who Who) *pb.Command {
	if len(tx.ops) == 0 {
		return nil
	}
	return &pb.Command{Version: tx.version, Time: tx.now, Who: who.WithAction(tx.action).Encode(), Guards: tx.guards, Ops: tx.ops}
}

// WritesValue reports whether the transaction sets or deletes a value of this name, in any key.
func (tx *Tx) WritesValue(name string) bool {
	for _, op := range tx.ops {
		if (op.Kind == pb.OpKind_OP_SET_VALUE || op.Kind == pb.OpKind_OP_DELETE_VALUE) && SameName(string(op.Name), name) {
			return true
		}
	}
	return false
}

// Discard releases the transaction. It is for the creator of the transaction only.
func (tx *Tx) Discard() {
	if tx.snap.txn != nil {
		tx.snap.txn.Discard()
	}
	if tx.local.txn != nil {
		tx.local.txn.Discard()
	}
}

// Index is the raft index that the snapshot shows.
func (tx *Tx) Index() uint64 { return tx.rev.Mark.Index }

// read returns the snapshot with the transaction's own changes.
func (tx *Tx) read() (tree, error) {
	if tx.done < len(tx.ops) {
		if tx.local.txn == nil {
			tx.local.txn = tx.rev.Begin()
		}
		w := writer{tree: tx.local, index: localIndex, time: tx.now}
		for ; tx.done < len(tx.ops); tx.done++ {
			code, err := w.op(tx.ops[tx.done])
			if err != nil {
				return tree{}, err
			}
			if code != pb.Code_CODE_OK {
				return tree{}, &OpError{Op: tx.done, Err: CodeError(code)}
			}
		}
	}
	if tx.local.txn != nil {
		return tx.local, nil
	}
	return tx.snapshot(), nil
}

func (tx *Tx) snapshot() tree {
	if tx.snap.txn == nil {
		tx.snap.txn = tx.rev.Begin()
	}
	return tx.snap
}

// guard records what an update has read, as a precondition.
func (tx *Tx) guard(kind pb.GuardKind, id KeyID, folded []byte, want uint64) error {
	if !tx.update {
		return nil
	}
	key := string(append([]byte{byte(kind)}, valueKey(0, id, folded)...))
	if _, ok := tx.guarded[key]; ok {
		return nil
	}
	if kind != pb.GuardKind_GUARD_TERM && (want == localIndex || tx.local.txn != nil) {
		var err error
		if want, err = tx.snapshot().state(kind, id, folded); err != nil {
			return err
		}
	}
	if tx.guarded == nil {
		tx.guarded = make(map[string]struct{})
	}
	tx.guarded[key] = struct{}{}
	tx.guards = append(tx.guards, &pb.Guard{Kind: kind, Key: uint64(id), Name: folded, Want: want})
	return tx.grow(len(folded) + 16)
}

// grow adds n bytes to the command's size and checks its limits.
func (tx *Tx) grow(n int) error {
	tx.bytes += n
	if tx.bytes > MaxCommandBytes || len(tx.ops) > MaxCommandOps || len(tx.guards) > 4*MaxCommandOps {
		return ErrTooLarge
	}
	return nil
}

// OpenKey returns the key at path below parent. A path has the form "A\B", and "" is parent itself.
// Errors: ErrNotFound, ErrInvalidName, and ErrKeyDeleted if parent is deleted.
func (tx *Tx) OpenKey(parent KeyID, path string) (KeyID, error) {
	t, err := tx.read()
	if err != nil {
		return 0, err
	}
	if path == "" {
		var n info
		return parent, tx.info(t, parent, &n)
	}
	id := parent
	for name := range strings.SplitSeq(path, `\`) {
		folded, _, err := foldKeyName(name)
		if err != nil {
			return 0, err
		}
		next, err := tx.child(t, id, folded)
		if err != nil {
			return 0, err
		}
		if next == 0 {
			return 0, tx.absent(t, parent)
		}
		id = next
	}
	return id, nil
}

// absent returns ErrKeyDeleted if the key ID is deleted, and otherwise ErrNotFound.
func (tx *Tx) absent(t tree, id KeyID) error {
	var n info
	if err := t.info(id, &n); err != nil {
		return err
	}
	return ErrNotFound
}

func (tx *Tx) child(t tree, id KeyID, folded []byte) (KeyID, error) {
	next, err := t.child(id, folded)
	if err != nil {
		return 0, err
	}
	return next, tx.guard(pb.GuardKind_GUARD_CHILD, id, folded, uint64(next))
}

func (tx *Tx) info(t tree, id KeyID, n *info) error {
	err := t.info(id, n)
	if err != nil && !errors.Is(err, ErrKeyDeleted) {
		return err
	}
	if gerr := tx.guard(pb.GuardKind_GUARD_KEY, id, nil, n.mod); gerr != nil {
		return gerr
	}
	return err
}

// Key describes a key. Error: ErrKeyDeleted.
func (tx *Tx) Key(id KeyID) (KeyInfo, error) {
	t, err := tx.read()
	if err != nil {
		return KeyInfo{}, err
	}
	var n info
	if err := tx.info(t, id, &n); err != nil {
		return KeyInfo{}, err
	}
	return n.keyInfo(id), nil
}

// Path returns the path from the root, such as "Groups\{guid}", or "" for Root. A path never
// changes, so reading it cannot conflict. Error: ErrKeyDeleted.
func (tx *Tx) Path(id KeyID) (string, error) {
	t, err := tx.read()
	if err != nil {
		return "", err
	}
	path, _, err := t.path(id)
	return path, err
}

// path returns the path and the ancestors of a key, parent first.
func (t tree) path(id KeyID) (string, []KeyID, error) {
	var names []string
	var up []KeyID
	for id != Root {
		var n info
		if err := t.info(id, &n); err != nil {
			return "", nil, err
		}
		names = append(names, n.name)
		up = append(up, n.parent)
		id = n.parent
	}
	var b strings.Builder
	for i := len(names) - 1; i >= 0; i-- {
		b.WriteString(names[i])
		if i > 0 {
			b.WriteByte('\\')
		}
	}
	return b.String(), up, nil
}

// enumPage is how many items an enumeration reads at a time.
const enumPage = 128

// SubKeyAfter returns the first sub-key after name in the order of folded names. name need not
// exist, and "" selects the first. Errors: ErrNoMore, ErrKeyDeleted.
func (tx *Tx) SubKeyAfter(id KeyID, name string) (SubKey, error) {
	var after []byte
	if name != "" {
		var ok bool
		if after, _, ok = appendFolded(nil, name); !ok {
			return SubKey{}, ErrInvalidName
		}
	}
	ids, _, err := tx.subKeys(id, after, 1)
	if err != nil {
		return SubKey{}, err
	}
	if len(ids) == 0 {
		return SubKey{}, ErrNoMore
	}
	return tx.subKey(ids[0])
}

// SubKeyAt returns the sub-key at a zero-based index. Its cost grows with index. Errors: ErrNoMore,
// ErrKeyDeleted.
func (tx *Tx) SubKeyAt(id KeyID, index uint32) (SubKey, error) {
	ids, _, err := tx.subKeys(id, nil, int(index)+1)
	if err != nil {
		return SubKey{}, err
	}
	if len(ids) <= int(index) {
		return SubKey{}, ErrNoMore
	}
	return tx.subKey(ids[index])
}

func (tx *Tx) subKey(id KeyID) (SubKey, error) {
	t, err := tx.read()
	if err != nil {
		return SubKey{}, err
	}
	var n info
	if err := t.info(id, &n); err != nil {
		return SubKey{}, err
	}
	return SubKey{ID: id, Name: n.name, Changed: n.mod}, nil
}

// subKeys returns the IDs of up to n sub-keys after a folded name, and the folded name of the last
// one.
func (tx *Tx) subKeys(id KeyID, after []byte, n int) (ids []KeyID, last []byte, err error) {
	t, err := tx.read()
	if err != nil {
		return nil, nil, err
	}
	var own info
	if err = tx.info(t, id, &own); err != nil {
		return nil, nil, err
	}
	err = t.page(spaceChild, uint64(id), after, n, true, func(name, val []byte) error {
		child, derr := decodeID(val)
		ids = append(ids, child)
		last = append(last[:0], name...)
		return derr
	})
	return ids, last, err
}

// SubKeys yields the sub-keys in order of their folded names.
func (tx *Tx) SubKeys(id KeyID) iter.Seq2[SubKey, error] {
	if tx.host == nil || tx.update {
		return tx.readSubKeys(id)
	}
	return tx.listSubKeys(id)
}

// readSubKeys implements SubKeys without the cache, with one read per sub-key.
func (tx *Tx) readSubKeys(id KeyID) iter.Seq2[SubKey, error] {
	return func(yield func(SubKey, error) bool) {
		var after []byte
		for {
			ids, last, err := tx.subKeys(id, after, enumPage)
			if err != nil {
				yield(SubKey{}, err)
				return
			}
			for _, child := range ids {
				k, err := tx.subKey(child)
				if !yield(k, err) || err != nil {
					return
				}
			}
			if len(ids) < enumPage {
				return
			}
			after = last
		}
	}
}

// Value reads one value. The name "" is the default value. Errors: ErrNotFound, ErrKeyDeleted.
func (tx *Tx) Value(id KeyID, name string) (Value, error) {
	t, err := tx.read()
	if err != nil {
		return Value{}, err
	}
	folded, _, err := foldValueName(make([]byte, 0, 64), name)
	if err != nil {
		return Value{}, err
	}
	var v value
	err = t.value(id, folded, &v)
	if err != nil && !errors.Is(err, ErrNotFound) {
		return Value{}, err
	}
	if gerr := tx.guard(pb.GuardKind_GUARD_VALUE, id, folded, v.mod); gerr != nil {
		return Value{}, gerr
	}
	if err != nil {
		return Value{}, tx.absent(t, id)
	}
	return v.public(), nil
}

func (v *value) public() Value { return Value{Name: v.name, Type: v.typ, Data: v.data} }

// ValueAfter returns the value after cursor in the order of creation, and its cursor. Cursor 0
// selects the first. Errors: ErrNoMore, ErrKeyDeleted.
func (tx *Tx) ValueAfter(id KeyID, cursor uint64) (Value, uint64, error) {
	vs, err := tx.values(id, cursor, 1)
	if err != nil {
		return Value{}, 0, err
	}
	if len(vs) == 0 {
		return Value{}, 0, ErrNoMore
	}
	return vs[0].public(), vs[0].seq, nil
}

// ValueAt returns the value at a zero-based index, and its cursor for ValueAfter. Its cost grows
// with index. Errors: ErrNoMore, ErrKeyDeleted.
func (tx *Tx) ValueAt(id KeyID, index uint32) (Value, uint64, error) {
	t, err := tx.read()
	if err != nil {
		return Value{}, 0, err
	}
	var own info
	if err = tx.info(t, id, &own); err != nil {
		return Value{}, 0, err
	}
	if own.values <= index {
		return Value{}, 0, ErrNoMore
	}
	var before uint64
	err = t.page(spaceOrder, uint64(id), nil, int(index), false, func(suffix, _ []byte) error {
		before = binary.BigEndian.Uint64(suffix)
		return nil
	})
	if err != nil {
		return Value{}, 0, err
	}
	return tx.ValueAfter(id, before)
}

// Values yields the values in order of their creation.
func (tx *Tx) Values(id KeyID) iter.Seq2[Value, error] {
	return func(yield func(Value, error) bool) {
		var cursor uint64
		for n := 1; ; n = 16 { // small pages: each value can have 1 MiB
			vs, err := tx.values(id, cursor, n)
			if err != nil {
				yield(Value{}, err)
				return
			}
			for i := range vs {
				if !yield(vs[i].public(), nil) {
					return
				}
				cursor = vs[i].seq
			}
			if len(vs) < n {
				return
			}
		}
	}
}

// values reads up to n values whose sequence is above cursor.
func (tx *Tx) values(id KeyID, cursor uint64, n int) ([]value, error) {
	t, err := tx.read()
	if err != nil {
		return nil, err
	}
	var own info
	if err = tx.info(t, id, &own); err != nil {
		return nil, err
	}
	var names [][]byte
	after := binary.BigEndian.AppendUint64(nil, cursor)
	err = t.page(spaceOrder, uint64(id), after, n, true, func(_, folded []byte) error {
		names = append(names, folded)
		return nil
	})
	if err != nil {
		return nil, err
	}
	vs := make([]value, len(names))
	for i, folded := range names {
		if err := t.value(id, folded, &vs[i]); err != nil {
			return nil, err
		}
	}
	return vs, nil
}

// Security returns the self-relative security descriptor that applies to a key, as stored, and the
// key that it comes from. That is the key itself or its nearest ancestor with a descriptor. If
// there is none, it returns the default and from is 0. An update conflicts only if a descriptor
// changes. Error: ErrKeyDeleted.
func (tx *Tx) Security(id KeyID) (raw []byte, from KeyID, err error) {
	t, err := tx.read()
	if err != nil {
		return nil, 0, err
	}
	for at := id; ; {
		var n info
		if err = t.info(at, &n); err != nil {
			return nil, 0, err
		}
		if err = tx.guard(pb.GuardKind_GUARD_SECURITY, at, nil, n.secMod); err != nil {
			return nil, 0, err
		}
		if len(n.security) > 0 {
			return n.security, at, nil
		}
		if at == Root {
			raw, err = sd.DefaultKey().Marshal()
			return raw, 0, err
		}
		at = n.parent
	}
}

// Err returns an error if the store was found damaged since the transaction began. Local, View and
// Update check it; a caller of Complete has to check it before it answers.
func (tx *Tx) Err() error { return tx.rev.Store.Failure() }
