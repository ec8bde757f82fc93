package opnums

import (
	"slices"
	"testing"

	"github.com/rs/zerolog"

	"clusd/clusdb/registry"
	"clusd/opnums/admin"
	"clusd/opnums/proplist"
	"clusd/opnums/wire"
)

// onMachine is an engine whose machine is in the DNS domain lan.
type onMachine struct{ admin.NoEngine }

func (onMachine) MachineDomain() string { return "lan" }

// memberOf is the directory of a node whose machine account is in a domain, unless that is "".
type memberOf struct {
	admin.Directory
	domain *string
}

func (m memberOf) Domain(string) string { return *m.domain }

// The cluster and its names always have a suffix. The property has only one that is not a fallback.
func TestSuffixOfNames(t *testing.T) {
	t.Parallel()
	s, domain := newServer(t), ""
	plain := s.client(administrator())
	role := plain.makeResource(t, plain.makeGroup(t, "G"), "R", admin.TypeNetworkName)
	plain.ask(t, role, 0x01400086, proplist.Append(nil, []proplist.Property{proplist.One("Name", proplist.SyntaxSZ, registry.EncodeSZ("SHOP"))}))
	ifaces, err := New(Config{DB: s.db, Engine: onMachine{}, Directory: memberOf{domain: &domain}, NodeName: testNode, Logger: zerolog.Nop()})
	if err != nil {
		t.Fatal(err)
	}
	c := (&server{s.db, ifaces[0], s.dir}).client(administrator())
	role = must[wire.OpenResourceOut](t, c, 8, wire.OpenResourceIn{ResourceName: "R"}).Resource
	want := func(when, ofCluster, ofRole, property string, accessPoint uint32) {
		t.Helper()
		got := []string{
			registry.DecodeSZ(c.ask(t, c.cluster(t), 0x0700003d, nil)), registry.DecodeSZ(c.ask(t, role, 0x01000175, nil)),
			registry.DecodeSZ(c.property(t, role, 0x0100007d, "DnsSuffix")),
		}
		if !slices.Equal(got, []string{testCluster + "." + ofCluster, "SHOP." + ofRole, property}) {
			t.Errorf("%s: got %q", when, got)
		}
		if got := c.property(t, c.cluster(t), 0x07000055, "AdminAccessPoint"); !slices.Equal(got, dword(accessPoint)) {
			t.Errorf("%s: AdminAccessPoint is % x", when, got)
		}
	}
	want("outside a domain", "lan", "lan", "", 2)
	domain = "corp.example"
	want("in a domain", "corp.example", "corp.example", "corp.example", 1)
	c.ask(t, c.cluster(t), 0x0740030a, proplist.AppendText(nil, "lab.example"))
	want("with a zone in a domain", "lab.example", "corp.example", "corp.example", 1)
	domain = ""
	want("with a zone outside a domain", "lab.example", "lab.example", "", 2)
}

// The key Parameters shows the same suffix as the property, although the type has stored an empty one.
func TestSuffixInRegistry(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	ifaces, err := New(Config{DB: s.db, Engine: onMachine{}, Directory: memberOf{domain: new("corp.example")}, NodeName: testNode, Logger: zerolog.Nop()})
	if err != nil {
		t.Fatal(err)
	}
	c := (&server{s.db, ifaces[0], s.dir}).client(administrator())
	role := c.makeResource(t, c.makeGroup(t, "G"), "R", admin.TypeNetworkName)
	id := must[wire.GetResourceIDOut](t, c, 14, wire.GetResourceIDIn{Resource: role}).ID
	const keyAll = 0xf003f
	root := must[wire.GetRootKeyOut](t, c, 28, wire.GetRootKeyIn{DesiredAccess: keyAll}).Key
	key := must[wire.CreateKeyOut](t, c, 29, wire.CreateKeyIn{Key: root, SubKey: `Resources\` + id + `\Parameters`, DesiredAccess: keyAll}).Key
	empty := registry.EncodeSZ("")
	must[wire.SetValueOut](t, c, 32, wire.SetValueIn{Key: key, ValueName: "DnsSuffix", Type: uint32(registry.TypeSZ), Data: empty, DataSize: uint32(len(empty))})
	if got := registry.DecodeSZ(query(t, c, key, "DnsSuffix", 64).Data); got != "corp.example" {
		t.Errorf("the value is %q, want corp.example", got)
	}
}
