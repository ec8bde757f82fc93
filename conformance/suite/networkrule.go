package suite

import (
	"maps"
	"slices"
	"strings"

	"clusd/opnums/proplist"
	"clusd/opnums/wire"
)

func (t *T) networkCalled(name string) wire.HNetwork {
	return ask[wire.OpenNetworkOut](t, &wire.OpenNetworkIn{NetworkName: name}).Network
}

func (t *T) interfaceCalled(name string) wire.HNetInterface {
	return ask[wire.OpenNetInterfaceOut](t, &wire.OpenNetInterfaceIn{NetInterfaceName: name}).NetInterface
}

// placeOfInterface returns the node and the network that the properties of an interface name.
func (t *T) placeOfInterface(name string) (node, network string) {
	h := t.interfaceCalled(name)
	node, _ = proplist.Text(t.valueOf(h, getROCommon, "Node"))
	network, _ = proplist.Text(t.valueOf(h, getROCommon, "Network"))
	return node, network
}

// interfacesOnNetwork lists the interfaces of a network. extra holds more bits for the type.
func (t *T) interfacesOnNetwork(h wire.HNetwork, extra uint32) []string {
	const interfaces = 1 // CLUSTER_NETWORK_ENUM_NETINTERFACES
	return entriesOfType(ask[wire.CreateNetworkEnumOut](t, &wire.CreateNetworkEnumIn{Network: h, Type: interfaces | extra}).Enum, interfaces)
}

// forEachInterface builds a case that checks every interface against its properties.
func forEachInterface(method any, check func(t *T, name, node, network string)) Case {
	c := customCase("of each interface", method, func(t *T) {
		t.firstInterface()
		for _, name := range t.worker.run.info.Interfaces {
			node, network := t.placeOfInterface(name)
			check(t, name, node, network)
		}
	})
	c.both = true
	return c
}

