package opnums

import (
	"errors"
	"fmt"
	"reflect"
	"testing"

	"github.com/rs/zerolog"

	"clusd/clusdb/registry"
	"clusd/failover/engine"
	"clusd/opnums/admin"
	"clusd/opnums/property"
	"clusd/opnums/proplist"
	"clusd/opnums/win32"
	"clusd/opnums/wire"
	"clusd/resmon/types"
	"clusd/resmon/types/all"
)

// agents is an engine whose node has one resource type that is not in the property table.
type agents struct{ admin.NoEngine }

func (agents) FindType(name string) (engine.TypeInfo, error) {
	if !registry.SameName(name, "ocf:test:Dummy") {
		return engine.TypeInfo{}, errors.New("no such type")
	}
	return engine.TypeInfo{Name: "ocf:test:Dummy", Properties: []types.Property{
		{Name: "delay", Format: types.DWORD, Default: uint32(3), Max: 10},
		{Name: "hosts", Format: types.MultiSZ},
		{Name: "state", Format: types.SZ, Default: "/run/dummy"},
		{Name: "version", Format: types.SZ, Default: "1", ReadOnly: true},
	}}, nil
}

// A type that is not in the table gets its schema from its implementation: names, formats,
// defaults, bounds and read-only flags.
func TestSchemaOfCode(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	ifaces, err := New(Config{DB: s.db, Engine: agents{}, NodeName: testNode, Logger: zerolog.Nop()})
	if err != nil {
		t.Fatal(err)
	}
	s.iface = ifaces[0]
	c := s.client(administrator())
	made := must[wire.CreateResourceTypeOut](t, c, 26, wire.CreateResourceTypeIn{
		TypeName: "ocf:test:Dummy", DisplayName: "Dummy", DLLName: "/usr/lib/ocf/resource.d/test/Dummy", LooksAlive: 5000, IsAlive: 60000,
	})
	wantStatus(t, "create the type", made.Status, 0)
	r := c.makeResource(t, c.makeGroup(t, "G"), "agent", "OCF:test:dummy")
	list := func(code uint32) []proplist.Property {
		t.Helper()
		l, perr := proplist.Parse(c.ask(t, r, code, nil))
		if perr != nil {
			t.Fatal(perr)
		}
		return l
	}
	set := func(p proplist.Property) uint32 {
		return c.ctl(t, r, 0x01400086, proplist.Append(nil, []proplist.Property{p}), 0).Status
	}
	delay := proplist.One("delay", proplist.SyntaxDWord, dword(3))
	if got, want := list(0x01000081), []proplist.Property{delay, proplist.One("state", proplist.SyntaxSZ, registry.EncodeSZ("/run/dummy"))}; !reflect.DeepEqual(got, want) {
		t.Errorf("defaults %+v", got)
	}
	if got, want := list(0x0100007d), []proplist.Property{proplist.One("version", proplist.SyntaxSZ, registry.EncodeSZ("1"))}; !reflect.DeepEqual(got, want) {
		t.Errorf("read-only %+v", got)
	}
	if got := registry.DecodeMultiSZ(c.ask(t, r, 0x01000079, nil)); !reflect.DeepEqual(got, []string{"delay", "hosts", "state"}) {
		t.Errorf("names %q", got)
	}
	formats, err := proplist.Parse(c.ask(t, "ocf:test:Dummy", 0x02000091, nil))
	if err != nil || len(formats) != 3 || !reflect.DeepEqual(formats[1], proplist.One("hosts", proplist.SyntaxWord, []byte{5, 0})) {
		t.Errorf("formats %+v, %v", formats, err)
	}
	wantStatus(t, "too much", set(proplist.One("delay", proplist.SyntaxDWord, dword(11))), win32.ErrInvalidParameter)
	wantStatus(t, "read-only", set(proplist.One("version", proplist.SyntaxSZ, registry.EncodeSZ("2"))), win32.ErrInvalidParameter)
	wantStatus(t, "another format", set(proplist.One("state", proplist.SyntaxDWord, dword(1))), win32.ErrInvalidData)
	wantStatus(t, "good", set(proplist.One("DELAY", proplist.SyntaxDWord, dword(10))), 0)
	if got := list(0x01000081); len(got) != 2 || !reflect.DeepEqual(got[0], proplist.One("delay", proplist.SyntaxDWord, dword(10))) {
		t.Errorf("stored %+v", got)
	}
}

// An agent's parameter may have the name of a common property. A node that lacks the agent also
// accepts and shows it. Built-in types refuse such names.
func TestNamesOfForeignSchema(t *testing.T) {
	t.Parallel()
	c := newServer(t).client(administrator())
	const kind = "ocf:test:ping"
	must[wire.CreateResourceTypeOut](t, c, 26, wire.CreateResourceTypeIn{TypeName: kind, DisplayName: "ping", DLLName: "/usr/lib/ocf/resource.d/test/ping"})
	g := c.makeGroup(t, "G")
	name := proplist.One("name", proplist.SyntaxSZ, registry.EncodeSZ("pingd"))
	for _, x := range []struct {
		h    any
		want win32.Status
	}{
		{c.makeResource(t, g, "agent", kind), 0},
		{kind, 0},
		{c.makeResource(t, g, "service", "Generic Service"), win32.ErrInvalidParameter},
		{c.makeResource(t, g, "health", "Health Service"), win32.ErrInvalidParameter},
	} {
		object := uint32(objectByte(x.h)) << 24
		wantStatus(t, fmt.Sprint(x.h), c.ctl(t, x.h, object|0x400086, proplist.Append(nil, []proplist.Property{name}), 0).Status, x.want)
		if got := c.property(t, x.h, object|0x81, "name"); (got != nil) != (x.want == 0) {
			t.Errorf("%v shows % x", x.h, got)
		}
	}
}

// The table has every property that the built-in types implement, in its stored format.
func TestTableHasPropertiesOfCode(t *testing.T) {
	t.Parallel()
	registry, err := all.New(all.Folders{})
	if err != nil {
		t.Fatal(err)
	}
	kinds, err := registry.List(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	table, err := property.Load()
	if err != nil {
		t.Fatal(err)
	}
	for _, k := range kinds {
		known := table.Private("resource", k.Name)
		if known == nil {
			continue // its implementation provides the schema
		}
		for _, p := range property.SchemaOf(k).Rows {
			row, ok := known.Find(p.Name)
			if !ok {
				t.Errorf("%s has no %s", k.Name, p.Name)
				continue
			}
			want, _ := property.RegistryType(p.Syntax)
			if got, _ := property.RegistryType(row.Syntax); got != want || row.ReadOnly != p.ReadOnly {
				t.Errorf("%s %s: type %d, read-only %t", k.Name, p.Name, got, row.ReadOnly)
			}
		}
	}
}
