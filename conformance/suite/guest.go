package suite

import (
	"context"
	"slices"

	"clusd/opnums/wire"
)

// Values of the input property "Virtual Machine".
const (
	guestTurnOff uint32 = iota
	guestSave
	guestShutDown
	guestForceDown
	guestMigrate
)

// guestMethod builds a request to stop or move a virtual machine.
type guestMethod struct {
	request func(r groupRequest, guest wire.HRes) any
	moves   bool
}

// guestCases returns the cases for the input property "Virtual Machine".
func guestCases() (list []Case) {
	add := func(name string, in any, run func(*T, *guest)) {
		list = append(list, alone(customCase("guest: "+name, in, func(t *T) {
			g := t.guest()
			defer t.bringHome(g)
			run(t, g)
		})))
	}
	toNode := guestMethod{func(r groupRequest, _ wire.HRes) any { return byMoveToNodeEx(r) }, true}
	for _, m := range []guestMethod{
		{func(r groupRequest, _ wire.HRes) any { return byMoveGroupEx(r) }, true},
		toNode,
		{func(r groupRequest, _ wire.HRes) any { return byOfflineGroupEx(r) }, false},
		{func(r groupRequest, guest wire.HRes) any {
			return &wire.OfflineResourceExIn{Resource: guest, InBuffer: r.input, InBufferSize: r.size()}
		}, false},
	} {
		in := m.request(groupRequest{}, wire.HRes{})
		add("turn off and shut down", in, func(t *T, g *guest) {
			for _, action := range []uint32{guestTurnOff, guestShutDown, guestForceDown} {
				t.treatGuest(g, m, action)
				if t.worker.run.target.GuestControl != nil {
					t.controlGuest("booted")
				}
			}
		})
		add("saving a guest", in, func(t *T, g *guest) {
			t.treatGuest(g, m, guestSave)
			t.controlGuest("kept")
		})
		if m.moves {
			add("live migration", in, func(t *T, g *guest) { migratesGuest(t, g, m) })
			add("an impossible live migration", in, func(t *T, g *guest) { refusesMigration(t, g, m) })
		}
	}
	add("a live migration", &wire.CancelClusterGroupOperationIn{}, func(t *T, g *guest) { cancelsMigration(t, g, toNode) })
	return list
}

// guest holds the handles of Target.Guest.
type guest struct {
	resource wire.HRes
	group    wire.HGroup
	home     wire.HNode // where the case has found it
	from     wire.HNode // where it was at the last request
}

// guest opens Target.Guest, its group and its owner.
func (t *T) guest() *guest {
	name := t.worker.run.target.Guest
	t.need(name != "", "a virtual machine")
	g := &guest{resource: t.resourceCalled(name)}
	now := ask[wire.GetResourceStateOut](t, &wire.GetResourceStateIn{Resource: g.resource})
	g.group, g.home = t.reopenGroup(now.GroupName), t.node(now.NodeName)
	t.need(t.groupNow(g.group).State == groupOnline, "a virtual machine whose group is online")
	return g
}

// bringHome undoes what a case has done to the guest's group.
func (t *T) bringHome(g *guest) {
	t.eventually("group at rest", func() bool { return t.groupNow(g.group).State != groupPending })
	if t.groupNow(g.group).NodeName != t.known[g.home].name {
		t.bringsGroup(&wire.MoveGroupToNodeIn{Group: g.group, Node: g.home}, g.group, groupOnline, g.home)
	}
	t.bringsGroup(&wire.OnlineGroupIn{Group: g.group}, g.group, groupOnline, g.home)
}

// controlGuest calls Target.GuestControl, which must succeed.
func (t *T) controlGuest(verb string) {
	control := t.worker.run.target.GuestControl
	t.need(control != nil, "a command that watches the virtual machine")
	if err := control(context.WithoutCancel(t.ctx), verb); err != nil {
		t.Fatalf("the guest's command %q: %v", verb, err)
	}
}

// requestFor builds a request for the guest. A move to a node leads home if the guest is away.
func (t *T) requestFor(g *guest, m guestMethod, action uint32) any {
	if t.worker.run.target.GuestControl != nil {
		t.controlGuest("mark")
	}
	g.from = t.node(t.groupNow(g.group).NodeName)
	request := groupRequest{group: g.group, input: number("Virtual Machine", action)}
	if m.moves {
		others := t.nodesBut(g.from, 1)
		request.to = others[max(0, slices.Index(t.namesOfHandles(others), t.known[g.home].name))]
		request.flags = moveReturnOnError | moveQueue | moveStartFirst
	}
	return m.request(request, g.resource)
}

