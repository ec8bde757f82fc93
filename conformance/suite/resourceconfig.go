package suite

import (
	"regexp"
	"slices"
	"strings"

	"clusd/opnums/wire"
)

// The lists of CreateResEnum ([MS-CMRP] 3.1.4.2.23).
const (
	resProviders  = 1
	resDependents = 2
	resOwners     = 4
)

// resourceConfigCases returns the cases for the creation, names, owners and group of a resource.
func resourceConfigCases() []Case {
	return slices.Concat(resourceLifeCases(), resourceNameCases(), possibleOwnerCases(),
		changeGroupCases(func(r wire.HRes, g wire.HGroup) any { return &wire.ChangeResourceGroupIn{Resource: r, Group: g} }),
		changeGroupCases(func(r wire.HRes, g wire.HGroup) any { return &wire.ChangeResourceGroupExIn{Resource: r, Group: g} }),
	)
}

// wantListed checks that a list has exactly the wanted names, in any order.
func (t *T) wantListed(what string, got []string, want ...string) {
	t.equal(what, slices.Sorted(slices.Values(got)), slices.Sorted(slices.Values(want)))
}

var resourceGUID = regexp.MustCompile(`^[[:xdigit:]]{8}(-[[:xdigit:]]{4}){3}-[[:xdigit:]]{12}$`)

func resourceLifeCases() []Case {
	return []Case{
		customCase("its first configuration", &wire.CreateResourceIn{}, func(t *T) {
			for _, separate := range []uint32{0, 1} {
				in := wire.CreateResourceIn{Group: t.group(), ResourceName: t.name("resource"), ResourceType: genericApp, Flags: separate}
				r := ask[wire.CreateResourceOut](t, &in).Resource
				t.equal("SeparateMonitor", t.numberOf(r, getCommon, "SeparateMonitor"), separate)
				t.wantPersistent(false, r)
				t.wantListed("the list of possible owners", t.related(r, resOwners), t.configuredNodeNames()...)
				t.wantListed("the list of providers and dependents", t.related(r, resProviders|resDependents))
				if id := t.idOf(r); !resourceGUID.MatchString(id) {
					t.Errorf("the ID %q is not a GUID", id)
				}
			}
		}),
		withErratum(firstOwnersErratum, customCase("to the empty set of a new resource", &wire.AddResourceNodeIn{}, addsFirstOwner)),
		customCase("it is gone", &wire.DeleteResourceIn{}, func(t *T) {
			r, provider := t.linked()
			id := t.idOf(r)
			t.do(&wire.DeleteResourceIn{Resource: r})
			for _, name := range []string{id, t.known[r].name} {
				out := t.wants("deleted", &wire.OpenResourceIn{ResourceName: name}, Status(5007))
				t.equal("the handle", out.(*wire.OpenResourceOut).Resource, wire.HRes{})
			}
			t.wantListed("the list of its provider's dependents", t.related(provider, resDependents))
			t.equal("that it is listed", slices.Contains(names(t.clusterList(listedResources)), t.known[r].name), false)
		}),
		customCase("just after it has failed", &wire.DeleteResourceIn{}, func(t *T) {
			t.do(&wire.DeleteResourceIn{Resource: t.failed()})
			r := t.withoutProgram(t.group())
			t.wantsNonzero("", &wire.OnlineResourceIn{Resource: r})
			t.until(r, resFailed)
			t.do(&wire.DeleteResourceIn{Resource: r})
			t.wants("deleted", &wire.OpenResourceIn{ResourceName: t.known[r].name}, Status(5007))
		}),
	}
}

// addsFirstOwner checks that the possible owners of a new resource agree with the server's answer.
func addsFirstOwner(t *T) {
	r := t.res()
	here := t.here()
	switch _, err := t.call(&wire.AddResourceNodeIn{Resource: r, Node: here}); {
	case same(err, Status(5010)):
		t.wantListed("after status 5010, the list of possible owners", t.related(r, resOwners), t.configuredNodeNames()...)
	case err == nil:
		t.equal("that the node is a possible owner", slices.Contains(t.related(r, resOwners), t.known[here].name), true)
	default:
		t.Errorf("ApiAddResourceNode: %v, want success or status 5010", err)
	}
}

