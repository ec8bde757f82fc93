package opnums

import (
	"fmt"
	"slices"
	"testing"
	"unicode/utf16"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover"
	"clusd/failover/detect"
	"clusd/failover/engine"
	"clusd/opnums/admin"
	"clusd/opnums/proplist"
	"clusd/opnums/win32"
	"clusd/opnums/wire"
)

// pairs formats two parallel lists as "id=name".
func pairs(ids, names *wire.EnumList) (out []string) {
	for i := range max(len(ids.Entries), len(names.Entries)) {
		if i >= len(ids.Entries) || i >= len(names.Entries) || ids.Entries[i].Type != names.Entries[i].Type {
			return append(out, "the lists differ")
		}
		out = append(out, ids.Entries[i].Name+"="+names.Entries[i].Name)
	}
	return out
}

func TestCreateEnumEx(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	c := s.client(administrator())
	h := must[wire.OpenClusterOut](t, c, 0, wire.OpenClusterIn{}).Cluster
	group := must[wire.OpenGroupOut](t, c, 41, wire.OpenGroupIn{GroupName: "Cluster Group"}).Group
	id := must[wire.GetGroupIDOut](t, c, 47, wire.GetGroupIDIn{Group: group}).ID
	for name, f := range formats() {
		c.format = f
		for kind, want := range map[uint32]string{
			admin.EnumNode: "1=" + testNode, admin.EnumResourceType: "=Generic Service", admin.EnumGroup: id + "=Cluster Group", admin.EnumNode | admin.EnumGroup: id + "=Cluster Group",
		} {
			out := must[wire.CreateEnumExOut](t, c, 125, wire.CreateEnumExIn{Cluster: h, Type: kind})
			if got := pairs(out.IDEnum, out.NameEnum); out.Status != 0 || !slices.Contains(got, want) {
				t.Errorf("%s, type %#x: %v, %q", name, kind, win32.Status(out.Status), got)
			}
		}
	}
	for _, kind := range []uint32{admin.EnumResource, admin.EnumNetwork, admin.EnumNetInterface, admin.EnumInternalNetwork, admin.EnumSharedVolume, admin.EnumCombinable} {
		plain := must[wire.CreateEnumOut](t, c, 7, wire.CreateEnumIn{Type: kind})
		out := must[wire.CreateEnumExOut](t, c, 125, wire.CreateEnumExIn{Cluster: h, Type: kind})
		if out.Status != 0 || !slices.Equal(out.NameEnum.Entries, plain.Enum.Entries) || len(out.IDEnum.Entries) != len(plain.Enum.Entries) {
			t.Errorf("type %#x: %+v, by ApiCreateEnum %+v", kind, out, plain)
		}
	}
	for _, bad := range []wire.CreateEnumExIn{{Cluster: h}, {Cluster: h, Type: 0x40}, {Cluster: h, Type: admin.EnumNode, Options: 1}, {Cluster: h, Type: admin.EnumInternalNetwork | 1}} {
		if out := must[wire.CreateEnumExOut](t, c, 125, bad); *out != (wire.CreateEnumExOut{Status: 87}) {
			t.Errorf("%+v: %+v", bad, *out)
		}
	}
}

// A network's current role decides whether it is internal.
func TestInternalNetworks(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	c := s.client(administrator())
	o := openAllObjects(t, c)
	c.ask(t, o.net, 0x0540005e, proplist.Append(nil, []proplist.Property{proplist.One("Role", proplist.SyntaxDWord, dword(2))}))
	if out := must[wire.CreateEnumOut](t, c, 7, wire.CreateEnumIn{Type: admin.EnumInternalNetwork}); len(out.Enum.Entries) != 0 {
		t.Errorf("for clients only: %q", names(out.Enum))
	}
}

