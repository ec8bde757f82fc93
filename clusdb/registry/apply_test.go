package registry

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"
	"pgregory.net/rapid"

	"clusd/clusdb/internal/dberr"
	"clusd/clusdb/internal/store"
	"clusd/clusdb/pb"
)

// bench is an applier on an in-memory store that holds the root key.
type bench struct {
	t testing.TB
	a *Applier
}

func newBench(tb testing.TB) *bench {
	tb.Helper()
	mem, err := store.OpenMemory(&pb.Mark{})
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() { mem.Badger.Close() })
	txn := mem.Current.Load().Begin()
	root := info{nextSeq: 1, mod: 1, secMod: 1}
	txn.Set(recordKey(spaceInfo, uint64(Root), 0), root.encode())
	rev, err := txn.Commit(&pb.Mark{Index: 1, Term: 1})
	if err != nil {
		tb.Fatal(err)
	}
	a, err := NewApplier(rev, func(string) {})
	if err != nil {
		tb.Fatal(err)
	}
	return &bench{tb, a}
}

// open opens a session for an incarnation.
func (b *bench) open(incarnation uint64) {
	b.a.Sessions[incarnation] = &Session{Session: &pb.Session{Incarnation: incarnation}, Outcomes: map[uint64]*pb.Session_Done{}}
}

func encoded(tb testing.TB, c *pb.Command) []byte {
	tb.Helper()
	data, err := proto.Marshal(c)
	if err != nil {
		tb.Fatal(err)
	}
	return data
}

// entries returns the next entries of the log.
func (b *bench) entries(data ...[]byte) (ents []Entry) {
	for i, d := range data {
		ents = append(ents, Entry{Entry: &raftpb.Entry{Index: new(b.a.Mark.Index + 1 + uint64(i)), Term: new(uint64(1)), Data: d}})
	}
	return ents
}

// apply applies the next entries in one batch.
func (b *bench) apply(data ...[]byte) ([]Outcome, []*Change, error) {
	var outs []Outcome
	var changes []*Change
	err := b.a.Apply(b.entries(data...), func(n *Batch) error {
		outs = append(outs, n.Outcomes...)
		changes = append(changes, n.Changes...)
		return nil
	})
	return outs, changes, err
}

// dump returns all replicated records.
func (b *bench) dump() map[string]string {
	b.t.Helper()
	m := map[string]string{}
	err := b.a.Each(func(key, val []byte) error {
		m[string(key)] = string(val)
		return nil
	})
	if err != nil {
		b.t.Fatal(err)
	}
	return m
}

func set(name string, v byte) *pb.Op {
	return &pb.Op{Kind: pb.OpKind_OP_SET_VALUE, Key: uint64(Root), Name: []byte(name), Type: 3, Data: []byte{v}}
}

// A command that is repeated in the log has no second effect, and returns the same outcome.
func TestRequestIDs(t *testing.T) {
	t.Parallel()
	b := newBench(t)
	b.open(7)
	one := encoded(t, &pb.Command{Incarnation: 7, Number: 1, Ops: []*pb.Op{set("a", 1)}})
	two := encoded(t, &pb.Command{Incarnation: 7, Number: 2, Floor: 1, Ops: []*pb.Op{set("a", 2)}})
	three := encoded(t, &pb.Command{Incarnation: 7, Number: 3, Floor: 3, Ops: []*pb.Op{set("b", 3)}})
	barred := encoded(t, &pb.Command{Incarnation: 6, Number: 9, Ops: []*pb.Op{set("c", 4)}})
	outs, changes, err := b.apply(one, two, one, one)
	if err != nil || len(changes) != 2 || len(outs) != 4 || outs[2].Index != 2 || outs[3].Index != 2 {
		t.Fatalf("outcomes %+v, changes %d: %v", outs, len(changes), err)
	}
	outs, changes, err = b.apply(two, three, two, one, barred)
	if err != nil || len(changes) != 1 || len(outs) != 3 || outs[0].Index != 3 || outs[2].Result.Code != pb.Code_CODE_BARRED {
		t.Fatalf("outcomes %+v, changes %d: %v", outs, len(changes), err)
	}
	fresh, err := NewApplier(b.a.Revision, func(string) {}) // simulates a restart
	if err != nil {
		t.Fatal(err)
	}
	b.a = fresh
	before := b.dump()
	if outs, changes, err = b.apply(three, one); err != nil || len(outs) != 1 || len(changes) != 0 || outs[0].Index != 7 {
		t.Fatalf("outcomes %+v, changes %d: %v", outs, len(changes), err)
	}
	if after := b.dump(); fmt.Sprint(before) != fmt.Sprint(after) {
		t.Error("a repeated command changed the database")
	}
}