func resourceNameCases() []Case {
	keeps := func(part string) func(t *T) {
		return func(t *T) {
			r, name := t.res(), t.name(part)
			id := t.idOf(r)
			t.do(&wire.SetResourceNameIn{Resource: r, ResourceName: name})
			t.wants("the old name", &wire.OpenResourceIn{ResourceName: t.known[r].name}, Status(5007))
			for _, by := range []string{name, strings.ToUpper(name), id, strings.ToUpper(id)} {
				t.equal("the ID of "+by, t.idOf(ask[wire.OpenResourceOut](t, &wire.OpenResourceIn{ResourceName: by}).Resource), id)
			}
		}
	}
	return []Case{
		customCase("with punctuation and other scripts", &wire.SetResourceNameIn{}, keeps(`\/"[*] é ж 名`)),
		in3(customCase("with a control character", &wire.SetResourceNameIn{}, keeps("a\tb"))),
		customCase("only white space", &wire.SetResourceNameIn{}, func(t *T) {
			for _, name := range []string{" ", " \t\r\n"} {
				g := t.group()
				t.turnsDown("", &wire.SetResourceNameIn{Resource: t.resIn(g), ResourceName: name})
				t.turnsDown("", &wire.CreateResourceIn{Group: g, ResourceName: name, ResourceType: genericApp})
			}
		}),
		refusal(183, "the ID of another", func(t *T) *wire.SetResourceNameIn {
			r, other := t.pair()
			return &wire.SetResourceNameIn{Resource: r, ResourceName: strings.ToUpper(t.idOf(other))}
		}),
		refusal(5010, "the ID of another", func(t *T) *wire.CreateResourceIn {
			return &wire.CreateResourceIn{Group: t.group(), ResourceName: strings.ToUpper(t.idOf(t.res())), ResourceType: genericApp}
		}),
		customCase("by name or ID", &wire.OpenResourceExIn{}, func(t *T) {
			r := t.res()
			for _, by := range []string{t.known[r].name, t.idOf(r)} {
				out := ask[wire.OpenResourceExOut](t, &wire.OpenResourceExIn{ResourceName: by, DesiredAccess: accessRead})
				t.equal("the ID of "+by, t.idOf(out.Resource), t.idOf(r))
			}
		}),
	}
}

// wantNoStart asks for a resource that no active node may run, and checks that nothing is tried.
func (t *T) wantNoStart(r wire.HRes) {
	t.offline(r)
	before := t.resSequence(r)
	t.wantsNonzero("", &wire.OnlineResourceIn{Resource: r})
	t.wantResState("the resource", r, resOffline)
	t.equal("the state sequence number", t.resSequence(r), before)
	if node := t.whereabouts(r).NodeName; !slices.Contains(t.configuredNodeNames(), node) || slices.Contains(t.worker.run.info.Down, node) {
		t.Errorf("the resource is on %q, which is not an active node", node)
	}
}

func possibleOwnerCases() []Case {
	return append(during(absent, customCase("no possible owner is active", &wire.RemoveResourceNodeIn{}, func(t *T) {
		down, r := t.known[t.down()].name, t.runnable(t.group())
		for _, name := range t.configuredNodeNames() {
			if name != down {
				t.do(&wire.RemoveResourceNodeIn{Resource: r, Node: t.node(name)})
			}
		}
		t.wantNoStart(r)
		t.do(&wire.AddResourceNodeIn{Resource: r, Node: t.here()})
		t.eventually("start on the added owner", func() bool {
			_, _ = t.call(&wire.OnlineResourceIn{Resource: r}) // it may be starting by itself
			return t.whereabouts(r).State == resOnline
		})
	})),
		customCase("it runs only on possible owners", &wire.AddResourceNodeIn{}, func(t *T) {
			to, g := t.elsewhere(), t.group()
			r := t.online(t.runnable(g))
			t.untilOnline(g)
			t.do(&wire.RemoveResourceNodeIn{Resource: r, Node: to})
			t.wantsNonzero("to a node that was removed", &wire.MoveGroupToNodeIn{Group: g, Node: to})
			t.untilOnline(g)
			t.equal("that it runs on the removed node", t.whereabouts(r).NodeName == t.known[to].name, false)
			t.do(&wire.AddResourceNodeIn{Resource: r, Node: to})
			t.move(g, to)
			t.until(r, resOnline)
			t.equal("its node", t.whereabouts(r).NodeName, t.known[to].name)
		}),
		customCase("it does not start on a removed owner", &wire.RemoveResourceNodeIn{}, func(t *T) {
			t.elsewhere()
			r := t.runnable(t.group())
			t.do(&wire.RemoveResourceNodeIn{Resource: r, Node: t.here()})
			_, _ = t.call(&wire.OnlineResourceIn{Resource: r}) // a server may refuse, or move the group
			t.running()                                        // a start would have ended by then
			now := t.whereabouts(r)
			t.equal("that it runs on the removed node", now.State == resOnline && now.NodeName == t.worker.run.info.Node, false)
		}),
		in2(refusal(5023, "its group is not offline", func(t *T) *wire.RemoveResourceNodeIn {
			return &wire.RemoveResourceNodeIn{Resource: t.resIn(t.withOne(true)), Node: t.here()}
		})),
	)
}

