package opnums

import (
	"testing"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/opnums/admin"
	"clusd/opnums/proplist"
	"clusd/opnums/wire"
)

// A Network Name has both a DNS name and a NetBIOS name, whichever of the two was set ([MS-CMRP]
// 3.1.4.3.1.30 and 32).
func TestOneNameGiven(t *testing.T) {
	t.Parallel()
	c := newServer(t).client(administrator())
	g := c.makeGroup(t, "G")
	for _, x := range []struct {
		title, name, dnsName, suffix string
		netBIOS, full                string
	}{
		{"no name", "", "", "example.com", "", ""},
		{"only Name", "SHOP", "", "example.com", "SHOP", "SHOP.example.com"},
		{"only DnsName", "", "a-shop-with-a-long-name", "", "A-SHOP-WITH-A-L", "a-shop-with-a-long-name"},
		{"both", "SHOP", "shop-1", "example.com", "SHOP", "shop-1.example.com"},
		{"a suffix as it was registered", "SHOP", "", "example.com.", "SHOP", "SHOP.example.com"},
	} {
		r := c.makeResource(t, g, x.title, admin.TypeNetworkName)
		var list []proplist.Property
		for name, value := range map[string]string{schema.ValName: x.name, schema.ValDNSName: x.dnsName} {
			if value != "" {
				list = append(list, proplist.One(name, proplist.SyntaxSZ, registry.EncodeSZ(value)))
			}
		}
		c.ask(t, r, 0x01400086, proplist.Append(nil, list))
		id := registry.DecodeSZ(c.ask(t, r, 0x01000039, nil))
		c.edit(t, func(tx *registry.Tx) error { // only its type sets the suffix
			key, err := tx.OpenKey(registry.Root, schema.KeyResources+`\`+id+`\`+schema.KeyParameters)
			if err != nil {
				return err
			}
			return tx.SetString(key, schema.ValDNSSuffix, x.suffix)
		})
		if got := registry.DecodeSZ(c.ask(t, r, 0x01000169, nil)); got != x.netBIOS {
			t.Errorf("%s: NetBIOS name %q, want %q", x.title, got, x.netBIOS)
		}
		if got := must[wire.GetResourceNetworkNameOut](t, c, 112, wire.GetResourceNetworkNameIn{Resource: r}); got.Name != x.netBIOS || got.Status != 0 {
			t.Errorf("%s: network name %+v, want %q", x.title, *got, x.netBIOS)
		}
		if got := registry.DecodeSZ(c.ask(t, r, 0x01000175, nil)); got != x.full {
			t.Errorf("%s: DNS name %q, want %q", x.title, got, x.full)
		}
		must[wire.DeleteResourceOut](t, c, 10, wire.DeleteResourceIn{Resource: r}) // it would keep its name from the next
	}
}

// A name that is set on the resource type is the default for its resources ([MS-CMRP] 3.1.1.9.1).
func TestNameOfType(t *testing.T) {
	t.Parallel()
	c := newServer(t).client(administrator())
	r := c.makeResource(t, c.makeGroup(t, "G"), "R", admin.TypeNetworkName)
	c.ask(t, admin.TypeNetworkName, 0x02400086, proplist.Append(nil, []proplist.Property{proplist.One(schema.ValName, proplist.SyntaxSZ, registry.EncodeSZ("SHOP"))}))
	if got := registry.DecodeSZ(c.ask(t, r, 0x01000169, nil)); got != "SHOP" {
		t.Errorf("name %q", got)
	}
}
