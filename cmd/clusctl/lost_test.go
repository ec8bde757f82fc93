package main

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"clusd/clusdb/registry"
	"clusd/internal/frontend/exit"
	"clusd/opnums/client"
	"clusd/opnums/proplist"
	"clusd/opnums/wire"
)

// After a lost response, the retry finds the object gone or the operation in progress.
func TestLostRemoval(t *testing.T) {
	const shuttingDown, noNode, noGroup = 5008, 5042, 5013
	const unsupported = 1
	for command, method := range map[string]string{"cluster shutdown": "ApiClusterControl", "node evict NODE2": "ApiEvictNode", "group rm Shop": "ApiDeleteGroup"} {
		s := &server{}
		then := func(method string, status uint32) uint32 { // once the method was heard
			if s.count(method) == 0 {
				return 0
			}
			return status
		}
		s.answers = []any{
			func() wire.ClusterControlOut {
				if method != "ApiClusterControl" { // only the removal loses its response
					return wire.ClusterControlOut{Status: unsupported}
				}
				if s.count("ApiClusterControl") > 1 {
					return wire.ClusterControlOut{Status: shuttingDown}
				}
				s.cut()
				return wire.ClusterControlOut{}
			},
			func() wire.EvictNodeOut { s.cut(); return wire.EvictNodeOut{} },
			func() wire.OpenNodeExOut { return wire.OpenNodeExOut{Status: then("ApiEvictNode", noNode)} },
			func() wire.DeleteGroupOut { s.cut(); return wire.DeleteGroupOut{} },
			func() wire.OpenGroupExOut { return wire.OpenGroupExOut{Status: then("ApiDeleteGroup", noGroup)} },
		}
		if out, err := clusctl(t, s.start(t), append(strings.Fields(command), "--yes")...); err != nil || s.count(method) == 0 {
			t.Errorf("clusctl %s: %v\n%s", command, err, out)
		}
	}
}

// A retry succeeds if the first attempt took effect. A call that is unsafe to repeat is not
// retried.
func TestLostDone(t *testing.T) {
	const exists, noDependency, alreadyThere, noGroup, noNode = 183, 5002, 5003, 5013, 5042
	for command, c := range map[string]struct {
		method string
		then   uint32 // status of the retry
		code   int
	}{
		"group rename Shop Store":    {"ApiSetGroupName", 0, 0},
		"dep add web data":           {"ApiAddResourceDependency", alreadyThere, 0},
		"dep rm web data":            {"ApiRemoveResourceDependency", noDependency, 0},
		"resource regroup web Shop":  {"ApiChangeResourceGroup", exists, 0},
		"resource rm-owner web NODE": {"ApiRemoveResourceNode", noNode, 0},
		"resource fail web --yes":    {"ApiFailResource", 0, exit.Failure},
		"resource restart web --yes": {"ApiRestartResource", 0, exit.Failure},
		"group restart Shop --yes":   {"ApiRestartResource", 0, exit.Failure},
	} {
		s := &server{}
		answer := func() uint32 {
			if s.count(c.method) == 1 {
				s.cut()
				return 0
			}
			return c.then
		}
		s.answers = []any{
			func() wire.OpenGroupExOut {
				if s.count("ApiSetGroupName") > 0 {
					return wire.OpenGroupExOut{Status: noGroup}
				}
				return wire.OpenGroupExOut{}
			},
			func() wire.SetGroupNameOut { return wire.SetGroupNameOut{Status: answer()} },
			func() wire.AddResourceDependencyOut { return wire.AddResourceDependencyOut{Status: answer()} },
			func() wire.RemoveResourceDependencyOut { return wire.RemoveResourceDependencyOut{Status: answer()} },
			func() wire.ChangeResourceGroupOut { return wire.ChangeResourceGroupOut{Status: answer()} },
			func() wire.RemoveResourceNodeOut { return wire.RemoveResourceNodeOut{Status: answer()} },
			func() wire.FailResourceOut { return wire.FailResourceOut{Status: answer()} },
			func() wire.RestartResourceOut { return wire.RestartResourceOut{Status: answer()} },
			wire.GetResourceStateOut{State: 2},
			members("web"),
		}
		out, err := clusctl(t, s.start(t), strings.Fields(command)...)
		calls := 2
		if c.code != 0 || c.method == "ApiSetGroupName" {
			calls = 1
		}
		if n := s.count(c.method); exit.Code(err) != c.code || n != calls {
			t.Errorf("clusctl %s: %d calls: %v\n%s", command, n, err, out)
		}
	}
}

