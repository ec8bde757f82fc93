//go:build system || long

package clusdb

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"sort"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"clusd/clusdb/registry"
)

// modelKey is a key of the in-memory model that the database is compared with. Its names are ASCII.
type modelKey struct {
	id     registry.KeyID
	name   string
	parent *modelKey
	subs   []*modelKey      // sorted by upper-cased name
	values []registry.Value // in order of creation
	sd     []byte
	gone   bool

	maxName, maxValueName, maxValue int
}

func (k *modelKey) sub(name string) *modelKey {
	for _, s := range k.subs {
		if strings.EqualFold(s.name, name) {
			return s
		}
	}
	return nil
}

func (k *modelKey) open(path string) *modelKey {
	if path == "" {
		return k
	}
	for _, name := range strings.Split(path, `\`) {
		if k = k.sub(name); k == nil {
			return nil
		}
	}
	return k
}

func (k *modelKey) create(path string) (*modelKey, bool) {
	created := false
	for _, name := range strings.Split(path, `\`) {
		s := k.sub(name)
		if s == nil {
			s = &modelKey{name: name, parent: k}
			k.subs = append(k.subs, s)
			sort.Slice(k.subs, func(i, j int) bool { return strings.ToUpper(k.subs[i].name) < strings.ToUpper(k.subs[j].name) })
			k.maxName = max(k.maxName, len(name))
			created = true
		}
		k = s
	}
	return k, created
}

func (k *modelKey) drop() {
	k.gone = true
	p := k.parent
	p.subs = slices.DeleteFunc(slices.Clone(p.subs), func(s *modelKey) bool { return s == k })
	if len(p.subs) == 0 {
		p.maxName = 0
	}
}

func (k *modelKey) value(name string) int {
	return slices.IndexFunc(k.values, func(v registry.Value) bool { return strings.EqualFold(v.Name, name) })
}

func (k *modelKey) set(name string, typ registry.ValueType, data []byte) {
	k.maxValueName, k.maxValue = max(k.maxValueName, len(name)), max(k.maxValue, len(data))
	if i := k.value(name); i >= 0 {
		k.values[i].Type, k.values[i].Data = typ, data
		return
	}
	k.values = append(k.values, registry.Value{Name: name, Type: typ, Data: data})
}

func (k *modelKey) unset(i int) {
	k.values = slices.Delete(slices.Clone(k.values), i, i+1)
	if len(k.values) == 0 {
		k.maxValue, k.maxValueName = 0, 0
	}
}

// clone copies a tree, for a batch that may fail. It records each key's copy in the map.
func (k *modelKey) clone(parent *modelKey, to map[*modelKey]*modelKey) *modelKey {
	c := *k
	c.parent = parent
	c.values = slices.Clone(k.values)
	c.subs = make([]*modelKey, len(k.subs))
	for i, s := range k.subs {
		c.subs[i] = s.clone(&c, to)
	}
	to[k] = &c
	return &c
}

// modelRun runs the same random operations on database and model.
type modelRun struct {
	t    *rapid.T
	db   *DB
	root *modelKey
	keys []*modelKey // all keys ever created
}

var (
	genName  = rapid.SampledFrom([]string{"a", "B", "cc", "A", "b", "Zed", "name with space", "_"})
	genPath  = rapid.Custom(func(t *rapid.T) string { return strings.Join(rapid.SliceOfN(genName, 1, 3).Draw(t, "names"), `\`) })
	genValue = rapid.SampledFrom([]string{"", "x", "X", "y", "Long name", "z"})
	genData  = rapid.Custom(func(t *rapid.T) []byte {
		n := rapid.SampledFrom([]int{0, 1, 2, 3, 4, 5, 8, 16, 60, 100, 255, 1000, 4096, registry.HeadDataSize, registry.HeadDataSize + 1}).Draw(t, "size")
		return bytes.Repeat([]byte{rapid.Byte().Draw(t, "byte")}, n)
	})
)

// batch runs 1 to 6 operations in one Update, and its result must be that of the model.
func (m *modelRun) batch() {
	steps := rapid.IntRange(1, 6).Draw(m.t, "steps")
	fail := rapid.IntRange(0, 5).Draw(m.t, "fail") == 0
	var copies map[*modelKey]*modelKey
	var work *modelRun
	var blind error
	stop := errors.New("no")
	// Draw the operations once, because the update function may run again.
	var script []func(tx *registry.Tx, w *modelRun) error
	for range steps {
		script = append(script, m.step())
	}
	err := m.db.Update(context.Background(), registry.Who{}, func(tx *registry.Tx) error {
		copies = map[*modelKey]*modelKey{}
		work = &modelRun{t: m.t, db: m.db, root: m.root.clone(m.root.parent, copies)}
		for _, k := range m.keys {
			c := copies[k]
			if c == nil {
				c = k // deleted
			}
			work.keys = append(work.keys, c)
		}
		blind = nil
		for _, s := range script {
			if err := s(tx, work); errors.Is(err, errBlind) {
				blind = registry.ErrKeyDeleted
			} else if err != nil && blind == nil {
				return err
			} else if err != nil { // a read after a failed blind change
				var op *registry.OpError
				if !errors.As(err, &op) || !errors.Is(err, blind) {
					return fmt.Errorf("want %w: %w", blind, err)
				}
				return err
			}
		}
		if fail {
			return stop
		}
		return nil
	})
	switch {
	case fail && blind == nil:
		if !errors.Is(err, stop) {
			m.t.Fatalf("update: %v, want the function's error", err)
		}
	case blind != nil && (!fail || !errors.Is(err, stop)):
		var op *registry.OpError
		if !errors.As(err, &op) || !errors.Is(err, blind) {
			m.t.Fatalf("update: %v, want %v", err, blind)
		}
	case blind != nil:
	case err != nil:
		m.t.Fatalf("update: %v", err)
	default:
		m.root, m.keys = work.root, work.keys
	}
}

// errBlind marks an operation that the model expects to fail at commit.
var errBlind = errors.New("blind operation on a deleted key")

// step draws one operation.
func (m *modelRun) step() func(tx *registry.Tx, w *modelRun) error {
	at := rapid.IntRange(0, 1<<20).Draw(m.t, "key")
	key := func(w *modelRun) *modelKey { return w.keys[at%len(w.keys)] }
	path, name := genPath.Draw(m.t, "path"), genValue.Draw(m.t, "value")
	switch rapid.IntRange(0, 7).Draw(m.t, "op") {
	case 0, 1:
		var sd []byte
		if rapid.Bool().Draw(m.t, "with descriptor") {
			sd = []byte("sd of " + path)
		}
		return func(tx *registry.Tx, w *modelRun) error { return w.create(tx, key(w), path, sd) }
	case 2:
		return func(tx *registry.Tx, w *modelRun) error { return w.delete(tx, key(w), path) }
	case 3, 4:
		typ := registry.ValueType(rapid.IntRange(0, 11).Draw(m.t, "type"))
		data := genData.Draw(m.t, "data")
		return func(tx *registry.Tx, w *modelRun) error { return w.setValue(tx, key(w), name, typ, data) }
	case 5:
		return func(tx *registry.Tx, w *modelRun) error { return w.deleteValue(tx, key(w), name) }
	case 6:
		sd := []byte("own " + name)
		if rapid.Bool().Draw(m.t, "inherit") {
			sd = nil
		}
		return func(tx *registry.Tx, w *modelRun) error {
			if err := tx.SetSecurity(key(w).id, sd); err != nil {
				return err
			}
			if key(w).gone {
				return errBlind
			}
			key(w).sd = sd
			return nil
		}
	}
	return func(tx *registry.Tx, w *modelRun) error {
		if key(w).gone {
			_, err := tx.Key(key(w).id)
			return expect(err, registry.ErrKeyDeleted)
		}
		return sameKey(tx, key(w))
	}
}

// expect returns nil if err is the error that the model expects.
func expect(err, want error) error {
	var op *registry.OpError
	if errors.As(err, &op) {
		return err
	}
	if !errors.Is(err, want) {
		return fmt.Errorf("got %v, want %v", err, want) //nolint:errorlint // not to be taken for the wanted one
	}
	return nil
}

func (m *modelRun) create(tx *registry.Tx, k *modelKey, path string, sd []byte) error {
	id, created, err := tx.CreateKey(k.id, path, sd)
	if k.gone {
		return expect(err, registry.ErrKeyDeleted)
	}
	if err != nil {
		return err
	}
	c, fresh := k.create(path)
	if created != fresh || !fresh && id != c.id {
		return fmt.Errorf("create %s: id %d created %t, want %d %t", path, id, created, c.id, fresh)
	}
	if sd != nil {
		c.sd = sd
	}
	for p := c; p.id == 0; p = p.parent { // the IDs of the intermediate keys
		if p.id, err = tx.OpenKey(k.id, pathBelow(k, p)); err != nil {
			return err
		}
		m.keys = append(m.keys, p)
	}
	return nil
}

func pathBelow(top, k *modelKey) string {
	var names []string
	for ; k != top; k = k.parent {
		names = append([]string{k.name}, names...)
	}
	return strings.Join(names, `\`)
}

func (m *modelRun) delete(tx *registry.Tx, k *modelKey, path string) error {
	err := tx.DeleteKey(k.id, path)
	switch c := k.open(path); {
	case k.gone:
		return expect(err, registry.ErrKeyDeleted)
	case c == nil:
		return expect(err, registry.ErrNotFound)
	case len(c.subs) > 0:
		return expect(err, registry.ErrHasSubKeys)
	case err == nil:
		c.drop()
	}
	return err
}

func (m *modelRun) setValue(tx *registry.Tx, k *modelKey, name string, typ registry.ValueType, data []byte) error {
	if err := tx.SetValue(k.id, name, typ, data); err != nil {
		return err
	}
	if k.gone {
		return errBlind
	}
	k.set(name, typ, data)
	return nil
}

func (m *modelRun) deleteValue(tx *registry.Tx, k *modelKey, name string) error {
	err := tx.DeleteValue(k.id, name)
	if k.gone {
		return expect(err, registry.ErrKeyDeleted)
	}
	i := k.value(name)
	if i < 0 {
		return expect(err, registry.ErrNotFound)
	}
	if err == nil {
		k.unset(i)
	}
	return err
}

// sameKey compares one key with its model by every kind of read.
func sameKey(tx *registry.Tx, k *modelKey) error {
	n, err := tx.Key(k.id)
	if err != nil {
		return err
	}
	got := [...]int{int(n.SubKeys), int(n.Values), int(n.MaxNameLen), int(n.MaxValueNameLen), int(n.MaxValueLen)}
	want := [...]int{len(k.subs), len(k.values), k.maxName, k.maxValueName, k.maxValue}
	if n.Name != k.name || got != want {
		return fmt.Errorf("key %q: %v, want %q: %v", n.Name, got, k.name, want)
	}
	after := ""
	i := 0
	for s, err := range tx.SubKeys(k.id) {
		if err != nil {
			return err
		}
		next, err := tx.SubKeyAfter(k.id, after)
		if err != nil {
			return err
		}
		if i >= len(k.subs) || s.Name != k.subs[i].name || s.ID != k.subs[i].id || next != s {
			return fmt.Errorf("key %q: sub-key %d is %v, next after %q is %v", k.name, i, s, after, next)
		}
		after = s.Name
		i++
	}
	if _, err := tx.SubKeyAt(k.id, uint32(len(k.subs))); !errors.Is(err, registry.ErrNoMore) || i != len(k.subs) {
		return fmt.Errorf("key %q: %d of %d sub-keys: %w", k.name, i, len(k.subs), err)
	}
	i = 0
	for v, err := range tx.Values(k.id) {
		if err != nil {
			return err
		}
		byName, err := tx.Value(k.id, strings.ToUpper(v.Name))
		if err != nil {
			return err
		}
		at, _, err := tx.ValueAt(k.id, uint32(i))
		if err != nil {
			return err
		}
		if i >= len(k.values) || !sameValue(v, k.values[i]) || !sameValue(v, byName) || !sameValue(v, at) {
			return fmt.Errorf("key %q: value %d is %q", k.name, i, v.Name)
		}
		i++
	}
	if _, _, err := tx.ValueAt(k.id, uint32(len(k.values))); !errors.Is(err, registry.ErrNoMore) || i != len(k.values) {
		return fmt.Errorf("key %q: %d of %d values: %w", k.name, i, len(k.values), err)
	}
	return sameSecurity(tx, k)
}

func sameValue(a, b registry.Value) bool {
	return a.Name == b.Name && a.Type == b.Type && bytes.Equal(a.Data, b.Data)
}

func sameSecurity(tx *registry.Tx, k *modelKey) error {
	raw, from, err := tx.Security(k.id)
	if err != nil {
		return err
	}
	for p := k; p != nil; p = p.parent {
		if p.sd == nil {
			continue
		}
		if from != p.id || !bytes.Equal(raw, p.sd) {
			return fmt.Errorf("key %q: descriptor %q of key %d, want %q of %q", k.name, raw, from, p.sd, p.name)
		}
		return nil
	}
	if from == k.id {
		return fmt.Errorf("key %q: own descriptor %q, want none", k.name, raw)
	}
	return nil
}

func (m *modelRun) compare() {
	err := m.db.View(context.Background(), func(tx *registry.Tx) error {
		for _, k := range m.keys {
			if k.gone {
				_, err := tx.Key(k.id)
				if err = expect(err, registry.ErrKeyDeleted); err != nil {
					return err
				}
				continue
			}
			if err := sameKey(tx, k); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		m.t.Fatal(err)
	}
}

// After any sequence of batches, the database matches a simple model. It still does after reopening
// and rebuilding.
func TestModel(t *testing.T) {
	t.Parallel()
	dir := formed(t)
	db := opened(t, dir)
	round := 0
	rapid.Check(t, func(rt *rapid.T) {
		round++
		top := &modelKey{name: fmt.Sprint("model", round)}
		err := db.Update(context.Background(), registry.Who{}, func(tx *registry.Tx) (err error) {
			top.id, _, err = tx.CreateKey(registry.Root, top.name, nil)
			return err
		})
		if err != nil {
			rt.Fatal(err)
		}
		m := &modelRun{t: rt, db: db, root: top, keys: []*modelKey{top}}
		rt.Repeat(map[string]func(*rapid.T){
			"batch": func(t *rapid.T) { m.t = t; m.batch() },
			"look":  func(t *rapid.T) { m.t = t; m.compare() },
		})
		m.t = rt
		m.compare()
		if round%25 != 0 {
			return
		}
		if err := db.Close(); err != nil {
			rt.Fatal(err)
		}
		db = opened(t, dir)
		m.db = db
		m.compare()
	})
}