// stateSequence returns a number that changes with the state of a resource.
func (t *T) stateSequence(r wire.HRes) uint32 {
	const resourceState = 0x100 // CLUSTER_CHANGE_RESOURCE_STATE
	watch := &wire.AddNotifyResourceIn{Notify: t.port(), Resource: r, Filter: resourceState, NotifyKey: notifyKey}
	return ask[wire.AddNotifyResourceOut](t, watch).StateSequence
}

// askForGuest sends a request for the guest. The server must accept it, or refuse it as not supported
// without a change of the guest's state.
func (t *T) askForGuest(g *guest, m guestMethod, action uint32) {
	before := t.stateSequence(g.resource)
	switch _, err := t.call(t.requestFor(g, m, action)); {
	case same(err, Status(50)):
		t.groupIs(g.group, groupOnline, g.from)
		t.equal("the guest's state sequence after a refusal", t.stateSequence(g.resource), before)
		t.notImplemented(guestFunction(action))
	case err != nil && !same(err, Status(997)):
		t.Fatalf("value %d: %v", action, err)
	}
}

func guestFunction(action uint32) string {
	switch action {
	case guestSave:
		return "saving a guest"
	case guestMigrate:
		return "live migration"
	}
	return "a choice of how a guest stops"
}

// treatGuest moves the guest, or stops and starts it.
func (t *T) treatGuest(g *guest, m guestMethod, action uint32) {
	t.askForGuest(g, m, action)
	if m.moves {
		t.groupLeaves(g.group, groupOnline, g.from)
		return
	}
	t.until(g.resource, resOffline)
	t.eventually("group at rest", func() bool { return t.groupNow(g.group).State != groupPending })
	t.bringsGroup(&wire.OnlineGroupIn{Group: g.group}, g.group, groupOnline, g.from)
}

// migrationProgress reads the guest's read-only property of that name.
func (t *T) migrationProgress(g *guest) uint32 {
	const getROPrivate = 0x7d
	return t.numberOf(g.resource, getROPrivate, "MigrationProgress")
}

// beginSlowMigration returns when a live migration is under way. It lasts until the verb "fast".
func (t *T) beginSlowMigration(g *guest, m guestMethod) {
	t.controlGuestUntil("slow", "fast")
	t.askForGuest(g, m, guestMigrate)
	t.eventually("MigrationProgress from 1 to 99", func() bool {
		percent := t.migrationProgress(g)
		return percent > 0 && percent < 100
	})
	t.groupIs(g.group, groupPending, g.from)
	t.controlGuest("kept") // it runs meanwhile
}

// controlGuestUntil calls the guest's command with a verb, and with another when the case ends.
func (t *T) controlGuestUntil(verb, undo string) {
	t.controlGuest(verb)
	t.cleanup(func(*Session) error { return t.worker.run.target.GuestControl(context.WithoutCancel(t.ctx), undo) })
}

func migratesGuest(t *T, g *guest, m guestMethod) {
	if t.worker.run.target.GuestControl == nil {
		t.treatGuest(g, m, guestMigrate) // it may show that the server lacks the function
	}
	t.beginSlowMigration(g, m)
	t.controlGuest("fast")
	t.groupLeaves(g.group, groupOnline, g.from)
	t.controlGuest("kept")
}

func cancelsMigration(t *T, g *guest, m guestMethod) {
	t.beginSlowMigration(g, m)
	cancel := &wire.CancelClusterGroupOperationIn{Group: g.group}
	t.bringsGroup(cancel, g.group, groupOnline, g.from)
	t.controlGuest("kept")
	t.wants("once more", cancel, Status(5023))
}

// refusesMigration checks that a guest which cannot migrate does not move in another way. The server
// may refuse the request, or fail it later.
func refusesMigration(t *T, g *guest, m guestMethod) {
	t.controlGuestUntil("tie", "untie")
	if _, err := t.call(t.requestFor(g, m, guestMigrate)); err == nil {
		t.Errorf("the request has succeeded")
	}
	t.groupBecomes(g.group, groupOnline, g.from)
	t.controlGuest("kept")
}