// A command with a failing operation has no effect, whichever commands share its transaction.
func TestAllOrNothing(t *testing.T) {
	t.Parallel()
	b := newBench(t)
	gone := &pb.Op{Kind: pb.OpKind_OP_DELETE_KEY, Key: 99}
	good := func(v byte) []byte { return encoded(t, &pb.Command{Number: uint64(v), Ops: []*pb.Op{set("good", v)}}) }
	bad := encoded(t, &pb.Command{Number: 77, Ops: []*pb.Op{set("bad", 1), set("good", 66), gone, set("never", 1)}})
	outs, changes, err := b.apply(good(1), good(2), bad, bad, good(3))
	if err != nil || len(outs) != 5 || len(changes) != 3 {
		t.Fatalf("outcomes %+v, changes %d: %v", outs, len(changes), err)
	}
	for i, want := range []pb.Code{0, 0, pb.Code_CODE_KEY_DELETED, pb.Code_CODE_KEY_DELETED, 0} {
		if outs[i].Result.Code != want || outs[i].Index != uint64(i)+2 || want != 0 && outs[i].Result.Op != 2 {
			t.Errorf("outcome %d is %+v", i, outs[i])
		}
	}
	for key := range b.dump() {
		if key[0] == spaceValue && !strings.Contains(key, "\x00G\x00O\x00O\x00D") {
			t.Errorf("value record %q", key)
		}
	}
}

// A command has no effect if the data that its proposer read has changed.
func TestGuards(t *testing.T) {
	t.Parallel()
	b := newBench(t)
	folded, _, _ := foldValueName(nil, "a")
	guarded := func(number, want uint64) []byte {
		g := &pb.Guard{Kind: pb.GuardKind_GUARD_VALUE, Key: uint64(Root), Name: folded, Want: want}
		op := set("a", byte(number))
		if number == 3 { // this record is too large for the catalog
			op.Data = make([]byte, store.MaxResidentValue)
		}
		return encoded(t, &pb.Command{Number: number, Guards: []*pb.Guard{g}, Ops: []*pb.Op{op}})
	}
	outs, _, err := b.apply(guarded(1, 0), guarded(2, 0), guarded(3, 2), guarded(4, 2), guarded(5, 4))
	if err != nil {
		t.Fatal(err)
	}
	for i, want := range []pb.Code{0, pb.Code_CODE_CONFLICT, 0, pb.Code_CODE_CONFLICT, 0} {
		if outs[i].Result.Code != want {
			t.Errorf("command %d: %v, want %v", i+1, outs[i].Result, want)
		}
	}
}