// members are the resources of a group.
func members(names ...string) wire.CreateGroupResourceEnumOut {
	list := &wire.EnumList{Count: uint32(len(names))}
	for _, n := range names {
		list.Entries = append(list.Entries, wire.EnumEntry{Type: 1, Name: n})
	}
	return wire.CreateGroupResourceEnumOut{Enum: list}
}

// A group restart restarts a dependent resource once, through its provider.
func TestRestartOnce(t *testing.T) {
	s := &server{}
	opened := ""
	s.answers = []any{
		members("a", "b", "c"),
		func(in wire.OpenResourceExIn) wire.OpenResourceExOut {
			opened = in.ResourceName
			return wire.OpenResourceExOut{}
		},
		func() wire.GetResourceDependencyExpressionOut {
			return wire.GetResourceDependencyExpressionOut{DependencyExpression: map[string]string{"b": "([a])", "c": "([a] or [b])"}[opened]}
		},
	}
	if out, err := clusctl(t, s.start(t), "group", "restart", "Shop", "--yes"); err != nil || s.count("ApiRestartResource") != 2 || opened != "c" {
		t.Errorf("%v\n%s\n%s", err, out, s.calls())
	}
}

// If the first attempt created the object and lost its response, the retry sets the properties.
func TestLostCreation(t *testing.T) {
	const notFound, existsAlready = 5007, 5010
	for _, cut := range []string{"ApiCreateResource", "ApiResourceControl"} {
		s := &server{}
		lose := func(method string) {
			if method == cut && s.count(method) == 1 {
				s.cut()
			}
		}
		s.answers = []any{
			func() wire.CreateResourceOut {
				lose("ApiCreateResource")
				if s.count("ApiCreateResource") > 1 {
					return wire.CreateResourceOut{Status: existsAlready}
				}
				return wire.CreateResourceOut{}
			},
			func() wire.OpenResourceExOut {
				if s.count("ApiCreateResource") == 0 {
					return wire.OpenResourceExOut{Status: notFound}
				}
				return wire.OpenResourceExOut{}
			},
			func() wire.ResourceControlOut { lose("ApiResourceControl"); return wire.ResourceControlOut{} },
		}
		out, err := clusctl(t, s.start(t), strings.Fields("resource create web --group Shop --type Dummy Colour:string=red")...)
		if n := s.count("ApiCreateResource"); err != nil || n != 2 || s.count("ApiResourceControl") == 0 {
			t.Errorf("lost in %s: made %d times: %v\n%s", cut, n, err, out)
		}
	}
}

