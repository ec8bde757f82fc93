package opnums

import (
	"errors"
	"strings"
	"testing"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/opnums/admin"
	"clusd/opnums/proplist"
	"clusd/opnums/win32"
	"clusd/opnums/wire"
)

// A network cannot be closed to clients while a resource has an address on it, by its Network
// property or by its subnet.
func TestNetworkHasDependents(t *testing.T) {
	t.Parallel()
	const set, validate = 0x0540005e, 0x05000061
	s := newServer(t)
	s.edit(t, func(tx *registry.Tx) error {
		for id, subnet := range map[string]string{"front": "203.0.113.0/24", "part": "203.0.113.192/28", "back": "198.51.100.0/24"} {
			address, bits, _ := strings.Cut(subnet, "/")
			key, _, err := tx.CreateKey(registry.Root, `Networks\`+id, nil)
			if err = errors.Join(err, tx.SetString(key, schema.ValName, strings.ToUpper(id)),
				tx.SetStrings(key, schema.ValIPv4Addresses, []string{address}), tx.SetStrings(key, schema.ValIPv4PrefixLengths, []string{bits})); err != nil {
				return err
			}
		}
		return schema.Touch(tx, schema.ClassNetwork)
	})
	c := s.client(administrator())
	g := c.makeGroup(t, "G")
	front := must[wire.OpenNetworkOut](t, c, 81, wire.OpenNetworkIn{NetworkName: "FRONT"}).Network
	role := func(n uint32) []byte {
		return proplist.Append(nil, []proplist.Property{proplist.One(schema.ValRole, proplist.SyntaxDWord, dword(n))})
	}
	for _, x := range []struct {
		kind       string
		properties []string
		on         bool
	}{
		{"IP Address", nil, false},
		{"IP Address", []string{"Network=front"}, true},
		{"IPv6 Address", []string{"Network=FRONT", "Address=2001:db8::5"}, true},
		{"IP Address", []string{"Address=203.0.113.5"}, true},
		{"IP Address", []string{"Address=203.0.113.5", "Network=Former"}, true}, // its subnet also matches
		{"IP Address", []string{"Address=203.0.113.5", "Network=BACK"}, false},
		{"IP Address", []string{"Address=198.51.100.5"}, false},
		{"IP Address", []string{"Address=203.0.113.205"}, false}, // it belongs to the most specific subnet
		{"IP Address", []string{"Address=203.0.113.205", "Network=FRONT"}, true},
		{"Generic Service", []string{"Network=FRONT"}, false},
	} {
		r, want := c.makeResource(t, g, "web", x.kind), win32.Status(0)
		if x.properties != nil {
			wantStatus(t, "properties", c.ctl(t, r, 0x01400086, private(x.properties...), 0).Status, 0)
		}
		if x.on {
			want = win32.ErrClusterNetworkHasDependents
		}
		for _, n := range []uint32{2, 0, 1} {
			now := want
			if n == 2 {
				now = 0
			}
			for _, code := range []uint32{validate, set} {
				wantStatus(t, x.kind+" "+strings.Join(x.properties, " "), c.ctl(t, front, code, role(n), 0).Status, now)
			}
		}
		if why := registry.DecodeSZ(c.ask(t, front, 0x05000000|admin.ControlExplainCommon, role(1))); x.on != strings.Contains(why, `"web"`) {
			t.Errorf("%s %q: explained by %q", x.kind, x.properties, why)
		}
		must[wire.DeleteResourceOut](t, c, 10, wire.DeleteResourceIn{Resource: r})
		c.ask(t, front, set, role(3))
	}
	// An unchanged value is accepted, because clients send back whole lists.
	c.ask(t, front, set, role(1))
	web := c.makeResource(t, g, "web", "IP Address")
	c.ask(t, web, 0x01400086, private("Network=FRONT"))
	c.ask(t, front, set, role(1))

	// The resource type may set the property for all its resources.
	c.ask(t, front, set, role(3))
	s.edit(t, func(tx *registry.Tx) error {
		key, _, err := tx.CreateKey(registry.Root, `ResourceTypes\IP Address\Parameters`, nil)
		return errors.Join(err, tx.SetString(key, schema.ValNetwork, "FRONT"))
	})
	c.ask(t, web, 0x01400086, private("Network=BACK"))
	c.ask(t, front, set, role(1))
	c.ask(t, front, set, role(3))
	c.ask(t, c.makeResource(t, g, "other", "IP Address"), 0x01400086, private("Address=198.51.100.5"))
	wantStatus(t, "property of the type", c.ctl(t, front, set, role(1), 0).Status, win32.ErrClusterNetworkHasDependents)
}