func TestObjectsOfNodesAndNetworks(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	c := s.client(administrator())
	s.addNode(t, "NODE2")
	o := openAllObjects(t, c)
	port := testNode + " - Ethernet"
	list := utf16.Encode([]rune("2\x00\x00"))
	must[wire.SetGroupNodeListOut](t, c, 54, wire.SetGroupNodeListIn{Group: o.group, NodeList: list, NodeListSize: uint32(len(list))})
	down := must[wire.OpenNodeOut](t, c, 66, wire.OpenNodeIn{NodeName: "NODE2"}).Node
	for _, x := range []struct {
		node wire.HNode
		kind uint32
		want []string
	}{
		{o.node, admin.EnumNodeInterfaces, []string{port}},
		{o.node, 0x80 | admin.EnumNodeGroups, []string{"Available Storage", "Cluster Group"}},
		{o.node, 0x80, nil},
		{down, admin.EnumNodeInterfaces | admin.EnumNodeGroups, nil},
		{down, admin.EnumPreferringGroups, []string{"Cluster Group"}},
		{o.node, admin.EnumPreferringGroups, nil},
	} {
		out := must[wire.CreateNodeEnumOut](t, c, 101, wire.CreateNodeEnumIn{Node: x.node, Type: x.kind})
		got := names(out.Enum)
		slices.Sort(got)
		if out.Status != 0 || !slices.Equal(got, x.want) {
			t.Errorf("type %#x: %v, %q", x.kind, win32.Status(out.Status), got)
		}
	}
	both := must[wire.CreateNodeEnumExOut](t, c, 124, wire.CreateNodeEnumExIn{Node: o.node, Type: admin.EnumNodeInterfaces | admin.EnumNodeGroups})
	ids := pairs(both.IDEnum, both.NameEnum)
	preferring := must[wire.CreateNodeEnumExOut](t, c, 124, wire.CreateNodeEnumExIn{Node: down, Type: admin.EnumNodeGroups | admin.EnumPreferringGroups})
	if preferring.Status != 0 || !slices.Equal(names(preferring.NameEnum), []string{"Cluster Group"}) || preferring.NameEnum.Entries[0].Type != admin.EnumPreferringGroups {
		t.Errorf("groups that prefer a node: %+v", preferring)
	}
	if both.Status != 0 || len(ids) != 3 || len(ids[0]) != 36+1+len(port) || len(both.IDEnum.Entries[1].Name) != 36 {
		t.Errorf("ids and names %q", ids)
	}
	for _, bad := range []wire.CreateNodeEnumExIn{{Node: o.node}, {Node: o.node, Type: 8}, {Node: o.node, Type: 1, Options: 1}} {
		if out := must[wire.CreateNodeEnumExOut](t, c, 124, bad); *out != (wire.CreateNodeEnumExOut{Status: 87}) {
			t.Errorf("%+v: %+v", bad, *out)
		}
	}
	net := must[wire.CreateNetworkEnumOut](t, c, 85, wire.CreateNetworkEnumIn{Network: o.net, Type: 0xff})
	if net.Status != 0 || !slices.Equal(names(net.Enum), []string{port}) {
		t.Errorf("interfaces of the network: %+v", net)
	}
	if net = must[wire.CreateNetworkEnumOut](t, c, 85, wire.CreateNetworkEnumIn{Network: o.net, Type: 2}); net.Status != 0 || len(net.Enum.Entries) != 0 {
		t.Errorf("network without a report: %+v", net)
	}
	for _, x := range []struct {
		node, network string
		single, list  win32.Status
	}{
		{"node1", "cluster network 1", 0, 0},
		{"none", "Cluster Network 1", win32.ErrClusterNodeNotFound, win32.ErrClusterNodeNotFound},
		{"NODE1", "none", win32.ErrClusterNetinterfaceNotFound, win32.ErrClusterNetworkNotFound},
		{"NODE2", "Cluster Network 1", win32.ErrClusterNetinterfaceNotFound, 0},
		{"", "Cluster Network 1", win32.ErrClusterNodeNotFound, 0}, // the list accepts an empty node name, or two empty names
		{"NODE1", "", win32.ErrClusterNetinterfaceNotFound, 0},
		{"", "", win32.ErrClusterNodeNotFound, 0},
		{"", "none", win32.ErrClusterNodeNotFound, win32.ErrClusterNetworkNotFound},
		{"none", "", win32.ErrClusterNodeNotFound, win32.ErrClusterNodeNotFound},
	} {
		one := must[wire.GetNetInterfaceOut](t, c, 95, wire.GetNetInterfaceIn{NodeName: x.node, NetworkName: x.network})
		if win32.Status(one.Status) != x.single || x.single == 0 && one.InterfaceName != port {
			t.Errorf("%s on %s: %+v", x.node, x.network, *one)
		}
		all := must[wire.CreateNetInterfaceEnumOut](t, c, 181, wire.CreateNetInterfaceEnumIn{Cluster: o.cluster, NodeName: x.node, NetworkName: x.network})
		if win32.Status(all.Status) != x.list || x.list == 0 && slices.Equal(names(all.Enum), []string{port}) != (x.node != "NODE2") {
			t.Errorf("%s on %s: %+v", x.node, x.network, all)
		}
	}
}