// A resource list omits only deleted resources. Any other error fails the whole list.
func TestResourcesRefused(t *testing.T) {
	const noResource, notAvailable, noMemory, partly = 5007, 5006, 8, 3
	for _, c := range []struct {
		open, state uint32
		code        int
	}{
		{noResource, 0, 0},
		{0, notAvailable, 0},
		{notReady, 0, exit.NoServer},
		{0, notReady, exit.NoServer},
		{noMemory, 0, exit.Failure},
	} {
		s := &server{answers: []any{
			wire.CreateGroupEnumOut{List: &wire.GroupEnumList{Count: 1, Entries: []wire.GroupEnumEntry{{Name: "Shop", ID: "1", State: partly}}}},
			wire.CreateResourceEnumOut{List: &wire.ResourceEnumList{Count: 2, Entries: []wire.ResourceEnumEntry{{Name: "web", ID: "2", OwnerID: "1"}, {Name: "data", ID: "3", OwnerID: "1"}}}},
			wire.OpenResourceExOut{Status: c.open},
			wire.GetResourceStateOut{Status: c.state},
		}}
		if out, err := clusctl(t, s.start(t), "resource", "list"); exit.Code(err) != c.code {
			t.Errorf("%d to open, %d of the state: %v\n%s", c.open, c.state, err, out)
		}
	}
}

// A list omits objects that are deleted meanwhile. An export starts again, because it would miss a
// renamed group.
func TestDeletedMeanwhile(t *testing.T) {
	const noMoreItems, groupNotFound, nodeNotAvailable = 259, 5013, 5036
	s := &server{answers: []any{
		wire.CreateGroupEnumOut{List: &wire.GroupEnumList{Count: 1, Entries: []wire.GroupEnumEntry{{Name: "Shop", ID: "1"}}}},
		after(1, wire.OpenGroupExOut{Status: groupNotFound}, wire.OpenGroupExOut{}),
		wire.CreateEnumOut{Enum: &wire.EnumList{Count: 1, Entries: []wire.EnumEntry{{Type: 1, Name: "NODE1"}}}},
		wire.GetNodeStateOut{Status: nodeNotAvailable},
		wire.EnumValueOut{Status: noMoreItems},
	}}
	host := s.start(t)
	if out, err := clusctl(t, host, "export"); err != nil || !strings.Contains(out, "Shop") {
		t.Errorf("export: %v\n%s", err, out)
	}
	const offline = 1
	gone := &server{answers: []any{
		wire.CreateGroupEnumOut{List: &wire.GroupEnumList{Count: 1, Entries: []wire.GroupEnumEntry{{Name: "Shop", ID: "1", State: offline}}}},
		wire.OpenGroupExOut{Status: groupNotFound},
	}}
	if out, err := clusctl(t, gone.start(t), "status"); exit.Code(err) == exit.NotFound || strings.Contains(out, "Shop") {
		t.Errorf("status: %v\n%s", err, out)
	}
	if out, err := clusctl(t, host, "node", "list"); err != nil || strings.Contains(out, "NODE1") {
		t.Errorf("node list: %v\n%s", err, out)
	}
}

