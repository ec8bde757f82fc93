package opnums

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"clusd/msrpc/ndr"
	"clusd/opnums/win32"
	"clusd/opnums/wire"
)

// modelKey is a key as the registry should have it. Names in these tests fold by strings.ToUpper.
type modelKey struct {
	name   string
	parent *modelKey
	gone   bool
	subs   []*modelKey
	values []modelValue // in order of creation
}

type modelValue struct {
	name string
	typ  uint32
	data string
}

func fold(s string) string      { return strings.ToUpper(s) }
func sameFold(a, b string) bool { return fold(a) == fold(b) }

func (k *modelKey) sub(name string) *modelKey {
	for _, s := range k.subs {
		if sameFold(s.name, name) {
			return s
		}
	}
	return nil
}

// find returns the key at a path, or nil.
func (k *modelKey) find(path string) *modelKey {
	for name := range strings.SplitSeq(path, `\`) {
		if k != nil && path != "" {
			k = k.sub(name)
		}
	}
	return k
}

func (k *modelKey) create(path string) (*modelKey, bool) {
	if path == "" {
		return k, false
	}
	created := false
	for name := range strings.SplitSeq(path, `\`) {
		s := k.sub(name)
		if s == nil {
			s, created = &modelKey{name: name, parent: k}, true
			k.subs = append(k.subs, s)
			slices.SortFunc(k.subs, func(a, b *modelKey) int { return strings.Compare(fold(a.name), fold(b.name)) })
		}
		k = s
	}
	return k, created
}

func (k *modelKey) remove(path string) win32.Status {
	s := k.find(path)
	switch {
	case path == "":
		return win32.ErrInvalidParameter
	case s == nil:
		return win32.ErrFileNotFound
	case len(s.subs) > 0:
		return win32.ErrAccessDenied
	}
	s.gone = true
	s.parent.subs = slices.DeleteFunc(s.parent.subs, func(x *modelKey) bool { return x == s })
	return 0
}

// drop removes a key with all that is below it.
func (k *modelKey) drop(path string) win32.Status {
	if s := k.find(path); s != nil && path != "" {
		for len(s.subs) > 0 {
			s.drop(s.subs[0].name)
		}
	}
	return k.remove(path)
}

func (k *modelKey) value(name string) int {
	return slices.IndexFunc(k.values, func(v modelValue) bool { return sameFold(v.name, name) })
}

func (k *modelKey) set(name string, typ uint32, data string) {
	if i := k.value(name); i >= 0 {
		k.values[i].typ, k.values[i].data = typ, data
		return
	}
	k.values = append(k.values, modelValue{name, typ, data})
}

func (k *modelKey) unset(name string) win32.Status {
	i := k.value(name)
	if i < 0 {
		return win32.ErrFileNotFound
	}
	k.values = slices.Delete(k.values, i, i+1)
	return 0
}

// clone copies the tree, and records each key's copy in the map.
func (k *modelKey) clone(parent *modelKey, to map[*modelKey]*modelKey) *modelKey {
	c := &modelKey{name: k.name, parent: parent, values: slices.Clone(k.values)}
	to[k] = c
	for _, s := range k.subs {
		c.subs = append(c.subs, s.clone(c, to))
	}
	return c
}

// registryModel drives the server and the model side by side.
type registryModel struct {
	c       *client
	root    *modelKey
	handles []modelHandle
}

type modelHandle struct {
	h   wire.HKey
	key *modelKey
}

func drawPath(t *rapid.T) string {
	name := rapid.SampledFrom([]string{"a", "A", "b", "Ä", "ä", "long name"})
	return strings.Join(rapid.SliceOfN(name, 0, 3).Draw(t, "path"), `\`)
}

func drawName(t *rapid.T) string {
	return rapid.SampledFrom([]string{"", "v", "V", "w", "ß"}).Draw(t, "name")
}

func drawData(t *rapid.T) string { return strings.Repeat("x", rapid.IntRange(0, 4).Draw(t, "size")) }

func (m *registryModel) pick(t *rapid.T) modelHandle {
	return m.handles[rapid.IntRange(0, len(m.handles)-1).Draw(t, "handle")]
}

func expect(t *rapid.T, what string, got uint32, want win32.Status) bool {
	t.Helper()
	if win32.Status(got) != want {
		t.Fatalf("%s: got %v, want %v", what, win32.Status(got), want)
	}
	return want == 0
}

// orGone returns want, unless the handle's key was deleted.
func (h modelHandle) orGone(want win32.Status) win32.Status {
	if h.key.gone {
		return win32.ErrKeyDeleted
	}
	return want
}

func (m *registryModel) create(t *rapid.T) {
	h, path := m.pick(t), drawPath(t)
	out := mustCall[wire.CreateKeyOut](t, m.c, 29, wire.CreateKeyIn{Key: h.h, SubKey: path, DesiredAccess: maximumAllowed})
	if !expect(t, "create", out.Status, h.orGone(0)) {
		return
	}
	key, created := h.key.create(path)
	if want := map[bool]uint32{true: createdNewKey, false: openedExistingKey}[created]; out.Disposition != want {
		t.Fatalf("create %q: disposition %d, want %d", path, out.Disposition, want)
	}
	m.handles = append(m.handles, modelHandle{out.Key, key})
}

func (m *registryModel) open(t *rapid.T) {
	h, path := m.pick(t), drawPath(t)
	out := mustCall[wire.OpenKeyOut](t, m.c, 30, wire.OpenKeyIn{Key: h.h, SubKey: path, DesiredAccess: keyRead})
	key, want := h.key.find(path), win32.Status(0)
	if key == nil {
		want = win32.ErrFileNotFound
	}
	if expect(t, "open", out.Status, h.orGone(want)) {
		m.handles = append(m.handles, modelHandle{out.Key, key})
	}
}

func (m *registryModel) close(t *rapid.T) {
	if len(m.handles) < 2 {
		return
	}
	i := rapid.IntRange(1, len(m.handles)-1).Draw(t, "handle")
	out := mustCall[wire.CloseKeyOut](t, m.c, 37, wire.CloseKeyIn{Key: m.handles[i].h})
	expect(t, "close", out.Status, 0)
	m.handles = slices.Delete(m.handles, i, i+1)
}

func (m *registryModel) remove(t *rapid.T) {
	h, path := m.pick(t), drawPath(t)
	out := mustCall[wire.DeleteKeyOut](t, m.c, 35, wire.DeleteKeyIn{Key: h.h, SubKey: path})
	want := win32.ErrInvalidParameter
	if path != "" {
		want = h.orGone(h.key.remove(path))
	}
	expect(t, "delete key "+path, out.Status, want)
}

func (m *registryModel) set(t *rapid.T) {
	h, name, data := m.pick(t), drawName(t), drawData(t)
	typ := rapid.SampledFrom([]uint32{1, 3, 4, 11}).Draw(t, "type")
	in := wire.SetValueIn{Key: h.h, ValueName: name, Type: typ, Data: []byte(data), DataSize: uint32(len(data))}
	out := mustCall[wire.SetValueOut](t, m.c, 32, in)
	if expect(t, "set", out.Status, h.orGone(0)) {
		h.key.set(name, typ, data)
	}
}

func (m *registryModel) unset(t *rapid.T) {
	h, name := m.pick(t), drawName(t)
	out := mustCall[wire.DeleteValueOut](t, m.c, 33, wire.DeleteValueIn{Key: h.h, ValueName: name})
	want := h.orGone(0)
	if want == 0 {
		want = h.key.unset(name)
	}
	expect(t, "delete value", out.Status, want)
}

func (m *registryModel) query(t *rapid.T) {
	h, name := m.pick(t), drawName(t)
	out := mustCall[wire.QueryValueOut](t, m.c, 34, wire.QueryValueIn{Key: h.h, ValueName: name, DataSize: 3})
	i := h.key.value(name)
	if i < 0 {
		expect(t, "query", out.Status, h.orGone(win32.ErrFileNotFound))
		return
	}
	v, want := h.key.values[i], h.orGone(0)
	if want == 0 && len(v.data) > 3 {
		want = win32.ErrMoreData
	}
	if !expect(t, "query", out.Status, want) {
		return
	}
	if out.Type != v.typ || int(out.Required) != len(v.data) || string(out.Data[:out.Required]) != v.data {
		t.Fatalf("query %q: %+v, want %+v", name, *out, v)
	}
}

// enumerate compares the lists of a key, each item by its index, in any order.
func (m *registryModel) enumerate(t *rapid.T) {
	h := m.pick(t)
	info := mustCall[wire.QueryInfoKeyOut](t, m.c, 38, wire.QueryInfoKeyIn{Key: h.h})
	if !expect(t, "info", info.Status, h.orGone(0)) {
		return
	}
	if int(info.SubKeys) != len(h.key.subs) || int(info.Values) != len(h.key.values) {
		t.Fatalf("info: %+v, want %d keys, %d values", *info, len(h.key.subs), len(h.key.values))
	}
	i := rapid.IntRange(0, len(h.key.subs)).Draw(t, "first key")
	for ; i <= len(h.key.subs); i++ {
		out := mustCall[wire.EnumKeyOut](t, m.c, 31, wire.EnumKeyIn{Key: h.h, Index: uint32(i)})
		if i == len(h.key.subs) {
			expect(t, "end of keys", out.Status, win32.ErrNoMoreItems)
		} else if expect(t, "enum key", out.Status, 0); out.KeyName != h.key.subs[i].name {
			t.Fatalf("key %d: %q, want %q", i, out.KeyName, h.key.subs[i].name)
		}
	}
	i = rapid.IntRange(0, len(h.key.values)).Draw(t, "first value")
	for ; i <= len(h.key.values); i++ {
		out := mustCall[wire.EnumValueOut](t, m.c, 36, wire.EnumValueIn{Key: h.h, Index: uint32(i), DataSize: 8})
		if i == len(h.key.values) {
			expect(t, "end of values", out.Status, win32.ErrNoMoreItems)
		} else if got := (modelValue{out.ValueName, out.Type, string(out.Data)}); got != h.key.values[i] {
			t.Fatalf("value %d: %+v, want %+v", i, got, h.key.values[i])
		}
	}
}

func drawCommand(t *rapid.T) BatchCommand {
	switch rapid.IntRange(0, 7).Draw(t, "command") {
	case 0, 1, 2:
		return setCommand(drawName(t), drawData(t))
	case 3:
		return deleteCommand(drawName(t))
	case 4, 5:
		return createCommand(drawPath(t))
	case 6:
		return dropCommand(drawPath(t))
	}
	return BatchCommand{Type: BatchSetValue, ValueType: rapid.SampledFrom([]uint32{0, 4}).Draw(t, "type"), Name: "v"}
}

// batch applies a batch to a copy of the model, which replaces the model if the batch succeeds.
func (m *registryModel) batch(t *rapid.T) {
	h := m.pick(t)
	commands := rapid.SliceOfN(rapid.Custom(drawCommand), 0, 6).Draw(t, "commands")
	b := AppendBatch(nil, commands)
	out := mustCall[wire.ExecuteBatchOut](t, m.c, 113, wire.ExecuteBatchIn{Key: h.h, Data: b, DataSize: uint32(len(b))})
	if h.key.gone {
		if len(commands) > 0 && out.Status == 0 {
			t.Fatalf("batch on a deleted key: %+v", *out)
		}
		return
	}
	to := make(map[*modelKey]*modelKey)
	copied := m.root.clone(nil, to)
	want := modelBatch(to[h.key], commands)
	if want.failed != int(out.FailedCommand) || win32.Status(out.Status) != want.code {
		t.Fatalf("batch %+v: %+v, want command %d, %v", commands, *out, want.failed, want.code)
	}
	if want.code != 0 {
		return
	}
	m.root = copied
	for i, held := range m.handles {
		if c := to[held.key]; c != nil {
			m.handles[i].key = c
		}
	}
}

type batchResult struct {
	failed int
	code   win32.Status
}

func modelBatch(base *modelKey, commands []BatchCommand) batchResult {
	at := base
	for i, c := range commands {
		var code win32.Status
		switch {
		case c.Type == BatchCreateKey:
			at, _ = base.create(c.Name)
		case c.Type == BatchDeleteKey:
			at = nil
			if code = base.drop(c.Name); code == win32.ErrFileNotFound {
				code = 0
			}
		case at == nil || c.Type == BatchSetValue && c.ValueType == 0:
			code = win32.ErrInvalidParameter
		case c.Type == BatchDeleteValue:
			at.unset(c.Name)
		default:
			at.set(c.Name, c.ValueType, string(c.Data))
		}
		if code != 0 {
			return batchResult{i + 1, code}
		}
	}
	return batchResult{}
}

func (m *registryModel) readBatch(t *rapid.T) {
	h, path, name := m.pick(t), drawPath(t), drawName(t)
	b := AppendBatch(nil, []BatchCommand{{Type: BatchReadKey, Name: path}, {Type: BatchReadValue, Name: name}})
	out := mustCall[wire.ExecuteReadBatchOut](t, m.c, 145, wire.ExecuteReadBatchIn{Key: h.h, InData: b, InDataSize: uint32(len(b))})
	expect(t, "read batch", out.Status, 0)
	got, err := ParseBatch(out.OutData)
	if err != nil {
		t.Fatal(err)
	}
	want := []BatchCommand{{Type: BatchReadKey, Name: path}, {Type: BatchReadError, ValueType: 2, Name: name}}
	key := h.key.find(path)
	switch {
	case h.key.gone:
		want[1].ValueType = uint32(win32.ErrKeyDeleted)
	case key == nil:
	case key.value(name) >= 0:
		v := key.values[key.value(name)]
		want[1] = BatchCommand{Type: BatchReadValue, ValueType: v.typ, Name: name, Data: []byte(v.data)}
	}
	if !sameCommands(got, want) {
		t.Fatalf("read batch: %+v, want %+v", got, want)
	}
}

// mustCall is must for a rapid.T.
func mustCall[Out, In any](t *rapid.T, c *client, opnum uint16, in In) *Out {
	t.Helper()
	out, err := invoke[In, Out](c, opnum, in)
	if err != nil {
		t.Fatalf("opnum %d: %v", opnum, err)
	}
	return out
}

// After any sequence of calls through any handles, the registry matches a simple tree.
func TestRegistryModel(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	c := s.client(administrator())
	top := rootKey(t, c)
	runs := 0
	rapid.Check(t, func(t *rapid.T) {
		runs++
		c.format.Syntax = ndr.Syntax(runs % 2)
		m := &registryModel{c: c, root: &modelKey{}}
		base := mustCall[wire.CreateKeyOut](t, c, 29, wire.CreateKeyIn{Key: top, SubKey: fmt.Sprintf("Model%d", runs), DesiredAccess: maximumAllowed})
		m.handles = []modelHandle{{base.Key, m.root}}
		t.Repeat(map[string]func(*rapid.T){
			"create": m.create, "open": m.open, "close": m.close, "remove": m.remove, "set": m.set, "unset": m.unset,
			"query": m.query, "enumerate": m.enumerate, "batch": m.batch, "batch again": m.batch, "read batch": m.readBatch,
		})
	})
}