func TestNetworkStates(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	c := s.client(administrator())
	o := openAllObjects(t, c)
	state := func() [2]uint32 {
		i := must[wire.GetNetInterfaceStateOut](t, c, 94, wire.GetNetInterfaceStateIn{NetInterface: o.iface})
		n := must[wire.GetNetworkStateOut](t, c, 83, wire.GetNetworkStateIn{Network: o.net})
		if i.Status != 0 || n.Status != 0 {
			t.Errorf("%+v, %+v", i, n)
		}
		return [2]uint32{i.State, n.State}
	}
	if got := state(); got != [2]uint32{3, 3} {
		t.Errorf("states %v", got)
	}
	report := func(reported byte) {
		s.edit(t, func(tx *registry.Tx) error {
			list, err := schema.NetworkInterfaces(tx)
			if err != nil {
				return err
			}
			return tx.SetVolatile(schema.VolatileInterface+list[0].ID, []byte{reported})
		})
	}
	for reported, want := range map[byte][2]uint32{ // the leader's value, and the values that clients see
		byte(detect.InterfaceFailed):      {1, 1},
		byte(detect.InterfaceUnreachable): {2, 1},
		byte(detect.InterfaceUnavailable): {3, 3}, // reported before the node was active
		byte(detect.InterfaceUp):          {3, 3},
	} {
		report(reported)
		if got := state(); got != want {
			t.Errorf("reported %d: %v, want %v", reported, got, want)
		}
	}
	s.addNode(t, "NODE2")
	s.edit(t, func(tx *registry.Tx) error {
		list, err := schema.Objects(tx, schema.ClassNetInterface)
		if err != nil {
			return err
		}
		for _, i := range list {
			if err := tx.SetString(i.Key, schema.ValNode, "2"); err != nil {
				return err
			}
		}
		return nil
	})
	if got := state(); got != [2]uint32{0, 0} {
		t.Errorf("on a node that is down: %v", got)
	}
}

func TestEnumerationsWithProperties(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	c := s.client(administrator())
	h := must[wire.OpenClusterOut](t, c, 0, wire.OpenClusterIn{}).Cluster
	list := func(names ...string) []byte { return registry.EncodeMultiSZ(names) }
	groups := func(props, ro []byte) *wire.CreateGroupEnumOut {
		return must[wire.CreateGroupEnumOut](t, c, 143, wire.CreateGroupEnumIn{
			Cluster: h, Properties: props, PropertiesSize: uint32(len(props)), RoProperties: ro, RoPropertiesSize: uint32(len(ro)),
		})
	}
	resources := func(props, ro []byte) *wire.CreateResourceEnumOut {
		return must[wire.CreateResourceEnumOut](t, c, 144, wire.CreateResourceEnumIn{
			Cluster: h, Properties: props, PropertiesSize: uint32(len(props)), RoProperties: ro, RoPropertiesSize: uint32(len(ro)),
		})
	}
	for name, f := range formats() {
		c.format = f
		out := groups(nil, nil)
		i := slices.IndexFunc(out.List.Entries, func(e wire.GroupEnumEntry) bool { return e.Name == "Cluster Group" })
		if out.Status != 0 || i < 0 || len(out.List.Entries) != 2 {
			t.Fatalf("%s: %+v", name, out)
		}
		e := out.List.Entries[i]
		if e.State != failover.GroupOffline || e.Owner != testNode || e.Flags != 1 || len(e.ID) != 36 || e.PropertiesSize+e.RoPropertiesSize != 0 {
			t.Errorf("%s: %+v", name, e)
		}
		g := must[wire.OpenGroupOut](t, c, 41, wire.OpenGroupIn{GroupName: "Cluster Group"}).Group
		e = groups(list("*"), list("*")).List.Entries[i]
		if string(e.Properties) != string(c.ask(t, g, 0x03000059, nil)) || string(e.RoProperties) != string(c.ask(t, g, 0x03000055, nil)) {
			t.Errorf("%s: all properties: %+v", name, e)
		}
		e = groups(list("priority", "Description"), list("GroupType")).List.Entries[i]
		props, err := proplist.Parse(e.Properties)
		if err != nil || len(props) != 2 || props[0].Name != "Description" || props[1].Name != "Priority" {
			t.Errorf("%s: chosen: %+v, %v", name, props, err)
		}
		res := resources(list("*"), list("*"))
		if res.Status != 0 || len(res.List.Entries) != 1 {
			t.Fatalf("%s: %+v", name, res)
		}
		r := must[wire.OpenResourceOut](t, c, 8, wire.OpenResourceIn{ResourceName: "Cluster Name"}).Resource
		if x := res.List.Entries[0]; x.Name != "Cluster Name" || x.OwnerName != "Cluster Group" || x.OwnerID != e.ID ||
			string(x.Properties) != string(c.ask(t, r, 0x01000059, nil)) || string(x.RoProperties) != string(c.ask(t, r, 0x01000055, nil)) {
			t.Errorf("%s: %+v", name, x)
		}
	}
	for what, in := range map[string][2][]byte{
		"unknown": {list("Nonsense"), nil}, "read-only as writable": {list("GroupType"), nil}, "writable as read-only": {nil, list("Priority")},
		"two, one unknown": {list("Priority", "Nonsense"), nil}, "all and one": {list("*", "Priority"), nil},
	} {
		if out := groups(in[0], in[1]); *out != (wire.CreateGroupEnumOut{Status: 87}) {
			t.Errorf("%s: %+v", what, *out)
		}
	}
	if out := resources(list("GroupType"), nil); *out != (wire.CreateResourceEnumOut{Status: 87}) {
		t.Errorf("property of groups: %+v", *out)
	}
}