// Deleting a key shifts the indexes of its siblings, so the client lists them again.
func TestKeysMoveUp(t *testing.T) {
	const noMoreItems, notFound = 259, 2
	keys := []string{"a", "b", "c", "d"}
	root := wire.HKey{1}
	s := &server{answers: []any{
		wire.GetRootKeyOut{Key: root},
		wire.EnumValueOut{Status: noMoreItems},
		func(in wire.OpenKeyIn) wire.OpenKeyOut {
			if !slices.Contains(keys, in.SubKey) {
				return wire.OpenKeyOut{Status: notFound}
			}
			return wire.OpenKeyOut{Key: wire.HKey{2}}
		},
		func(in wire.EnumKeyIn) wire.EnumKeyOut {
			if in.Key != root || int(in.Index) >= len(keys) {
				return wire.EnumKeyOut{Status: noMoreItems}
			}
			name := keys[in.Index]
			if in.Index == 1 && len(keys) == 4 {
				keys = keys[1:]
			}
			return wire.EnumKeyOut{KeyName: name}
		},
	}}
	out, err := clusctl(t, s.start(t), "reg", "export", "/")
	for _, key := range []string{"b", "c", "d"} {
		if err != nil || strings.Count(out, `\`+key+"]") != 1 {
			t.Errorf("%s: %v\n%s", key, err, out)
		}
	}
}

// An export starts again if a resource is renamed meanwhile, or is in none of the groups that it read.
func TestExportMeanwhile(t *testing.T) {
	const noMoreItems, resourceNotFound = 259, 5007
	s := &server{answers: []any{
		members("web"), wire.EnumValueOut{Status: noMoreItems}, after(1, wire.OpenResourceExOut{Status: resourceNotFound}, wire.OpenResourceExOut{}),
	}}
	if out, err := clusctl(t, s.start(t), "export", "Shop"); err != nil || strings.Count(out, "name: web") != 1 {
		t.Errorf("%v\n%s", err, out)
	}
	s = &server{answers: []any{wire.CreateResourceEnumOut{List: &wire.ResourceEnumList{Count: 1, Entries: []wire.ResourceEnumEntry{{Name: "web", ID: "2"}}}}}}
	if out, err := clusctl(t, s.start(t), "export"); err == nil || out != "" || s.count("ApiCreateResourceEnum") != 10 {
		t.Errorf("%v\n%s", err, out)
	}
}

// After an error, --watch prints its result again even if it is unchanged.
func TestWatchAgain(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	shop := wire.CreateGroupEnumOut{List: &wire.GroupEnumList{Count: 1, Entries: []wire.GroupEnumEntry{{Name: "Shop", ID: "1"}}}}
	s := &server{}
	s.answers = []any{func() wire.CreateGroupEnumOut {
		switch n := s.count("ApiCreateGroupEnum"); {
		case n == 3, n == 4: // as many as are asked before it is said
			return wire.CreateGroupEnumOut{Status: notReady}
		case n > 6:
			cancel()
		}
		return shop
	}}
	out, err := execute(ctx, t, newApp(), s.start(t), "group", "list", "--watch=1ms")
	if err != nil || strings.Count(out, "Shop") != 2 || strings.Count(out, "clusctl:") != 1 || strings.LastIndex(out, "Shop") < strings.Index(out, "clusctl:") {
		t.Errorf("%v\n%s", err, out)
	}
}

// After a lost response, apply continues with the operation in progress.
func TestApplyLost(t *testing.T) {
	path := filepath.Join(t.TempDir(), "groups.yaml")
	if err := os.WriteFile(path, []byte("groups: [{name: Shop, state: online, resources: [{name: web, type: T}]}]"), 0o600); err != nil {
		t.Fatal(err)
	}
	s := &server{}
	s.answers = []any{wire.CreateEnumOut{Enum: &wire.EnumList{Count: 1, Entries: []wire.EnumEntry{{Name: "T"}}}}, func() wire.OnlineGroupExOut {
		if s.count("ApiOnlineGroupEx") > 1 {
			return wire.OnlineGroupExOut{Status: notPossible}
		}
		s.cut()
		return wire.OnlineGroupExOut{}
	}}
	if out, err := clusctl(t, s.start(t), "apply", "--yes", "-f", path); err != nil || s.count("ApiOnlineGroupEx") != 2 {
		t.Errorf("%v\n%s", err, out)
	}
}

// Host discovery returns one client address of each node and then the others. It falls back to node
// names.
func TestHosts(t *testing.T) {
	type netInterface struct {
		node, network string
		v4, v6        []string
	}
	interfaces := map[string]netInterface{
		"a": {"NODE1", "heartbeat", []string{"10.0.0.1"}, nil},
		"b": {"NODE1", "clients", []string{"192.0.2.1"}, []string{"fe80::1", "2001:db8::1"}},
		"c": {"NODE2", "clients", nil, []string{"2001:db8::2"}},
		"d": {"NODE3", "heartbeat", []string{"10.0.0.3"}, nil},
	}
	roles := map[string]uint32{"heartbeat": 1, "clients": 3}
	names := func(names ...string) wire.CreateEnumOut {
		list := &wire.EnumList{Count: uint32(len(names))}
		for _, n := range names {
			list.Entries = append(list.Entries, wire.EnumEntry{Name: n})
		}
		return wire.CreateEnumOut{Enum: list}
	}
	property := func(name string, syntax proplist.Syntax, data []byte) proplist.Property {
		return proplist.Property{Name: name, Values: []proplist.Value{{Syntax: syntax, Data: data}}}
	}
	var opened string // last
	s := &server{answers: []any{
		wire.GetClusterNameOut{ClusterName: "CLUS1", NodeName: "NODE1"},
		func(in wire.CreateEnumIn) wire.CreateEnumOut {
			if in.Type == 1 {
				return names("NODE1", "NODE2", "NODE3")
			}
			return names("a", "b", "c", "d")
		},
		func(in wire.OpenNetInterfaceExIn) wire.OpenNetInterfaceExOut {
			opened = in.NetInterfaceName
			return wire.OpenNetInterfaceExOut{}
		},
		func(in wire.OpenNetworkExIn) wire.OpenNetworkExOut {
			opened = in.NetworkName
			return wire.OpenNetworkExOut{}
		},
		func() wire.NetInterfaceControlOut {
			i := interfaces[opened]
			b := proplist.Append(nil, []proplist.Property{
				property("Address", proplist.SyntaxSZ, registry.EncodeSZ("")),
				property("IPv4Addresses", proplist.SyntaxMultiSZ, registry.EncodeMultiSZ(i.v4)),
				property("IPv6Addresses", proplist.SyntaxMultiSZ, registry.EncodeMultiSZ(i.v6)),
				property("Network", proplist.SyntaxSZ, registry.EncodeSZ(i.network)),
				property("Node", proplist.SyntaxSZ, registry.EncodeSZ(i.node)),
			})
			return wire.NetInterfaceControlOut{OutBuffer: b, OutBufferSize: uint32(len(b)), BytesReturned: uint32(len(b))}
		},
		func() wire.NetworkControlOut {
			b := proplist.Append(nil, []proplist.Property{property("Role", proplist.SyntaxDWord, registry.EncodeDWord(roles[opened]))})
			return wire.NetworkControlOut{OutBuffer: b, OutBufferSize: uint32(len(b)), BytesReturned: uint32(len(b))}
		},
	}}
	host := s.start(t)
	c, err := client.Dial(t.Context(), client.Config{Nodes: []string{host}, User: clusterUser, Password: clusterPassword, Stay: true})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	_, port, _ := net.SplitHostPort(host)
	want := []string{host}
	for _, name := range []string{"192.0.2.1", "2001:db8::2", "NODE3", "2001:db8::1", "CLUS1"} {
		want = append(want, net.JoinHostPort(name, port))
	}
	if got := c.Hosts(); !slices.Equal(got, want) {
		t.Errorf("%q, not %q", got, want)
	}
}

// An export keeps only the root key and the current key open, because servers limit handles.
func TestExportClosesKeys(t *testing.T) {
	const many, noMoreItems = 50, 259
	root := wire.HKey{1}
	s := &server{answers: []any{
		wire.GetRootKeyOut{Key: root},
		wire.OpenKeyOut{Key: wire.HKey{2}},
		wire.EnumValueOut{Status: noMoreItems},
		func(in wire.EnumKeyIn) wire.EnumKeyOut {
			if in.Key != root || in.Index == many {
				return wire.EnumKeyOut{Status: noMoreItems}
			}
			return wire.EnumKeyOut{KeyName: fmt.Sprint("key", in.Index)}
		},
	}}
	out, err := clusctl(t, s.start(t), "reg", "export", "/")
	if opened, closed, roots := s.count("ApiOpenKey"), s.count("ApiCloseKey"), s.count("ApiGetRootKey"); err != nil || opened != many || closed != many || roots != 1 {
		t.Errorf("%d keys opened and %d closed, %d times the root: %v\n%s", opened, closed, roots, err, out)
	}
}
