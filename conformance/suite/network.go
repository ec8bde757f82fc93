package suite

import (
	"slices"

	"clusd/opnums/wire"
)

func networkCases() []Case {
	return slices.Concat(interfaceCases(), []Case{
		answer("", func(t *T) *wire.OpenNetworkIn { return &wire.OpenNetworkIn{NetworkName: t.firstNetwork()} },
			func(t *T, _ *wire.OpenNetworkIn, out *wire.OpenNetworkOut) { t.opened(out.Network) }),
		refusal(5045, "unknown", func(*T) *wire.OpenNetworkIn { return &wire.OpenNetworkIn{NetworkName: "none"} }),
		answer("for reading", func(t *T) *wire.OpenNetworkExIn {
			return &wire.OpenNetworkExIn{NetworkName: t.firstNetwork(), DesiredAccess: accessRead}
		}, func(t *T, _ *wire.OpenNetworkExIn, out *wire.OpenNetworkExOut) {
			t.equal("access", out.GrantedAccess, genericRead)
		}),
		refusal(5045, "unknown", func(*T) *wire.OpenNetworkExIn {
			return &wire.OpenNetworkExIn{NetworkName: "none", DesiredAccess: accessRead}
		}),
		refusal(87, "change without read", func(t *T) *wire.OpenNetworkExIn {
			return &wire.OpenNetworkExIn{NetworkName: t.firstNetwork(), DesiredAccess: accessChange}
		}),
		answer("", func(t *T) *wire.CloseNetworkIn { return &wire.CloseNetworkIn{Network: t.network()} },
			func(t *T, _ *wire.CloseNetworkIn, out *wire.CloseNetworkOut) {
				t.equal("the handle", out.Network, wire.HNetwork{})
			}),
		answer("", func(t *T) *wire.GetNetworkStateIn { return &wire.GetNetworkStateIn{Network: t.network()} },
			func(t *T, _ *wire.GetNetworkStateIn, out *wire.GetNetworkStateOut) {
				t.equal("a state", out.State <= 3, true)
			}),
		alone(answer("", func(t *T) *wire.SetNetworkNameIn {
			old, name := t.firstNetwork(), t.name("network")
			t.cleanup(func(s *Session) error {
				out, err := s.call(&wire.OpenNetworkIn{NetworkName: name})
				if same(err, Status(5045)) {
					return nil
				}
				if err == nil {
					_, err = s.call(&wire.SetNetworkNameIn{Network: out.(*wire.OpenNetworkOut).Network, NetworkName: old})
				}
				return err
			})
			return &wire.SetNetworkNameIn{Network: t.network(), NetworkName: name}
		}, func(t *T, in *wire.SetNetworkNameIn, _ *wire.SetNetworkNameOut) {
			t.do(&wire.OpenNetworkIn{NetworkName: in.NetworkName})
		})),
		refusal(123, "empty", func(t *T) *wire.SetNetworkNameIn { return &wire.SetNetworkNameIn{Network: t.network()} }),
		answer("interfaces", func(t *T) *wire.CreateNetworkEnumIn { return &wire.CreateNetworkEnumIn{Network: t.network(), Type: 1} },
			func(t *T, _ *wire.CreateNetworkEnumIn, out *wire.CreateNetworkEnumOut) {
				t.equal("there are some", len(names(out.Enum)) > 0, true)
			}),
		answer("", func(t *T) *wire.GetNetworkIDIn { return &wire.GetNetworkIDIn{Network: t.network()} },
			func(t *T, _ *wire.GetNetworkIDIn, out *wire.GetNetworkIDOut) {
				t.equal("length of the ID", len(out.ID), 36)
			}),
		in3(refusal(120, "not in version 3", func(*T) *wire.SetNetworkPriorityOrderIn { return &wire.SetNetworkPriorityOrderIn{} })),
		in2(refusal(87, "none of the networks", func(*T) *wire.SetNetworkPriorityOrderIn { return &wire.SetNetworkPriorityOrderIn{} })),
	}, adapterRefusals())
}