func TestSetClusterName(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	c := s.client(administrator())
	set := func(name string) uint32 {
		return must[wire.SetClusterNameOut](t, c, 2, wire.SetClusterNameIn{NewClusterName: name}).Status
	}
	long := fmt.Sprintf("a%062d", 0)
	for _, x := range []struct {
		name string
		want win32.Status
	}{
		{"node1", win32.ErrInvalidName},
		{"", win32.ErrInvalidName},
		{"a b", win32.ErrInvalidName},
		{"-a", win32.ErrInvalidName},
		{"a.b", win32.ErrInvalidName},
		{long + "0", win32.ErrStringTooLong},
		{long, 0},
		{"demo", 0},
		{"a-cluster-with-a-long-name", 0},
	} {
		wantStatus(t, x.name, set(x.name), x.want)
		if x.want != 0 {
			continue
		}
		if out := must[wire.GetClusterNameOut](t, c, 3, wire.GetClusterNameIn{}); out.ClusterName != x.name {
			t.Errorf("name %q", out.ClusterName)
		}
	}
	r := must[wire.OpenResourceOut](t, c, 8, wire.OpenResourceIn{ResourceName: "Cluster Name"}).Resource
	if got := registry.DecodeSZ(c.ask(t, r, 0x01000169, nil)); got != "A-CLUSTER-WITH-" {
		t.Errorf("NetBIOS name %q", got)
	}
	if got := registry.DecodeSZ(c.ask(t, r, 0x01000175, nil)); got != "a-cluster-with-a-long-name" {
		t.Errorf("DNS name %q", got)
	}
}

// Setting Name or DnsName of the core name resource renames the cluster. The changed property wins,
// because clients also send back unchanged ones.
func TestNameOfClusterAsProperty(t *testing.T) {
	t.Parallel()
	c := newServer(t).client(administrator())
	r := c.clusterName(t)
	for _, x := range []struct{ name, dnsName, want string }{
		{"SHOP", "DEMO", "SHOP"},
		{"SHOP", "a-shop-with-a-long-name", "a-shop-with-a-long-name"},
		{"A-SHOP-WITH-A-L", "a-shop-with-a-long-name", "a-shop-with-a-long-name"},
		{"ONE", "TWO", "TWO"},
	} {
		c.ask(t, r, 0x01400086, proplist.Append(nil, []proplist.Property{
			proplist.One("DnsName", proplist.SyntaxSZ, registry.EncodeSZ(x.dnsName)), proplist.One("Name", proplist.SyntaxSZ, registry.EncodeSZ(x.name)),
		}))
		got := must[wire.GetClusterNameOut](t, c, 3, wire.GetClusterNameIn{}).ClusterName
		name, dnsName := registry.DecodeSZ(c.ask(t, r, 0x01000169, nil)), registry.DecodeSZ(c.ask(t, r, 0x01000175, nil))
		if got != x.want || dnsName != x.want || name != engine.NetBIOSName(x.want) {
			t.Errorf("%s and %s: the cluster is %q, its resource %q and %q", x.name, x.dnsName, got, name, dnsName)
		}
	}
}