// wantDistinctIDs checks the IDs of the named objects. open returns a handle and the ID.
func (t *T) wantDistinctIDs(all []string, open func(name string) (any, string)) {
	taken := slices.Clone(all)
	for _, name := range all {
		h, id := open(name)
		t.equal("the ID of "+name, id, t.idByControl(h))
		_, again := open(strings.ToUpper(name))
		t.equal("the ID of "+strings.ToUpper(name), again, id)
		if id == "" || strings.Contains(id, `\`) || slices.ContainsFunc(taken, func(s string) bool { return strings.EqualFold(s, id) }) {
			t.Errorf("the ID %q of %s is empty, has a backslash, or is not unique", id, name)
		}
		taken = append(taken, id)
	}
}

func networkRuleCases() []Case {
	return append(networkStateCases(),
		answer("unique", func(t *T) *wire.GetNetworkIDIn { return &wire.GetNetworkIDIn{Network: t.network()} },
			func(t *T, _ *wire.GetNetworkIDIn, _ *wire.GetNetworkIDOut) {
				t.wantDistinctIDs(t.worker.run.info.Networks, func(name string) (any, string) {
					h := t.networkCalled(name)
					return h, ask[wire.GetNetworkIDOut](t, &wire.GetNetworkIDIn{Network: h}).ID
				})
			}),
		answer("unique", func(t *T) *wire.GetNetInterfaceIDIn { return &wire.GetNetInterfaceIDIn{NetInterface: t.netInterface()} },
			func(t *T, _ *wire.GetNetInterfaceIDIn, _ *wire.GetNetInterfaceIDOut) {
				t.wantDistinctIDs(t.worker.run.info.Interfaces, func(name string) (any, string) {
					h := t.interfaceCalled(name)
					return h, ask[wire.GetNetInterfaceIDOut](t, &wire.GetNetInterfaceIDIn{NetInterface: h}).ID
				})
			}),
		forEachInterface(&wire.GetNetInterfaceIn{}, func(t *T, name, node, network string) {
			t.equal("the name", ask[wire.GetNetInterfaceOut](t, &wire.GetNetInterfaceIn{NodeName: node, NetworkName: network}).InterfaceName, name)
		}),
		forEachInterface(&wire.CreateNetInterfaceEnumIn{}, func(t *T, name, node, network string) {
			in := wire.CreateNetInterfaceEnumIn{Cluster: t.cluster(), NodeName: node, NetworkName: network}
			t.wantListed("the list", names(ask[wire.CreateNetInterfaceEnumOut](t, &in).Enum), name)
		}),
		forEachInterface(&wire.CreateNetworkEnumIn{}, func(t *T, _, _, network string) {
			const unknown = 0x100
			want := slices.DeleteFunc(slices.Clone(t.worker.run.info.Interfaces), func(name string) bool {
				_, on := t.placeOfInterface(name)
				return on != network
			})
			h := t.networkCalled(network)
			t.wantListed("the list", t.interfacesOnNetwork(h, 0), want...)
			t.wantListed("with an unknown bit, the list", t.interfacesOnNetwork(h, unknown), want...)
		}),
		alone(customCase("an ID, or only spaces", &wire.SetNetworkNameIn{}, func(t *T) {
			t.disrupts()
			h, taken := t.network(), map[uint16]Status{2: 5010, 3: 183}[t.dialect.Version]
			for i, name := range t.worker.run.info.Networks {
				t.wants("an ID", &wire.SetNetworkNameIn{Network: h, NetworkName: t.idByControl(t.networkCalled(name))}, taken)
				if i > 0 {
					t.wants("a name in another case", &wire.SetNetworkNameIn{Network: h, NetworkName: otherLetterCase(name)}, taken)
				}
			}
			t.turnsDown("spaces", &wire.SetNetworkNameIn{Network: h, NetworkName: "  "})
			if len(t.faults) > 0 {
				t.do(&wire.SetNetworkNameIn{Network: h, NetworkName: t.firstNetwork()})
			}
		})),
		alone(in2(customCase("reversed", &wire.SetNetworkPriorityOrderIn{}, reverseNetworkOrder))),
	)
}

// reverseNetworkOrder reverses the order of the internal networks twice.
func reverseNetworkOrder(t *T) {
	t.disrupts()
	if len(names(t.clusterList(listedInternal))) < 2 {
		t.plugged()
	}
	order := names(t.clusterList(listedInternal))
	t.need(len(order) > 1, "a second internal network")
	t.keepNetworkMetrics(order)
	for range 2 {
		slices.Reverse(order)
		in := wire.SetNetworkPriorityOrderIn{NetworkCount: uint32(len(order))}
		for _, name := range order {
			in.NetworkIDs = append(in.NetworkIDs, t.idByControl(t.networkCalled(name)))
		}
		t.do(&in)
		for _, ids := range [][]string{in.NetworkIDs[1:], slices.Concat(in.NetworkIDs, in.NetworkIDs[:1])} {
			t.wants("one too few or too many", &wire.SetNetworkPriorityOrderIn{NetworkCount: uint32(len(ids)), NetworkIDs: ids}, Status(87))
		}
		t.equal("the order", names(t.clusterList(listedInternal)), order)
	}
}

// keepNetworkMetrics restores the metrics when the case ends. They are the order in version 3.
func (t *T) keepNetworkMetrics(networks []string) {
	s, err := t.worker.session(t.ctx, t.worker.run.target.Admin, Dialect{Version: 3})
	was := map[string]proplist.Property{}
	if err == nil {
		err = withoutCase(t.ctx, s, func(t *T) {
			for _, name := range networks {
				h, deciding := t.networkCalled(name), "AutoMetric"
				if t.numberOf(h, getCommon, deciding) == 0 {
					deciding = "Metric"
				}
				was[name] = proplist.One(deciding, proplist.SyntaxDWord, t.valueOf(h, getCommon, deciding))
			}
		})
	}
	if err != nil {
		t.Fatalf("read the metrics: %v", err)
	}
	t.cleanup(func(janitor *Session) error {
		return withoutCase(t.ctx, janitor, func(t *T) {
			for name, p := range was {
				t.assign(t.networkCalled(name), setCommon, p)
			}
		})
	})
}

// wantInterfaceState checks a state that has one number in [MS-CMRP] 3.1.4.2.94 and another in
// clusapi.h. A server must keep to one numbering, because 0 is a different state in each. The case
// must not run concurrently with others.
func (t *T) wantInterfaceState(got, specified, inHeader uint32) {
	numbering := map[uint32]string{specified: "[MS-CMRP]", inHeader: "clusapi.h"}[got]
	switch earlier := t.worker.run.interfaceNumbering; {
	case numbering == "":
		t.Errorf("the state is %d, want %d or %d", got, specified, inHeader)
	case earlier != "" && earlier != numbering:
		t.Errorf("the state is %d as in %s, but another state had its number from %s", got, numbering, earlier)
	default:
		t.worker.run.interfaceNumbering = numbering
	}
}

func networkStateCases() []Case {
	const (
		failed, unavailable                 uint32 = 0, 2
		failedInHeader, unavailableInHeader uint32 = 1, 0
	)
	ofInterface := func(t *T, name string) uint32 { return t.stateOfInterface(t.interfaceCalled(name)) }
	cut := func(t *T) (wire.HNetwork, string) {
		h := t.plugged()
		name := t.interfacesOnNetwork(h, 0)[0]
		t.eventually("interface that is up", func() bool { return ofInterface(t, name) == interfaceUp })
		t.adapter(t.worker.run, "cut")
		t.eventually("interface that is no longer up", func() bool { return ofInterface(t, name) != interfaceUp })
		return h, name
	}
	return append(during(absent, withErratum(interfaceStatesErratum, customCase("its node is down", &wire.GetNetInterfaceStateIn{}, func(t *T) {
		_, adapters := t.has(t.known[t.down()].name)
		t.need(len(adapters) > 0, "an interface of the node that is down")
		t.wantInterfaceState(ofInterface(t, slices.Min(slices.Collect(maps.Keys(adapters)))), unavailable, unavailableInHeader)
	}))),
		customCase("up with all its interfaces", &wire.GetNetworkStateIn{}, func(t *T) {
			h := t.network()
			t.eventually("network that is up", func() bool {
				for _, name := range t.interfacesOnNetwork(h, 0) {
					t.need(ofInterface(t, name) == interfaceUp, "a network whose interfaces are all up")
				}
				return t.stateOfNetwork(h) == networkUp
			})
		}),
		alone(customCase("down without a link", &wire.GetNetworkStateIn{}, func(t *T) {
			h, _ := cut(t)
			t.networkBecomes(h, networkDown)
		})),
		alone(in3(withErratum(interfaceStatesErratum, customCase("failed without a link", &wire.GetNetInterfaceStateIn{}, func(t *T) {
			_, name := cut(t)
			t.wantInterfaceState(ofInterface(t, name), failed, failedInHeader)
		})))),
	)
}
