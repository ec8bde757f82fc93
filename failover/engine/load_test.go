package engine

import (
	"errors"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover"
	"clusd/resmon"
	"clusd/resmon/types"
)

// The failover configuration is read from the registry as clients store it.
func TestConfig(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		w.group("g", "r")
		m := w.list[0]
		w.must(m.db.Update(t.Context(), w.who, func(tx *registry.Tx) error {
			set, _, err := tx.CreateKey(registry.Root, schema.KeyGroupSets+`\s`, nil)
			if err != nil {
				return err
			}
			for name, v := range map[string]uint32{"ReadySetting": 2, "ReadyCount": 1, "ReadyDelay": 7, "StartupSetting": 1, "StartupCount": 5} {
				if err = tx.SetDWord(set, name, v); err != nil {
					return err
				}
			}
			g, err := tx.OpenKey(registry.Root, schema.KeyGroups+`\g`)
			if err != nil {
				return err
			}
			n, err := tx.OpenKey(registry.Root, schema.KeyNodes+`\1`)
			if err != nil {
				return err
			}
			return errors.Join(
				tx.SetDWord(g, "GroupType", typeSharedCluster), tx.SetStrings(g, "PreferredSite", []string{"Berlin", "Bonn"}),
				tx.SetStrings(n, "FaultDomain", []string{"Rack:7", "site: Berlin"}), tx.SetString(registry.Root, "PreferredSite", "Bonn"),
			)
		}))
		var c *failover.Config
		w.must(m.db.Local(func(tx *registry.Tx) (err error) { c, err = (&loader{}).config(tx); return err }))
		if s := c.Sets["s"]; s == nil || s.StartupSetting != 2 || s.StartupCount != 1 || s.ReadyDelay != 7 {
			t.Errorf("set: %+v", s)
		}
		if g := c.Groups["g"]; !g.Special || !slices.Equal(g.PreferredSites, []string{"Berlin", "Bonn"}) {
			t.Errorf("group: %+v", g)
		}
		if c.Nodes[1].Site != "Berlin" || c.Cluster.PreferredSite != "Bonn" {
			t.Errorf("node %+v, cluster %+v", c.Nodes[1], c.Cluster)
		}
	})
}

// A resource and its providers inherit the private properties of their types. Their own values
// override these, ignoring case. A name that has only a DNS form gets a derived NetBIOS form.
func TestPropertiesOfType(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		w.group("g", "name", "app")
		w.must(w.list[0].db.Update(t.Context(), w.who, func(tx *registry.Tx) error {
			var errs []error
			for _, v := range [][3]string{
				{`ResourceTypes\Generic Application`, "CommandLine", "/bin/true"},
				{`ResourceTypes\Generic Application`, "currentdirectory", "/"},
				{`Resources\app`, "CurrentDirectory", "/tmp"},
				{`ResourceTypes\Network Name`, "DnsName", "the-long-name-of-a-shop"},
			} {
				key, _, err := tx.CreateKey(registry.Root, v[0]+`\`+schema.KeyParameters, nil)
				errs = append(errs, err, tx.SetString(key, v[1], v[2]))
			}
			key, err := tx.OpenKey(registry.Root, schema.KeyResources+`\name`)
			return errors.Join(append(errs, err, tx.SetString(key, schema.ValType, "network name"))...)
		}))
		var r resmon.Resource
		w.must(w.list[0].db.Local(func(tx *registry.Tx) (err error) { r, err = loadResource(tx, "app", &nodeInfo{node: 1}); return err }))
		if want := (resmon.Properties{"CommandLine": "/bin/true", "CurrentDirectory": "/tmp"}); !maps.Equal(r.Properties, want) {
			t.Errorf("properties %v, want %v", r.Properties, want)
		}
		if got := r.Providers[0].Properties.Text("DnsName"); got != "the-long-name-of-a-shop" {
			t.Errorf("its provider's name is %q", got)
		}
		if r.NetworkName != "THE-LONG-NAME-O" {
			t.Errorf("its network name is %q", r.NetworkName)
		}
	})
}

// A resource receives its providers, and the addresses of a Network Name among them.
func TestProviders(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		w.group("g", "disk", "address", "name", "server", "share")
		w.must(w.list[0].db.Update(t.Context(), w.who, func(tx *registry.Tx) error {
			key, err := tx.OpenKey(registry.Root, schema.KeyResources+`\name`)
			if err == nil {
				var own registry.KeyID
				if own, _, err = tx.CreateKey(key, schema.KeyParameters, nil); err == nil {
					err = tx.SetString(own, schema.ValName, "SHOP")
				}
			}
			return errors.Join(err, tx.SetString(key, schema.ValType, "network name"))
		}))
		for id, want := range map[string]string{"share": "server", "server": "name address", "name": "address", "disk": ""} {
			var r resmon.Resource
			w.must(w.list[0].db.Local(func(tx *registry.Tx) (err error) { r, err = loadResource(tx, id, &nodeInfo{node: 1}); return err }))
			var got []string
			for _, p := range r.Providers {
				got = append(got, p.ID)
			}
			if strings.Join(got, " ") != want {
				t.Errorf("%s has the providers %q, want %q", id, got, want)
			}
			if named := strings.HasPrefix(want, "name") || want == "server"; (r.NetworkName == "SHOP") != named {
				t.Errorf("%s has the network name %q", id, r.NetworkName)
			}
		}
	})
}

// A resource receives both subnets of a dual-stack network, and the subnet of an IPv6-only network.
func TestNetworksTold(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		both := []netip.Prefix{netip.MustParsePrefix("2001:db8::1/64"), netip.MustParsePrefix("192.0.2.1/24")}
		for _, c := range []struct {
			prefixes []netip.Prefix
			want     string
		}{
			{both[:1], "2001:db8::/64 "},
			{both, "192.0.2.0/24 2001:db8::/64"},
		} {
			var got []types.Network
			w.must(w.list[0].db.Update(t.Context(), w.who, func(tx *registry.Tx) error {
				_, err := schema.SetInterfaces(tx, schema.Adapters{Node: 1, Name: "NODE1", List: []schema.Interface{{Name: "eth0", Prefixes: c.prefixes}}})
				if err == nil {
					got, err = networks(tx, 1)
				}
				return err
			}))
			if len(got) != 1 || got[0].Prefix+" "+got[0].IPv6Prefix != c.want {
				t.Errorf("%v: told %+v", c.prefixes, got)
			}
		}
	})
}