// changeGroupCases returns the cases that ChangeResourceGroup and ChangeResourceGroupEx share.
func changeGroupCases(change func(wire.HRes, wire.HGroup) any) []Case {
	method := change(wire.HRes{}, wire.HGroup{})
	remote := func(t *T) (wire.HGroup, wire.HNode) {
		to, g := t.elsewhere(), t.group()
		t.move(g, to)
		return g, to
	}
	return []Case{
		customCase("its whole tree, and no other", method, func(t *T) {
			from, to := t.group(), t.group()
			above, r, below, beside, other := t.resIn(from), t.resIn(from), t.resIn(from), t.resIn(from), t.resIn(from)
			t.do(&wire.AddResourceDependencyIn{Resource: above, DependsOn: r})
			t.do(&wire.AddResourceDependencyIn{Resource: r, DependsOn: below})
			t.do(&wire.AddResourceDependencyIn{Resource: beside, DependsOn: below})
			t.offline(r)
			id, before := t.idOf(r), t.resSequence(r)
			t.do(change(r, to))
			for member, g := range map[wire.HRes]wire.HGroup{above: to, r: to, below: to, beside: to, other: from} {
				t.equal("the group of "+t.known[member].name, t.whereabouts(member).GroupName, t.known[g].name)
			}
			t.equal("the ID", t.idOf(r), id)
			t.wantListed("the list of related resources", t.related(r, resProviders|resDependents), t.known[above].name, t.known[below].name)
			t.eventually("higher state sequence number", func() bool { return t.resSequence(r) > before })
		}),
		in3(customCase("to another node, just after it has failed", method, func(t *T) {
			g, node := remote(t)
			r := t.failed()
			t.do(change(r, g))
			t.equal("its node", t.whereabouts(r).NodeName, t.known[node].name)
		})),
		in3(customCase("a dependent or a type keeps it from another node", method, func(t *T) {
			g, node := remote(t)
			r, provider := t.linked()
			t.do(&wire.RemoveResourceNodeIn{Resource: r, Node: node})
			t.wants("its dependent may not run there", change(provider, g), Status(5015))
			kind := t.aType()
			t.wants("the node lacks its type", change(t.resOf(t.group(), kind), g), Status(5015))
			_, either, _ := t.onAlternatives()
			t.offline(either)
			t.wants("its dependent is online", change(either, g), Status(5019))
		})),
		in3(customCase("pending, to another node: 5019", method, func(t *T) {
			g, _ := remote(t)
			t.wants("stopping", change(t.pending(t.group()), g), Status(5019))
			r := t.slowToStart(t.group())
			t.begin(&wire.OnlineResourceIn{Resource: r})
			t.eventually("start", func() bool { return t.whereabouts(r).State != resOffline })
			t.wants("starting", change(r, g), Status(5019))
		})),
		in3(customCase("either group is locked: 5960", method, func(t *T) {
			locked, free := t.group(), t.group()
			inside, outside := t.resIn(locked), t.resIn(free)
			t.lock(t.resIn(locked))
			t.wants("from the locked group", change(inside, free), Status(5960))
			t.wants("to the locked group", change(outside, locked), Status(5960))
		})),
	}
}
