package suite

import (
	"fmt"
	"slices"

	"clusd/opnums/wire"
)

// This file covers networks on which nodes miss each other, and the filters of a network that fails.

// States of networks and interfaces ([MS-CMRP] 3.1.4.2.83 and 3.1.4.2.94).
const (
	networkUnavailable uint32 = 0
	networkDown        uint32 = 1
	networkPartitioned uint32 = 2
	networkUp          uint32 = 3
	interfaceUp        uint32 = 3
)

func (t *T) stateOfNetwork(h wire.HNetwork) uint32 {
	return ask[wire.GetNetworkStateOut](t, &wire.GetNetworkStateIn{Network: h}).State
}

func (t *T) stateOfInterface(h wire.HNetInterface) uint32 {
	return ask[wire.GetNetInterfaceStateOut](t, &wire.GetNetInterfaceStateIn{NetInterface: h}).State
}

// troubledInterfaces returns the interfaces that the run began with, and that are not up, by network.
func (t *T) troubledInterfaces(run *runner) func() map[string][]wire.HNetInterface {
	all := map[string][]wire.HNetInterface{}
	for _, network := range run.info.Networks {
		for _, name := range t.interfacesOnNetwork(t.networkCalled(network), 0) {
			all[network] = append(all[network], t.interfaceCalled(name))
		}
	}
	return func() map[string][]wire.HNetInterface {
		troubled := map[string][]wire.HNetInterface{}
		for network, interfaces := range all {
			for _, h := range interfaces {
				if t.stateOfInterface(h) != interfaceUp {
					troubled[network] = append(troubled[network], h)
				}
			}
		}
		return troubled
	}
}

// disturbNetwork calls Target.Network with a verb, and heals the network when the case ends.
func (t *T) disturbNetwork(verb string) {
	run := t.worker.run
	t.need(run.target.Network != nil, "a command that splits a network")
	t.need(len(t.troubledInterfaces(run)()) == 0, "network interfaces that are all up")
	t.cleanup(func(s *Session) error {
		if err := run.target.Network(t.ctx, "heal"); err != nil {
			return fmt.Errorf("heal the network: %w", err)
		}
		return withoutCase(t.ctx, s, func(t *T) {
			troubled := t.troubledInterfaces(run)
			t.eventually("healed network", func() bool { return len(troubled()) == 0 && len(t.fresh(run)) == 0 })
		})
	})
	if err := run.target.Network(t.ctx, verb); err != nil {
		t.Fatalf("%s the network: %v", verb, err)
	}
}

// splitNetwork disturbs a network, checks that count of its interfaces become Unreachable, and
// returns it. The case needs at least the given number of nodes.
func (t *T) splitNetwork(verb string, nodes, count int) wire.HNetwork {
	const unreachable, unreachableInHeader = 1, 2
	t.need(len(t.worker.run.info.Nodes) >= nodes, fmt.Sprint(nodes, " nodes"))
	t.disturbNetwork(verb)
	var network string
	var interfaces []wire.HNetInterface
	troubled := t.troubledInterfaces(t.worker.run)
	t.eventually(fmt.Sprintf("network with %d interfaces that are not up", count), func() bool {
		for network, interfaces = range troubled() {
			if len(interfaces) == count {
				return true
			}
		}
		return false
	})
	for _, h := range interfaces {
		t.wantInterfaceState(t.stateOfInterface(h), unreachable, unreachableInHeader)
	}
	return t.networkCalled(network)
}

func (t *T) networkBecomes(h wire.HNetwork, state uint32) {
	t.eventually(fmt.Sprint("network in state ", state), func() bool { return t.stateOfNetwork(h) == state })
}

func networkFaultCases() []Case {
	const pair, twoPairs = 2, 4
	ofNetwork := &wire.GetNetworkStateIn{}
	return eachCase(in3, slices.Concat(eachCase(alone, []Case{
		withErratum(interfaceStatesErratum, customCase("unreachable from one other", &wire.GetNetInterfaceStateIn{}, func(t *T) {
			t.splitNetwork("part", pair+1, pair)
		})),
		customCase("partitioned if two nodes miss each other", ofNetwork, func(t *T) {
			t.networkBecomes(t.splitNetwork("part", twoPairs, pair), networkPartitioned)
		}),
		customCase("down if it has two halves", ofNetwork, func(t *T) {
			t.networkBecomes(t.splitNetwork("halve", twoPairs, len(t.worker.run.info.Nodes)), networkDown)
		}),
		customCase("a failure and the deletion", &wire.AddNotifyNetworkIn{}, func(t *T) {
			const deleted = 0x200000
			port, h := t.port(), t.plugged()
			t.do(&wire.AddNotifyNetworkIn{Notify: port, Network: h, Filter: networkState | deleted, NotifyKey: notifyKey})
			t.wantAdapterEvents(port, h, t.known[h].name, networkState, deleted)
		}),
		customCase("a failure and the deletion", &wire.AddNotifyNetInterfaceIn{}, func(t *T) {
			const deleted = 0x2000000
			port, h := t.port(), t.plugged()
			name := t.interfacesOnNetwork(h, 0)[0]
			t.do(&wire.AddNotifyNetInterfaceIn{Notify: port, NetInterface: t.interfaceCalled(name), Filter: interfaceState | deleted, NotifyKey: notifyKey})
			t.wantAdapterEvents(port, h, name, interfaceState, deleted)
		}),
	}), during(evicting, customCase("unavailable if its only node is down", ofNetwork, func(t *T) {
		t.spare()
		t.disturbNetwork("add")
		h := t.newNetwork()
		t.networkBecomes(h, networkUp)
		t.whileSpareIsDown(func() { t.networkBecomes(h, networkUnavailable) })
	}))))
}

// wantAdapterEvents cuts and removes the adapter of a network. Each step must bring its event for the
// named object.
func (t *T) wantAdapterEvents(port wire.HNotify, network wire.HNetwork, name string, state, deleted uint32) {
	t.networkBecomes(network, networkUp)
	t.queued(port) // a new network may have changed its state
	t.adapter(t.worker.run, "cut")
	t.wantEventV1(t.Session, port, &event{one: state}, name)
	t.adapter(t.worker.run, "remove")
	t.wantEventV1(t.Session, port, &event{one: deleted}, name)
}