// The resulting database does not depend on how entries are batched into transactions.
func TestBatching(t *testing.T) {
	t.Parallel()
	genOp := rapid.Custom(func(t *rapid.T) *pb.Op {
		key := rapid.Uint64Range(1, 6).Draw(t, "key")
		name := []byte(rapid.SampledFrom([]string{"a", "B", "cc", "A", "b", "Zed"}).Draw(t, "name"))
		switch rapid.IntRange(0, 5).Draw(t, "op") {
		case 0, 1:
			return &pb.Op{Kind: pb.OpKind_OP_CREATE_KEY, Key: key, Id: rapid.Uint64Range(2, 6).Draw(t, "id"), Name: name}
		case 2:
			return &pb.Op{Kind: pb.OpKind_OP_DELETE_KEY, Key: key}
		case 3:
			return &pb.Op{Kind: pb.OpKind_OP_DELETE_VALUE, Key: key, Name: name}
		}
		size := rapid.SampledFrom([]int{0, 1, 2, 3, 4, 5, 8, 16, 60, 100, 255, 1000, 4096, HeadDataSize, HeadDataSize + 1}).Draw(t, "size")
		data := slices.Repeat([]byte{rapid.Byte().Draw(t, "byte")}, size)
		return &pb.Op{Kind: pb.OpKind_OP_SET_VALUE, Key: key, Name: name, Type: 1, Data: data}
	})
	rapid.Check(t, func(rt *rapid.T) {
		var all [][]byte
		for i := range rapid.IntRange(1, 30).Draw(rt, "commands") {
			c := &pb.Command{Incarnation: 1, Number: uint64(i + 1), Time: int64(i), Ops: rapid.SliceOfN(genOp, 1, 4).Draw(rt, "ops")}
			all = append(all, encoded(t, c))
		}
		whole, parts := newBench(t), newBench(t)
		defer whole.a.Store.Badger.Close()
		defer parts.a.Store.Badger.Close()
		whole.open(1)
		parts.open(1)
		want, _, err := whole.apply(all...)
		if err != nil {
			rt.Fatal(err)
		}
		var got []Outcome
		for len(all) > 0 {
			n := rapid.IntRange(1, len(all)).Draw(rt, "batch")
			outs, _, err := parts.apply(all[:n]...)
			if err != nil {
				rt.Fatal(err)
			}
			got = append(got, outs...)
			all = all[n:]
		}
		for i := range want {
			if i >= len(got) || got[i].ID != want[i].ID || got[i].Index != want[i].Index || !proto.Equal(got[i].Result, want[i].Result) {
				rt.Fatalf("outcome %d of %d: %v", i, len(got), want[i])
			}
		}
		a, b := whole.dump(), parts.dump()
		if len(a) != len(b) {
			rt.Fatalf("%d records and %d records", len(a), len(b))
		}
		for k, v := range a {
			if b[k] != v {
				rt.Fatalf("record %q differs: %q and %q", k, v, b[k])
			}
		}
	})
}

// A command that this version does not know stops the node with an error that names the entry.
// Nothing is skipped.
func TestUnknownCommand(t *testing.T) {
	t.Parallel()
	field := encoded(t, &pb.Command{Number: 1, Ops: []*pb.Op{set("a", 1)}})
	inOp := encoded(t, &pb.Command{Number: 1, Ops: []*pb.Op{set("a", 1)}})
	inOp = append(inOp[:len(inOp):len(inOp)], 0x3a, 4, 0xf8, 0x06, 1, 0) // another op, with field 111
	for name, data := range map[string][]byte{
		"operation":  encoded(t, &pb.Command{Number: 1, Ops: []*pb.Op{{Kind: 999, Key: 1}}}),
		"guard":      encoded(t, &pb.Command{Number: 1, Guards: []*pb.Guard{{Kind: 999}}}),
		"no kind":    encoded(t, &pb.Command{Number: 1, Ops: []*pb.Op{{Key: 1}}}),
		"field":      append(field[:len(field):len(field)], 0xf8, 0x06, 1), // field 111
		"op's field": inOp,
		"version":    encoded(t, &pb.Command{Number: 1, Version: math.MaxUint32, Ops: []*pb.Op{set("a", 1)}}),
		"no command": {0xff, 0xff, 0xff},
	} {
		b := newBench(t)
		before := b.a.Mark
		_, _, err := b.apply(encoded(t, &pb.Command{Number: 1, Ops: []*pb.Op{set("a", 1)}}), data)
		if err == nil || !strings.Contains(err.Error(), "entry 3") || !errors.Is(err, ErrUnknown) && !errors.Is(err, dberr.ErrDamaged) {
			t.Errorf("%s: %v", name, err)
		}
		if b.a.Mark != before {
			t.Errorf("%s: the batch was applied", name)
		}
	}
}

