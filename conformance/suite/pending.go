package suite

import (
	"slices"

	"clusd/opnums/proplist"
	"clusd/opnums/wire"
)

// stubborn returns an online resource in g that goes offline only by force or after its pending
// timeout. It is terminated when the case ends.
func (t *T) stubborn(g wire.HGroup) wire.HRes {
	const pendingTime = 20_000 // ms; bounded so that the next run can clean up after a killed one
	script := t.worker.run.target.Script
	t.need(script != "", "a script that does not go offline")
	r := t.resOf(g, "Generic Script")
	name := t.known[r].name
	t.cleanup(func(s *Session) error {
		out, err := s.call(&wire.OpenResourceIn{ResourceName: name})
		if err == nil {
			_, err = s.call(&wire.FailResourceIn{Resource: out.(*wire.OpenResourceOut).Resource})
		}
		if same(err, Status(5023)) { // it is offline
			return nil
		}
		return err
	})
	t.assign(r, setPrivate, text("ScriptFilepath", script))
	t.assign(r, setCommon,
		proplist.One("RestartAction", proplist.SyntaxDWord, dword(0)), proplist.One("PendingTimeout", proplist.SyntaxDWord, dword(pendingTime)))
	return t.online(r)
}

// pending returns a resource that stays in the state OfflinePending.
func (t *T) pending(g wire.HGroup) wire.HRes {
	r := t.stubborn(g)
	t.begin(&wire.OfflineResourceIn{Resource: r})
	t.until(r, resOfflinePending)
	return r
}

// pendingRefusals returns the cases for resources and groups in a pending state, and for nodes that
// are being drained.
func pendingRefusals() []Case {
	const name = "pending"
	r := func(t *T) wire.HRes { return t.pending(t.group()) }
	g := func(t *T) wire.HGroup {
		g := t.group()
		t.pending(g)
		return g
	}
	const drained = "groups are leaving it"
	left := func(t *T) wire.HNode {
		name, _ := t.spare()
		g := t.group()
		t.move(g, t.node(name))
		t.stubborn(g)
		node := t.resumes(name) // registered last, so the node is resumed before the resource is terminated
		t.begin(&wire.PauseNodeExIn{Node: node, Drain: 1})
		return node
	}
	return slices.Concat([]Case{
		refusal(5908, "the group is moving", func(t *T) *wire.AddGroupToGroupSetDependencyIn {
			to, set, g := t.elsewhere(), t.set(), t.group()
			moving := t.stubborn(g)
			t.begin(&wire.MoveGroupToNodeIn{Group: g, Node: to})
			t.until(moving, resOfflinePending)
			t.assign(moving, setPrivate, text("ScriptFilepath", t.worker.run.target.Script+".none")) // otherwise it would resist going offline on the new node too
			return &wire.AddGroupToGroupSetDependencyIn{DependentGroup: g, ProviderGroupSet: set}
		}),
		refusal(5023, name, func(t *T) *wire.OnlineResourceIn { return &wire.OnlineResourceIn{Resource: r(t)} }),
		in3(refusal(5023, name, func(t *T) *wire.OfflineResourceIn { return &wire.OfflineResourceIn{Resource: r(t)} })),
		refusal(5023, name, func(t *T) *wire.OnlineResourceExIn { return &wire.OnlineResourceExIn{Resource: r(t)} }),
		refusal(5023, name, func(t *T) *wire.OfflineResourceExIn { return &wire.OfflineResourceExIn{Resource: r(t)} }),
		refusal(5023, name, func(t *T) *wire.OnlineGroupIn { return &wire.OnlineGroupIn{Group: g(t)} }),
		refusal(5023, name, func(t *T) *wire.OfflineGroupIn { return &wire.OfflineGroupIn{Group: g(t)} }),
		refusal(5023, name, func(t *T) *wire.OnlineGroupExIn { return &wire.OnlineGroupExIn{Group: g(t)} }),
		refusal(5023, name, func(t *T) *wire.OfflineGroupExIn { return &wire.OfflineGroupExIn{Group: g(t)} }),
	}, during(evicting,
		refusal(5962, drained, func(t *T) *wire.PauseNodeExIn { return &wire.PauseNodeExIn{Node: left(t), Drain: 1} }),
		refusal(5962, drained, func(t *T) *wire.PauseNodeWithDrainTargetIn {
			return &wire.PauseNodeWithDrainTargetIn{Node: left(t), DrainTarget: t.here()}
		}),
	))
}

// tooDeep returns the case that exceeds the maximum depth of a dependency chain.
func tooDeep() Case {
	const limit = 100 // dependencies; the specification gives no limit
	return refusal(5929, "on a hundred that depend on each other", func(t *T) *wire.CanResourceBeDependentIn {
		g := t.group()
		last := t.resIn(g)
		for range limit {
			next := t.resIn(g)
			t.do(&wire.AddResourceDependencyIn{Resource: next, DependsOn: last})
			last = next
		}
		return &wire.CanResourceBeDependentIn{Resource: t.resIn(g), Dependent: last}
	})
}
