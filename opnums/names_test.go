package opnums

import (
	"bytes"
	"errors"
	"strings"
	"testing"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	namerule "clusd/internal/api/names"
	"clusd/msrpc/ndr"
	"clusd/opnums/proplist"
	"clusd/opnums/win32"
	"clusd/opnums/wire"
)

func invalidNames() []string {
	return []string{"a\nb", "a\x1b[2J", "a\u202eb", strings.Repeat("x", namerule.Max+1)}
}

func TestInvalidNamesAreRefused(t *testing.T) {
	t.Parallel()
	c := newServer(t).client(administrator())
	for class, k := range objectKinds(t) {
		for _, name := range invalidNames() {
			if k.create != nil {
				code, _ := k.create(c, name)
				wantStatus(t, "create a "+class, code, win32.ErrInvalidName)
			}
			if k.rename != nil {
				_, h := k.open(c, k.name)
				wantStatus(t, "rename a "+class, k.rename(c, h, name), win32.ErrInvalidName)
			}
		}
		if k.create != nil {
			code, _ := k.create(c, strings.Repeat("ü", namerule.Max))
			wantStatus(t, "the longest name of a "+class, code, 0)
		}
	}
	for _, name := range invalidNames() {
		for _, in := range []wire.CreateResourceTypeIn{{TypeName: name}, {TypeName: "T", DisplayName: name}} {
			wantStatus(t, "create a type", must[wire.CreateResourceTypeOut](t, c, 26, in).Status, win32.ErrInvalidName)
		}
		list := proplist.Append(nil, []proplist.Property{proplist.One("Name", proplist.SyntaxSZ, registry.EncodeSZ(name))})
		wantStatus(t, "set a display name", c.ctl(t, "Generic Script", 0x0240005e, list, 0).Status, win32.ErrInvalidName)
	}
}

func TestRegistryWritesObeyTheRuleForNames(t *testing.T) {
	t.Parallel()
	c := newServer(t).client(administrator())
	k, root, sz := objectKinds(t)["group"], rootKey(t, c), uint32(registry.TypeSZ)
	create := func(name string) (id string) {
		_, h := k.create(c, name)
		_, id = k.id(c, h)
		return id
	}
	a, b := create("A"), create("B")
	key := mustCreate(t, c, root, `Groups\`+a)
	for _, name := range append(invalidNames(), "", "\x00x", "B\x00copy") {
		wantStatus(t, namerule.Quote(name), set(t, c, key, "name", sz, registry.EncodeSZ(name)), win32.ErrInvalidName)
	}
	wantStatus(t, "binary", set(t, c, key, "Name", uint32(registry.TypeBinary), registry.EncodeSZ("C")), win32.ErrInvalidName)
	wantStatus(t, "delete", must[wire.DeleteValueOut](t, c, 33, wire.DeleteValueIn{Key: key, ValueName: "Name"}).Status, win32.ErrInvalidName)
	wantStatus(t, "another name", set(t, c, key, "Name", sz, registry.EncodeSZ("b")), win32.ErrAlreadyExists)
	wantStatus(t, "another ID", set(t, c, key, "Name", sz, registry.EncodeSZ(b)), win32.ErrAlreadyExists)
	wantStatus(t, "cluster", set(t, c, root, "ClusterName", sz, registry.EncodeSZ("a b")), win32.ErrInvalidName)
	wantStatus(t, "node", set(t, c, mustCreate(t, c, root, `Nodes\1`), "NodeName", sz, registry.EncodeSZ("")), win32.ErrInvalidName)
	mustSet(t, c, mustCreate(t, c, key, "Parameters"), "Name", sz, registry.EncodeSZ("a\nb")) // not the name of an object

	rename := func(id, name string) []BatchCommand {
		return []BatchCommand{createCommand(`Groups\` + id), {Type: BatchSetValue, ValueType: sz, Name: "Name", Data: registry.EncodeSZ(name)}}
	}
	for _, x := range []struct {
		what  string
		batch []BatchCommand
		want  win32.Status
	}{
		{"NUL", rename(a, "\x00x"), win32.ErrInvalidName},
		{"delete", []BatchCommand{createCommand(`Groups\` + a), deleteCommand("Name")}, win32.ErrInvalidName},
		{"new key", rename("new", "B"), win32.ErrAlreadyExists},
		{"one name twice", append(rename(a, "C"), rename(b, "c")...), win32.ErrAlreadyExists},
		{"a name that the batch frees", append(rename(b, "C"), rename(a, "B")...), 0},
		{"the name of a deleted key", append([]BatchCommand{dropCommand(`Groups\` + b)}, rename(a, "C")...), 0},
	} {
		wantStatus(t, "batch: "+x.what, execute(t, c, root, x.batch...).Status, x.want)
	}
	_, h := k.open(c, "C")
	if _, id := k.id(c, h); id != a {
		t.Errorf("C is %s, want %s", id, a)
	}
}

// An object whose stored name is invalid has a substitute, by which it can be renamed and deleted.
func TestStoredNamesStayUsable(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	c := s.client(administrator())
	k, long := objectKinds(t)["group"], strings.Repeat("x", 500_000)
	_, web := k.create(c, "Web")
	_, webID := k.id(c, web)
	wantOpens := func(name, want string) ndr.Handle {
		t.Helper()
		code, h := k.open(c, name)
		if code != 0 {
			t.Fatalf("open %s: %v", namerule.Quote(name), win32.Status(code))
		}
		if _, id := k.id(c, h); id != want {
			t.Errorf("%s opens %s, want %s", namerule.Quote(name), id, want)
		}
		return h
	}
	for stored, start := range map[string]string{
		"\x00x": "_x", "\x00": "unnamed", "Web\x00copy": "Web_copy", "a\n\x1b[2J": "a__[2J", long: long[:40] + "...",
	} {
		id := schema.NewID()
		s.edit(t, func(tx *registry.Tx) error {
			return errors.Join(schema.CreateObject(tx, schema.KeyGroups, id, schema.ValName, stored), schema.Touch(tx, schema.ClassGroup))
		})
		shown := start + " (" + id + ")"
		h := wantOpens(shown, id)
		wantOpens(id, id)
		wantOpens("Web", webID)
		if !strings.Contains(stored, "\x00") {
			wantOpens(stored, id)
		}
		if !bytes.Contains(c.ask(t, wire.HGroup(h), 0x03000055, nil), registry.EncodeSZ(shown)) {
			t.Errorf("the property Name is not %q", shown)
		}
		mustSet(t, c, mustCreate(t, c, rootKey(t, c), `Groups\`+id), "Name", uint32(registry.TypeSZ), registry.EncodeSZ(stored))
		wantStatus(t, "rename "+shown, k.rename(c, h, "Good"), 0)
		wantStatus(t, "delete "+shown, k.remove(c, wantOpens("Good", id)), 0)
	}

	c.makeResource(t, wire.HGroup(web), "app", "Generic Application")
	s.edit(t, func(tx *registry.Tx) error {
		key, err := tx.OpenKey(registry.Root, `Groups\`+webID)
		return errors.Join(err, tx.DeleteValue(key, schema.ValName), schema.Touch(tx, schema.ClassGroup))
	})
	wantOpens("unnamed ("+webID+")", webID)
}
