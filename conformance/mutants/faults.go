package mutants

import (
	"slices"
	"sync/atomic"

	"clusd/msrpc"
	"clusd/msrpc/ndr"
	"clusd/opnums/win32"
	"clusd/opnums/wire"
)

// This file has the bugs that show only with a witness, on a network that fails, or after a node or
// the cluster has stopped.

// disrupting marks mutants as Disrupting.
func disrupting(list ...Mutant) []Mutant {
	for i := range list {
		list[i].Disrupting = true
	}
	return list
}

func faultMutants() []Mutant {
	return disrupting(slices.Concat(witnessMutants(), networkMutants(), outageMutants(), restartMutants())...)
}

// skipsCode builds a mutant that accepts a control code of resources without doing anything.
func skipsCode(what string, code uint32) Mutant {
	const doNothing = 0x01000000
	return onRequest(what, func(in *wire.ResourceControlIn) {
		if in.ControlCode == code {
			in.ControlCode = doNothing
		}
	})
}

func witnessMutants() []Mutant {
	const typeQuorum = 9
	return []Mutant{
		onResponse("a disk without a path", func(_ *wire.GetQuorumResourceIn, out *wire.GetQuorumResourceOut) { out.DeviceName = "" }).
			seen("^GetQuorumResource: a disk beside"),
		ignores[wire.SetQuorumResourceIn]().seen("^SetQuorumResource: a disk gets a vote"),
		codes[wire.SetQuorumResourceIn](5021, 0).seen("^SetQuorumResource: the default size"),
		codes[wire.SetQuorumResourceIn](5069, 5021).seen("^SetQuorumResource: a disk with a dependent"),
		codes[wire.AddResourceDependencyIn](5069, 0).seen("^AddResourceDependency: of the quorum disk"),
		codes[wire.DeleteGroupIn](5026, 0).seen("^DeleteGroup: with force and the witness"),
		pausedNodeStartsNothing().seen("^PauseNode: the quorum resource"),
		onResponse("a quorum disk without its state", func(_ *wire.GetNotifyV2In, out *wire.GetNotifyV2Out) {
			for i := range out.Notifications {
				if n := &out.Notifications[i].Data; n.Filter.ObjectType == typeQuorum {
					clear(n.Buffer)
				}
			}
		}).seen("^CLUSTER_CHANGE_QUORUM_STATE_V2: "),
	}
}

// pausedNodeStartsNothing builds a mutant that makes no exception for the quorum resource.
func pausedNodeStartsNothing() Mutant {
	var paused atomic.Bool
	m := of[wire.OnlineResourceIn]("not even the witness on a paused node", func(m *wire.Method, c *msrpc.Call, right serve) error {
		if paused.Load() {
			return replyStatus(m, c, uint32(win32.ErrSharingPaused))
		}
		return right(c)
	})
	pause, resume := methodOf[wire.PauseNodeIn]().Opnum, methodOf[wire.ResumeNodeIn]().Opnum
	m.watch = func(c *msrpc.Call) {
		if c.Opnum == pause || c.Opnum == resume {
			paused.Store(c.Opnum == pause)
		}
	}
	return m
}

func networkMutants() []Mutant {
	const (
		unavailable, down, partitioned, up = 0, 1, 2, 3
		unreachable                        = 2 // of an interface; clusapi.h also gives it 0 for unavailable
		networkDeleted, interfaceState     = 0x200000, 0x1000000
		renewLease, releaseLease           = 0x014001be, 0x014001c2
	)
	state := func(what string, instead, wrong uint32) Mutant {
		return onResponse(what, func(_ *wire.GetNetworkStateIn, out *wire.GetNetworkStateOut) {
			if out.State == instead {
				out.State = wrong
			}
		})
	}
	return []Mutant{
		state("up though partitioned", partitioned, up).seen("^GetNetworkState: partitioned"),
		state("partitioned though down", down, partitioned).seen("^GetNetworkState: down if it has two halves"),
		state("down though unavailable", unavailable, down).seen("^GetNetworkState: unavailable"),
		onResponse("unavailable though unreachable", func(_ *wire.GetNetInterfaceStateIn, out *wire.GetNetInterfaceStateOut) {
			if out.State == unreachable {
				out.State = unavailable
			}
		}).seen("^GetNetInterfaceState: unreachable"),
		onRequest("no event of the deletion", func(in *wire.AddNotifyNetworkIn) { in.Filter &^= networkDeleted }).
			seen("^AddNotifyNetwork: a failure"),
		onRequest("no event of the state", func(in *wire.AddNotifyNetInterfaceIn) { in.Filter &^= interfaceState }).
			seen("^AddNotifyNetInterface: a failure"),
		skipsCode("a lease is not renewed", renewLease).seen("^RESOURCE_IPADDRESS_RENEW_LEASE: a leased"),
		skipsCode("a lease is not given back", releaseLease).seen("^RESOURCE_IPADDRESS_RELEASE_LEASE: a leased"),
	}
}