func interfaceCases() []Case {
	name := (*T).firstInterface
	return []Case{
		answer("", func(t *T) *wire.OpenNetInterfaceIn { return &wire.OpenNetInterfaceIn{NetInterfaceName: name(t)} },
			func(t *T, _ *wire.OpenNetInterfaceIn, out *wire.OpenNetInterfaceOut) { t.opened(out.NetInterface) }),
		refusal(5047, "unknown", func(*T) *wire.OpenNetInterfaceIn { return &wire.OpenNetInterfaceIn{NetInterfaceName: "none"} }),
		answer("for reading", func(t *T) *wire.OpenNetInterfaceExIn {
			return &wire.OpenNetInterfaceExIn{NetInterfaceName: name(t), DesiredAccess: accessRead}
		}, func(t *T, _ *wire.OpenNetInterfaceExIn, out *wire.OpenNetInterfaceExOut) {
			t.equal("access", out.GrantedAccess, genericRead)
		}),
		refusal(5047, "unknown", func(*T) *wire.OpenNetInterfaceExIn {
			return &wire.OpenNetInterfaceExIn{NetInterfaceName: "none", DesiredAccess: accessRead}
		}),
		refusal(87, "change without read", func(t *T) *wire.OpenNetInterfaceExIn {
			return &wire.OpenNetInterfaceExIn{NetInterfaceName: name(t), DesiredAccess: accessChange}
		}),
		answer("", func(t *T) *wire.CloseNetInterfaceIn { return &wire.CloseNetInterfaceIn{NetInterface: t.netInterface()} },
			func(t *T, _ *wire.CloseNetInterfaceIn, out *wire.CloseNetInterfaceOut) {
				t.equal("the handle", out.NetInterface, wire.HNetInterface{})
			}),
		answer("", func(t *T) *wire.GetNetInterfaceStateIn {
			return &wire.GetNetInterfaceStateIn{NetInterface: t.netInterface()}
		},
			func(t *T, _ *wire.GetNetInterfaceStateIn, out *wire.GetNetInterfaceStateOut) {
				t.equal("a state", out.State <= 3, true)
			}),
		answer("", func(t *T) *wire.GetNetInterfaceIn {
			return &wire.GetNetInterfaceIn{NodeName: t.worker.run.info.Node, NetworkName: t.firstNetwork()}
		}, func(t *T, _ *wire.GetNetInterfaceIn, out *wire.GetNetInterfaceOut) {
			t.equal("it is one of the interfaces", slices.Contains(t.worker.run.info.Interfaces, out.InterfaceName), true)
		}),
		refused("unknown network", func(t *T) *wire.GetNetInterfaceIn {
			return &wire.GetNetInterfaceIn{NodeName: t.worker.run.info.Node, NetworkName: "none"}
		}, 5047, 5042),
		answer("", func(t *T) *wire.GetNetInterfaceIDIn { return &wire.GetNetInterfaceIDIn{NetInterface: t.netInterface()} },
			func(t *T, _ *wire.GetNetInterfaceIDIn, out *wire.GetNetInterfaceIDOut) {
				t.equal("length of the ID", len(out.ID), 36)
			}),
		answer("", func(t *T) *wire.CreateNetInterfaceEnumIn {
			return &wire.CreateNetInterfaceEnumIn{Cluster: t.cluster(), NodeName: t.worker.run.info.Node, NetworkName: t.firstNetwork()}
		}, func(t *T, _ *wire.CreateNetInterfaceEnumIn, out *wire.CreateNetInterfaceEnumOut) {
			t.equal("there are some", len(names(out.Enum)) > 0, true)
		}),
		refusal(5042, "unknown node", func(t *T) *wire.CreateNetInterfaceEnumIn {
			return &wire.CreateNetInterfaceEnumIn{Cluster: t.cluster(), NodeName: "none", NetworkName: t.firstNetwork()}
		}),
		refusal(5045, "unknown network", func(t *T) *wire.CreateNetInterfaceEnumIn {
			return &wire.CreateNetInterfaceEnumIn{Cluster: t.cluster(), NodeName: t.worker.run.info.Node, NetworkName: "none"}
		}),
	}
}
