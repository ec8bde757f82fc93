package suite

import (
	"bytes"
	"slices"

	"clusd/opnums/wire"
)

// codecCases returns the cases in which the second client makes each change, and the suite's own
// client checks the effect. Then both read the object. The cases read nothing that other cases or
// clients are likely to change between the two reads.
func codecCases() []Case {
	return []Case{
		codecCase("nodes", compareNodes),
		alone(codecCase("a node pauses and resumes", pausesThroughSecond)),
		codecCase("groups", compareGroups),
		codecCase("a group moves", movesThroughSecond),
		codecCase("resources", compareResources),
		codecCase("a resource and its group start and stop", startsThroughSecond),
		codecCase("keys", compareKeys),
	}
}

const (
	absentName = Prefix + "absent"
	sampleText = "é ж 名"
)

func compareNodes(t *T, second *Session) {
	const nodes, interfaces = 1, 1 // the lists of CreateEnum and CreateNodeEnum
	getName := codeNamed("NODE_GET_NAME").number
	listProperties := codeNamed("NODE_ENUM_COMMON_PROPERTIES").number
	t.compareClients(second, func() []any {
		n := t.here()
		return []any{
			&wire.GetClusterNameIn{},
			&wire.GetClusterVersion2In{},
			&wire.CreateEnumIn{Type: nodes},
			&wire.OpenNodeExIn{NodeName: t.known[n].name, DesiredAccess: genericRead},
			failing{&wire.OpenNodeIn{NodeName: absentName}, 5042},
			&wire.GetNodeIDIn{Node: n},
			&wire.GetNodeStateIn{Node: n},
			&wire.CreateNodeEnumIn{Node: n, Type: interfaces},
			&wire.NodeControlIn{Node: n, ControlCode: getName, OutBufferSize: ampleOutput},
			&wire.NodeControlIn{Node: n, ControlCode: listProperties, OutBufferSize: ampleOutput},
			failing{&wire.NodeControlIn{Node: n, ControlCode: listProperties, OutBufferSize: 2}, 234},
			&wire.CloseNodeIn{Node: n},
		}
	})
}

func pausesThroughSecond(t *T, second *Session) {
	here := t.resumes(t.worker.run.info.Node)
	t.through(second, func() { t.do(&wire.PauseNodeIn{Node: t.here()}) })
	t.nodeBecomes(here, nodePaused)
	t.compareClients(second, func() []any { return []any{&wire.GetNodeStateIn{Node: t.here()}} })
	t.through(second, func() { t.do(&wire.ResumeNodeIn{Node: t.here()}) })
	t.nodeBecomes(here, nodeUp)
}

func compareGroups(t *T, second *Session) {
	const members = 1 // a list of CreateGroupResourceEnum
	getProperties := codeNamed("GROUP_GET_COMMON_PROPERTIES").number
	created, name := t.groupName(), t.groupName()
	t.through(second, func() {
		g := ask[wire.CreateGroupOut](t, &wire.CreateGroupIn{GroupName: created}).Group
		t.do(&wire.SetGroupNameIn{Group: g, GroupName: name})
		t.assign(g, setCommon, text("Description", sampleText))
	})
	own := t.reopenGroup(name)
	t.equal("the Description that go-msrpc has set", t.property(own, getCommon, "Description"), sz(sampleText))
	t.resIn(own)
	t.resIn(own)
	t.compareClients(second, func() []any {
		g := t.reopenGroup(name)
		return []any{
			&wire.OpenGroupExIn{GroupName: name, DesiredAccess: genericRead},
			failing{&wire.OpenGroupIn{GroupName: created}, 5013},
			&wire.GetGroupIDIn{Group: g},
			&wire.GetGroupStateIn{Group: g},
			&wire.CreateGroupResourceEnumIn{Group: g, Type: members},
			&wire.GroupControlIn{Group: g, ControlCode: getProperties, OutBufferSize: ampleOutput},
			&wire.CloseGroupIn{Group: g},
		}
	})
	t.through(second, func() { t.do(&wire.DeleteGroupIn{Group: t.reopenGroup(name), Force: 1}) })
	t.wants("after go-msrpc has deleted it", &wire.OpenGroupIn{GroupName: name}, Status(5013))
}

func movesThroughSecond(t *T, second *Session) {
	to := t.elsewhere()
	g := t.group()
	t.resIn(g)
	name := t.known[g].name
	t.through(second, func() { t.begin(&wire.MoveGroupToNodeIn{Group: t.reopenGroup(name), Node: t.node(t.known[to].name)}) })
	t.groupBecomes(g, groupOffline, to)
	t.compareClients(second, func() []any { return []any{&wire.GetGroupStateIn{Group: t.reopenGroup(name)}} })
}

