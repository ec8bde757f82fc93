package suite

import (
	"slices"

	"clusd/opnums/wire"
)

// plugged adds an adapter on a new network to a node until the case ends, and opens that network.
func (t *T) plugged() wire.HNetwork {
	run := t.worker.run
	t.need(run.target.Adapter != nil, "a command that adds and removes a network adapter")
	t.cleanup(func(s *Session) error { return withoutCase(t.ctx, s, func(t *T) { t.unplug(run) }) })
	t.adapter(run, "add")
	return t.newNetwork()
}

// newNetwork waits for a network that the run did not begin with, and opens it.
func (t *T) newNetwork() wire.HNetwork {
	var fresh []string
	t.eventually("new network", func() bool {
		fresh = t.fresh(t.worker.run)
		return len(fresh) > 0
	})
	h := ask[wire.OpenNetworkOut](t, &wire.OpenNetworkIn{NetworkName: fresh[0]}).Network
	t.known[h] = object{wire.HNetwork{}, fresh[0]}
	return h
}

// fresh lists the networks that have appeared since the run began.
func (t *T) fresh(run *runner) []string {
	all, err := enumerate(t.Session, 0x10)
	if err != nil {
		t.Fatalf("list networks: %v", err)
	}
	return slices.DeleteFunc(all, func(name string) bool { return slices.Contains(run.info.Networks, name) })
}

// adapter calls Target.Adapter with a verb.
func (t *T) adapter(run *runner, verb string) {
	if err := run.target.Adapter(t.ctx, verb); err != nil {
		t.Fatalf("%s the adapter: %v", verb, err)
	}
}

// unplug removes the adapter and waits until its network is gone.
func (t *T) unplug(run *runner) {
	t.adapter(run, "remove")
	t.eventually("removal of the network", func() bool { return len(t.fresh(run)) == 0 })
}

// unplugged returns a handle to a network that no longer exists.
func (t *T) unplugged() wire.HNetwork {
	h := t.plugged()
	t.unplug(t.worker.run)
	return h
}

func adapterRefusals() []Case {
	const name = "the network is gone"
	return []Case{
		alone(refusal(5035, name, func(t *T) *wire.GetNetworkIDIn { return &wire.GetNetworkIDIn{Network: t.unplugged()} })),
		alone(refusal(5035, name, func(t *T) *wire.SetNetworkNameIn {
			return &wire.SetNetworkNameIn{Network: t.unplugged(), NetworkName: t.name("network")}
		})),
	}
}

// adapterEvents returns the events of a network that is added, loses its last link, and is removed.
func adapterEvents() []event {
	then := func(verb string, buffer []byte) func(t *T) wire.NotificationData {
		return func(t *T) wire.NotificationData {
			want := t.ofOther(t.plugged())
			want.Buffer = buffer
			if verb != "" {
				t.adapter(t.worker.run, verb)
			}
			return want
		}
	}
	const down = 1
	return []event{
		{"CLUSTER_NETWORK_ADDED", 1, 0x10, 0x400000, true, then("", nil)},
		{"NETWORK_STATE", 6, 8, 0x100000, true, then("cut", dword(down))},
		{"NETWORK_DELETED", 6, 1, 0x200000, true, then("remove", nil)},
	}
}

// upgradeEvents returns the events caused by replacing the binary of a resource type.
func upgradeEvents() []event {
	upgraded := func(t *T) wire.NotificationData {
		of := t.worker.run.target.Upgrade
		t.need(of.Type != "", "a third-party resource type")
		g := t.group()
		r := t.resOf(g, of.Type)
		if _, err := t.control(r, 0x014000ba, sz(of.Program), 0); err != nil { // RESOURCE_UPGRADE_DLL
			t.Fatalf("upgrade: %v", err)
		}
		want := t.ofResource(g, r, sz(t.nodeID()))
		want.Type = of.Type
		return want
	}
	return []event{
		{"RESOURCE_DLL_UPGRADED", 3, 0x100, 0, false, upgraded},
		{"RESOURCE_TYPE_DLL_UPGRADED", 4, 0x10, 0, false, func(t *T) wire.NotificationData {
			of := upgraded(t)
			return wire.NotificationData{Name: of.Type, Buffer: of.Buffer}
		}},
	}
}
