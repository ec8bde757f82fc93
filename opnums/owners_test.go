package opnums

import (
	"slices"
	"testing"
	"unicode/utf16"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/opnums/admin"
	"clusd/opnums/win32"
	"clusd/opnums/wire"
)

func TestPossibleOwners(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	c := s.client(administrator())
	r := c.makeResource(t, c.makeGroup(t, "G"), "R", "Generic Service")
	one := must[wire.OpenNodeOut](t, c, 66, wire.OpenNodeIn{NodeName: testNode}).Node
	add := func(r wire.HRes, n wire.HNode) uint32 {
		return must[wire.AddResourceNodeOut](t, c, 23, wire.AddResourceNodeIn{Resource: r, Node: n}).Status
	}
	remove := func(n wire.HNode) uint32 {
		return must[wire.RemoveResourceNodeOut](t, c, 24, wire.RemoveResourceNodeIn{Resource: r, Node: n}).Status
	}
	owners := func() []string {
		return names(must[wire.CreateResEnumOut](t, c, 22, wire.CreateResEnumIn{Resource: r, Type: admin.EnumPossibleOwners}).Enum)
	}
	wantStatus(t, "a new resource has all", add(r, one), win32.ErrObjectAlreadyExists)
	s.addNode(t, "NODE2")
	two := must[wire.OpenNodeOut](t, c, 66, wire.OpenNodeIn{NodeName: "NODE2"}).Node
	wantStatus(t, "those to come too", add(r, two), win32.ErrObjectAlreadyExists)
	wantStatus(t, "remove", remove(two), 0)
	if got := owners(); !slices.Equal(got, []string{testNode}) {
		t.Errorf("owners %q", got)
	}
	wantStatus(t, "twice", remove(two), win32.ErrClusterNodeNotFound)
	wantStatus(t, "the last", remove(one), 0)
	if got := owners(); !slices.Equal(got, []string{testNode, "NODE2"}) {
		t.Errorf("no node excluded: %q", got)
	}
	wantStatus(t, "from none, so from all", remove(one), 0)
	if got := owners(); !slices.Equal(got, []string{"NODE2"}) {
		t.Errorf("owners %q", got)
	}
	wantStatus(t, "the last again", remove(two), 0)
	wantStatus(t, "add", add(r, two), 0)
	wantStatus(t, "twice", add(r, two), win32.ErrObjectAlreadyExists)
	if got := owners(); !slices.Equal(got, []string{"NODE2"}) {
		t.Errorf("owners %q", got)
	}
	must[wire.CreateResourceTypeOut](t, c, 26, wire.CreateResourceTypeIn{TypeName: "Mine"})
	mine := c.makeResource(t, c.makeGroup(t, "H"), "M", "Mine")
	s.edit(t, func(tx *registry.Tx) error {
		key, err := tx.OpenKey(registry.Root, `Resources\`+must[wire.GetResourceIDOut](t, c, 14, wire.GetResourceIDIn{Resource: mine}).ID)
		if err != nil {
			return err
		}
		return tx.SetStrings(key, schema.ValPossibleOwners, nil)
	})
	wantStatus(t, "no node has the handler", add(mine, one), win32.ErrClusterRestypeNotSupported)
	s.edit(t, func(tx *registry.Tx) error {
		key, err := tx.OpenKey(registry.Root, `ResourceTypes\Mine`)
		if err != nil {
			return err
		}
		return tx.SetStrings(key, schema.ValPossibleNodes, []string{"2"})
	})
	wantStatus(t, "this node has it not", add(mine, one), win32.ErrClusterRestypeNotSupported)
	wantStatus(t, "that node has it", add(mine, two), 0)
}

func TestPreferredOwners(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	c := s.client(administrator())
	s.addNode(t, "NODE2")
	s.addNode(t, "NODE3")
	g := c.makeGroup(t, "G")
	set := func(list string) uint32 {
		units := utf16.Encode([]rune(list))
		return must[wire.SetGroupNodeListOut](t, c, 54, wire.SetGroupNodeListIn{Group: g, NodeList: units, NodeListSize: uint32(len(units))}).Status
	}
	get := func() []string {
		out := must[wire.CreateGroupResourceEnumOut](t, c, 53, wire.CreateGroupResourceEnumIn{Group: g, Type: admin.EnumPreferredOwners | 0x80})
		wantStatus(t, "get", out.Status, 0)
		return names(out.Enum)
	}
	if got := get(); len(got) > 0 {
		t.Errorf("at first: %q", got)
	}
	for _, x := range []struct {
		list string
		code win32.Status
		want []string
	}{
		{"3\x001\x00\x00", 0, []string{"NODE3", "NODE1"}}, // the other nodes are not added
		{"2\x002\x00\x00", 0, []string{"NODE2"}},
		{"2\x00", 0, []string{"NODE2"}}, // one NUL is enough
		{"1\x00x", win32.ErrInvalidParameter, []string{"NODE2"}},
		{"9\x00\x00", win32.ErrAssertionFailure, []string{"NODE2"}},
		{"NODE1\x00\x00", win32.ErrAssertionFailure, []string{"NODE2"}},
		{"\x00", 0, nil},
		{"1\x00\x00", 0, []string{"NODE1"}},
		{"", 0, nil},
		{"x", 0, nil},
	} {
		wantStatus(t, x.list, set(x.list), x.code)
		if got := get(); !slices.Equal(got, x.want) {
			t.Errorf("after %q: %q, want %q", x.list, got, x.want)
		}
	}
}

// A group's preferred owners are exactly the nodes that were set, because clients write back the
// list that they read.
func TestOthersAreNotPreferred(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	c := s.client(administrator())
	s.addNode(t, "NODE2")
	g := c.makeGroup(t, "G")
	list := utf16.Encode([]rune("2\x00\x00"))
	wantStatus(t, "set", must[wire.SetGroupNodeListOut](t, c, 54, wire.SetGroupNodeListIn{Group: g, NodeList: list, NodeListSize: uint32(len(list))}).Status, 0)
	s.addNode(t, "NODE3")
	s.edit(t, func(tx *registry.Tx) error {
		key, err := tx.OpenKey(registry.Root, `Groups\`+must[wire.GetGroupIDOut](t, c, 47, wire.GetGroupIDIn{Group: g}).ID)
		if err != nil {
			return err
		}
		stored, err := tx.Strings(key, schema.ValPreferredOwners)
		if !slices.Equal(stored, []string{"2"}) {
			t.Errorf("prefers %q", stored)
		}
		return err
	})
	shown := names(must[wire.CreateGroupResourceEnumOut](t, c, 53, wire.CreateGroupResourceEnumIn{Group: g, Type: admin.EnumPreferredOwners}).Enum)
	if want := []string{"NODE2"}; !slices.Equal(shown, want) {
		t.Errorf("shown %q, want %q", shown, want)
	}
}