func outageMutants() []Mutant {
	const nodeState, nodeDeleted = 1, 2
	return []Mutant{
		codes[wire.DeleteValueIn](5072, 0).seen("^without a quorum: an inactive node"),
		codes[wire.CreateEnumIn](70, 0).seen("^without a quorum: a read-only server lists"),
		ignores[wire.AddResourceNodeIn]().seen("^RemoveResourceNode: no possible owner is active"),
		ignores[wire.EvictNodeIn]().seen("^EvictNode: a node that is down"),
		onRequest("the state for the eviction", func(in *wire.AddNotifyNodeIn) {
			if in.Filter == nodeDeleted {
				in.Filter = nodeState
			}
		}).seen("^EvictNode: and join again"),
	}
}

func restartMutants() []Mutant {
	const (
		doNothing, shutdown              = 0x07000000, 0x0700004d
		queryMaintenance, setMaintenance = 0x010001e1, 0x014001e6
		getPrivate, setPrivate           = 0x05000081, 0x05400086
		lasting                          = "^restart of all nodes: "
	)
	accepts := func(what string, refusal win32.Status) Mutant {
		return onResponse(what, func(in *wire.ClusterControlIn, out *wire.ClusterControlOut) {
			if in.ControlCode == shutdown && out.Status == uint32(refusal) {
				out.Status = 0
			}
		})
	}
	return []Mutant{
		onRequest("no node shuts down", func(in *wire.ClusterControlIn) {
			if in.ControlCode == shutdown {
				in.ControlCode = doNothing
			}
		}).seen("^CLUSTER_SHUTDOWN: every node"),
		accepts("a shutdown in version 2", win32.ErrInvalidFunction).seen("^CLUSTER_SHUTDOWN: in version 2"),
		accepts("a reader's shutdown has no effect", win32.ErrAccessDenied).seen("^CLUSTER_SHUTDOWN: with read access"),
		forgets("values", always[wire.SetValueIn], func(_ *wire.QueryValueIn, out *wire.QueryValueOut) { clear(out.Data) }).
			seen(lasting + "keys"),
		forgets("dependencies", always[wire.AddResourceDependencyIn], func(_ *wire.CreateResEnumIn, out *wire.CreateResEnumOut) { shorten(out.Enum) }).
			seen(lasting + "groups"),
		forgets("providers", always[wire.SetGroupSetDependencyExpressionIn], func(_ *wire.GroupSetControlIn, out *wire.GroupSetControlOut) {
			clear(out.OutBuffer)
		}).seen(lasting + "dependencies"),
		forgets("private properties", func(in *wire.NetworkControlIn) bool { return in.ControlCode == setPrivate },
			func(in *wire.NetworkControlIn, out *wire.NetworkControlOut) {
				if empty := make([]byte, 8); in.ControlCode == getPrivate && len(out.OutBuffer) > len(empty) {
					out.OutBuffer, out.BytesReturned = empty, uint32(len(empty))
				}
			}).seen(lasting + "properties"),
		forgets("maintenance", func(in *wire.ResourceControlIn) bool { return in.ControlCode == setMaintenance },
			func(in *wire.ResourceControlIn, out *wire.ResourceControlOut) {
				if in.ControlCode == queryMaintenance {
					clear(out.OutBuffer)
				}
			}).seen(lasting + "maintenance"),
	}
}

func always[In any](*In) bool { return true }

// forgets builds a mutant that keeps something only in memory. It answers a read correctly if the
// same process has received a request for which stores is true. Otherwise lose changes the answer.
func forgets[Write, In, Out any](what string, stores func(*Write) bool, lose func(*In, *Out)) Mutant {
	var inMemory atomic.Bool
	m := onResponse("a restart loses "+what, func(in *In, out *Out) {
		if !inMemory.Load() {
			lose(in, out)
		}
	})
	write := methodOf[Write]().Opnum
	m.watch = func(c *msrpc.Call) {
		if in := new(Write); c.Opnum == write {
			if _, err := ndr.Decode(c.Stub, c.Format, in); err == nil && stores(in) {
				inMemory.Store(true)
			}
		}
	}
	return m
}