func TestApplyOrder(t *testing.T) {
	t.Parallel()
	b := newBench(t)
	e := func(i uint64) Entry {
		return Entry{Entry: &raftpb.Entry{Index: new(i), Term: new(uint64(1)), Data: encoded(t, &pb.Command{Ops: []*pb.Op{set("a", byte(i))}})}}
	}
	done := 0
	count := func(n *Batch) error { done += len(n.Outcomes); return nil }
	if err := b.a.Apply([]Entry{e(1), e(2), e(3)}, count); err != nil || done != 2 {
		t.Fatalf("%d applied, want 2: %v", done, err)
	}
	if err := b.a.Apply([]Entry{e(2), e(3)}, count); err != nil || done != 2 {
		t.Fatalf("applied entries are applied again: %v", err)
	}
	if err := b.a.Apply([]Entry{e(5)}, count); !errors.Is(err, dberr.ErrDamaged) {
		t.Fatalf("a gap: %v", err)
	}
}

// consistent checks the counters of a key against its records.
func (b *bench) consistent(id KeyID) error {
	t := tree{txn: b.a.Begin()}
	defer t.txn.Discard()
	var n info
	err := t.info(id, &n)
	gone := errors.Is(err, ErrKeyDeleted)
	if err != nil && !gone {
		return err
	}
	count := map[byte]uint32{}
	for _, space := range []byte{spaceChild, spaceValue, spaceOrder} {
		err := t.page(space, uint64(id), nil, math.MaxInt, false, func(_, _ []byte) error { count[space]++; return nil })
		if err != nil {
			return err
		}
	}
	if count[spaceChild] != n.subKeys || count[spaceValue] != n.values || count[spaceOrder] != n.values {
		return fmt.Errorf("key %d (gone %t) has %v records, counts %d sub-keys and %d values", id, gone, count, n.subKeys, n.values)
	}
	return nil
}

// A key with the ID 0 would look absent, so its name could be created twice.
func TestKeyIDZero(t *testing.T) {
	t.Parallel()
	b := newBench(t)
	create := func(id uint64) []byte {
		return encoded(t, &pb.Command{Ops: []*pb.Op{{Kind: pb.OpKind_OP_CREATE_KEY, Key: uint64(Root), Id: id, Name: []byte("k")}}})
	}
	outs, _, err := b.apply(create(0), create(2))
	if err != nil || outs[0].Result.Code != pb.Code_CODE_INVALID || outs[1].Result.Code != pb.Code_CODE_OK {
		t.Errorf("outcomes %+v: %v", outs, err)
	}
	if err = b.consistent(Root); err != nil {
		t.Error(err)
	}
}

// FuzzCommand applies arbitrary bytes. The applier must not panic, must apply all or nothing, and
// must keep the tree consistent.
func FuzzCommand(f *testing.F) {
	create := &pb.Op{Kind: pb.OpKind_OP_CREATE_KEY, Key: 1, Id: 2, Name: []byte("k")}
	for _, c := range []*pb.Command{
		{Ops: []*pb.Op{set("a", 1)}},
		{Incarnation: 1, Number: 1, Time: 5, Who: &pb.Who{User: "u"}, Ops: []*pb.Op{create, {Kind: pb.OpKind_OP_SET_VALUE, Key: 2, Name: []byte("v"), Data: []byte{1}}}},
		{Ops: []*pb.Op{create, {Kind: pb.OpKind_OP_DELETE_KEY, Key: 2}}},
		{Ops: []*pb.Op{{Kind: pb.OpKind_OP_DELETE_VALUE, Key: 1, Name: []byte("a")}, {Kind: pb.OpKind_OP_SET_SECURITY, Key: 1, Data: []byte("x")}}},
		{Ops: []*pb.Op{{Kind: pb.OpKind_OP_SET_VOLATILE, Name: []byte("x"), Data: []byte("y")}, {Kind: pb.OpKind_OP_CLEAR_VOLATILE}}},
		{Guards: []*pb.Guard{{Kind: pb.GuardKind_GUARD_KEY, Key: 1, Want: 1}, {Kind: pb.GuardKind_GUARD_CHILD, Key: 1, Name: []byte{0, 'K'}}}, Ops: []*pb.Op{create}},
		{Ops: []*pb.Op{{Kind: pb.OpKind_OP_LEASE, Data: []byte{8, 1}}}},
		{Ops: []*pb.Op{{Kind: pb.OpKind_OP_SET_HIDDEN, Name: []byte("n"), Data: []byte("d")}}},
	} {
		f.Add(encoded(f, c))
	}
	b := newBench(f)
	f.Fuzz(func(t *testing.T, data []byte) {
		b.open(1)
		before := b.a.Mark.Index
		outs, changes, err := b.apply(data)
		if err != nil {
			if b.a.Mark.Index != before {
				t.Fatalf("applied and failed: %v", err)
			}
			return
		}
		if b.a.Mark.Index != before+1 {
			t.Fatalf("the applied index is %d, want %d", b.a.Mark.Index, before+1)
		}
		for _, o := range outs {
			if o.Result.Code != pb.Code_CODE_OK && len(changes) > 0 {
				t.Fatalf("%v has changes", o.Result)
			}
		}
		c, err := DecodeCommand(data)
		if err != nil {
			t.Fatalf("applied: %v", err)
		}
		for _, o := range c.Ops {
			for _, id := range []uint64{o.Key, o.Id, uint64(Root)} {
				if err := b.consistent(KeyID(id)); err != nil {
					t.Fatal(err)
				}
			}
		}
	})
}