func compareResources(t *T, second *Session) {
	getProperties := codeNamed("RESOURCE_GET_COMMON_PROPERTIES").number
	provider := t.res()
	group := t.whereabouts(provider).GroupName
	name := t.name("resource")
	t.through(second, func() {
		in := wire.CreateResourceIn{Group: t.reopenGroup(group), ResourceName: t.name("resource"), ResourceType: genericApp, Flags: 1}
		r := ask[wire.CreateResourceOut](t, &in).Resource
		t.do(&wire.SetResourceNameIn{Resource: r, ResourceName: name})
		t.do(&wire.AddResourceDependencyIn{Resource: r, DependsOn: t.resourceCalled(t.known[provider].name)})
		t.assign(r, setCommon, text("Description", sampleText))
	})
	own := t.resourceCalled(name)
	t.equal("the Description that go-msrpc has set", t.property(own, getCommon, "Description"), sz(sampleText))
	t.equal("the SeparateMonitor that go-msrpc has asked for", t.numberOf(own, getCommon, "SeparateMonitor"), uint32(1))
	t.wantListed("the list of providers that go-msrpc has added", t.related(own, resProviders), t.known[provider].name)
	t.compareClients(second, func() []any {
		r := t.resourceCalled(name)
		return []any{
			&wire.OpenResourceExIn{ResourceName: name, DesiredAccess: genericRead},
			failing{&wire.OpenResourceIn{ResourceName: absentName}, 5007},
			&wire.GetResourceIDIn{Resource: r},
			&wire.GetResourceTypeIn{Resource: r},
			&wire.GetResourceStateIn{Resource: r},
			&wire.GetResourceDependencyExpressionIn{Resource: r},
			&wire.CreateResEnumIn{Resource: r, Type: resProviders | resOwners},
			&wire.ResourceControlIn{Resource: r, ControlCode: getProperties, OutBufferSize: ampleOutput},
			&wire.CloseResourceIn{Resource: r},
		}
	})
	t.through(second, func() { t.do(&wire.DeleteResourceIn{Resource: t.resourceCalled(name)}) })
	t.wants("after go-msrpc has deleted it", &wire.OpenResourceIn{ResourceName: name}, Status(5007))
}

func startsThroughSecond(t *T, second *Session) {
	here := t.here()
	g := t.group()
	r := t.runnable(g)
	group := func() wire.HGroup { return t.reopenGroup(t.known[g].name) }
	resource := func() wire.HRes { return t.resourceCalled(t.known[r].name) }
	brings := func(resState, groupState uint32, request func() any) {
		t.through(second, func() { t.begin(request()) })
		t.until(r, resState)
		t.groupBecomes(g, groupState, here)
		t.compareClients(second, func() []any {
			return []any{&wire.GetResourceStateIn{Resource: resource()}, &wire.GetGroupStateIn{Group: group()}}
		})
	}
	brings(resOnline, groupOnline, func() any { return &wire.OnlineGroupIn{Group: group()} })
	brings(resOffline, groupOffline, func() any { return &wire.OfflineResourceIn{Resource: resource()} })
	brings(resOnline, groupOnline, func() any { return &wire.OnlineResourceIn{Resource: resource()} })
	brings(resOffline, groupOffline, func() any { return &wire.OfflineGroupIn{Group: group()} })
}

func compareKeys(t *T, second *Session) {
	const ownerAndDACL = 1 | 4
	name := t.keyName()
	small := sz(sampleText)
	large := bytes.Repeat([]byte{1, 0, 0xff}, 7000) // needs several fragments
	size := uint32(len(large))
	open := func() wire.HKey {
		return ask[wire.OpenKeyOut](t, &wire.OpenKeyIn{Key: t.root(), SubKey: name, DesiredAccess: keyAll}).Key
	}
	t.through(second, func() {
		key := ask[wire.CreateKeyOut](t, &wire.CreateKeyIn{Key: t.root(), SubKey: name, DesiredAccess: keyAll}).Key
		t.do(&wire.CreateKeyIn{Key: key, SubKey: "a subkey", DesiredAccess: keyAll})
		t.do(&wire.SetValueIn{Key: key, ValueName: "small", Type: regSZ, Data: small, DataSize: uint32(len(small))})
		t.do(&wire.SetValueIn{Key: key, ValueName: "large", Type: regBinary, Data: large, DataSize: size})
	})
	stored := ask[wire.QueryValueOut](t, &wire.QueryValueIn{Key: open(), ValueName: "large", DataSize: size})
	t.equal("the type that go-msrpc has stored", stored.Type, uint32(regBinary))
	t.equal("that the value has the bytes that go-msrpc has stored", slices.Equal(stored.Data, large), true)
	t.compareClients(second, func() []any {
		key := open()
		return []any{
			&wire.CreateKeyIn{Key: key, SubKey: "a subkey", DesiredAccess: keyRead}, // it exists
			failing{&wire.OpenKeyIn{Key: key, SubKey: absentName, DesiredAccess: keyRead}, 2},
			&wire.QueryInfoKeyIn{Key: key},
			&wire.EnumKeyIn{Key: key},
			failing{&wire.EnumKeyIn{Key: key, Index: 1}, 259},
			&wire.EnumValueIn{Key: key, DataSize: size},
			&wire.EnumValueIn{Key: key, Index: 1, DataSize: size},
			&wire.QueryValueIn{Key: key, ValueName: "large", DataSize: size},
			failing{&wire.QueryValueIn{Key: key, ValueName: "small", DataSize: 2}, 234},
			&wire.GetKeySecurityIn{Key: key, SecurityInformation: ownerAndDACL, Descriptor: room()},
			&wire.CloseKeyIn{Key: key},
		}
	})
	t.through(second, func() {
		t.do(&wire.DeleteValueIn{Key: open(), ValueName: "small"})
		t.do(&wire.DeleteKeyIn{Key: open(), SubKey: "a subkey"})
	})
	t.wants("after go-msrpc has deleted it", &wire.QueryValueIn{Key: open(), ValueName: "small", DataSize: size}, Status(2))
	t.wants("after go-msrpc has deleted it", &wire.OpenKeyIn{Key: open(), SubKey: "a subkey", DesiredAccess: keyRead}, Status(2))
}