// History records count towards the size limit of a transaction.
func TestLongHistory(t *testing.T) {
	t.Parallel()
	b := newBench(t)
	key := uint64(Root)
	for id := uint64(2); id < 20; id++ {
		name := []byte(fmt.Sprintf("%0*d", MaxKeyName, id))
		if _, _, err := b.apply(encoded(t, &pb.Command{Ops: []*pb.Op{{Kind: pb.OpKind_OP_CREATE_KEY, Key: key, Id: id, Name: name}}})); err != nil {
			t.Fatal(err)
		}
		key = id
	}
	asked := encoded(t, &pb.Command{Ops: slices.Repeat([]*pb.Op{{Kind: pb.OpKind_OP_ASKED, Key: key}}, HistoryOps)}) // writes nothing else
	all := slices.Repeat([][]byte{asked}, 3000)
	outs, changes, err := b.apply(all...)
	if err != nil || len(outs) != len(all) || len(changes) != len(all) {
		t.Errorf("%d outcomes, %d changes: %v", len(outs), len(changes), err)
	}
}

// Deleting many large values does not make a node hold them all in memory, whether one command
// deletes them or many.
func TestOldValuesAreBounded(t *testing.T) {
	t.Parallel()
	const many = 2 * maxOldBytes / MaxValueSize
	b := newBench(t)
	var one []*pb.Op
	var each [][]byte
	for i := range many {
		for _, kind := range []string{"one", "each"} {
			o := set(fmt.Sprint(kind, i), 0)
			o.Data = make([]byte, MaxValueSize)
			if _, _, err := b.apply(encoded(t, &pb.Command{Ops: []*pb.Op{o}})); err != nil {
				t.Fatal(err)
			}
		}
		one = append(one, &pb.Op{Kind: pb.OpKind_OP_DELETE_VALUE, Key: uint64(Root), Name: fmt.Append(nil, "one", i)})
		each = append(each, encoded(t, &pb.Command{Ops: []*pb.Op{{Kind: pb.OpKind_OP_DELETE_VALUE, Key: uint64(Root), Name: fmt.Append(nil, "each", i)}}}))
	}
	_, changes, err := b.apply(encoded(t, &pb.Command{Ops: one}))
	if err != nil || len(changes) != 1 || len(changes[0].Ops) != many || !changes[0].Partial || oldBytes(changes[0]) > maxOldBytes {
		t.Fatalf("%d changes, %v", len(changes), err)
	}
	err = b.a.Apply(b.entries(each...), func(n *Batch) error {
		if n.w.old > maxOldBytes/2 {
			t.Errorf("%d bytes in one transaction", n.w.old)
		}
		for _, c := range n.Changes {
			if c.Partial || c.Ops[0].Old == nil {
				t.Errorf("change %d lacks the old value", c.Index)
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

func oldBytes(c *Change) (n int) {
	for _, o := range c.Ops {
		if o.Old != nil {
			n += len(o.Old.Data)
		}
	}
	return n
}
