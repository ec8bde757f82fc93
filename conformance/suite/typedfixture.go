package suite

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"strings"

	"clusd/opnums/proplist"
	"clusd/opnums/wire"
)

// Resource types that have control codes of their own.
const (
	ipAddressType    = "IP Address"
	networkNameType  = "Network Name"
	physicalDiskType = "Physical Disk"
)

// address creates an offline resource for Target.Address. The case must be Alone.
func (t *T) address(g wire.HGroup) wire.HRes {
	p := t.worker.run.target.Address
	t.need(p.IsValid(), "an unused address")
	kind, family := "IPv6 Address", "IPv6Addresses"
	size := proplist.One("PrefixLength", proplist.SyntaxDWord, dword(uint32(p.Bits())))
	if p.Addr().Is4() {
		kind, family = ipAddressType, "IPv4Addresses"
		size = text("SubnetMask", net.IP(net.CIDRMask(p.Bits(), p.Addr().BitLen())).String())
	}
	var network string
	t.inVersion3(func() { network = t.networkOfPrefix(p, family) })
	r := t.resOf(g, kind)
	t.assign(r, setPrivate, text("Address", p.Addr().String()), size, text("Network", network))
	return r
}

// networkOfPrefix returns the name of the network whose property family lists the subnet of p.
func (t *T) networkOfPrefix(p netip.Prefix, family string) string {
	for _, name := range t.worker.run.info.Networks {
		network := ask[wire.OpenNetworkOut](t, &wire.OpenNetworkIn{NetworkName: name}).Network
		for _, subnet := range texts(t.property(network, getROCommon, family)) {
			if a, err := netip.ParseAddr(subnet); err == nil && p.Contains(a) {
				return name
			}
		}
	}
	t.need(false, "an unused address on a network of the cluster")
	return ""
}

// networkName creates an offline Network Name that depends on a new address. The case must be Alone.
func (t *T) networkName(g wire.HGroup) wire.HRes {
	address := t.address(g)
	r := t.bareNetworkName(g)
	t.do(&wire.AddResourceDependencyIn{Resource: r, DependsOn: address})
	return r
}

// bareNetworkName creates a Network Name without an address, which must stay offline.
func (t *T) bareNetworkName(g wire.HGroup) wire.HRes {
	r := t.resOf(g, networkNameType)
	t.assign(r, setPrivate, text("Name", t.hostLabel()))
	return r
}

// disk borrows Target.Disk. The case must be Alone.
func (t *T) disk() wire.HRes {
	name := t.worker.run.target.Disk
	t.need(name != "", "an expendable disk")
	return t.borrowDisk(name)
}

// borrowDisk returns a disk, online on the node under test. When the case ends, the disk leaves
// maintenance mode and gets its group, owner and state back.
func (t *T) borrowDisk(name string) wire.HRes {
	r := t.resourceCalled(name)
	was := t.whereabouts(r)
	t.cleanup(func(s *Session) error {
		return withoutCase(context.WithoutCancel(t.ctx), s, func(janitor *T) { janitor.restoreDisk(name, was) })
	})
	t.carryDisk(r, t.worker.run.info.Node)
	return t.online(r)
}

func (t *T) restoreDisk(name string, was *wire.GetResourceStateOut) {
	const setMaintenanceMode = 0x014001e6
	r := t.resourceCalled(name)
	_, _ = t.control(r, setMaintenanceMode, dword(0), 0) // a server may refuse this for an offline disk
	if t.whereabouts(r).GroupName != was.GroupName {
		t.offline(r)
		t.do(&wire.ChangeResourceGroupIn{Resource: r, Group: ask[wire.OpenGroupOut](t, &wire.OpenGroupIn{GroupName: was.GroupName}).Group})
	}
	t.carryDisk(r, was.NodeName)
	if was.State == resOnline {
		t.online(r)
	} else {
		t.offline(r)
	}
}

// carryDisk moves the group of a disk to a node. It moves no resource but the disk and the suite's.
func (t *T) carryDisk(r wire.HRes, node string) {
	const members, pending = 1, 4
	now := t.whereabouts(r)
	if now.NodeName == node {
		return
	}
	g := ask[wire.OpenGroupOut](t, &wire.OpenGroupIn{GroupName: now.GroupName}).Group
	for _, name := range names(ask[wire.CreateGroupResourceEnumOut](t, &wire.CreateGroupResourceEnumIn{Group: g, Type: members}).Enum) {
		t.need(isOurs(name) || strings.EqualFold(name, t.known[r].name), "an expendable disk that is alone in its group")
	}
	t.move(g, t.node(node))
	t.until(r, now.State)
	t.eventually("end of the move", func() bool { return ask[wire.GetGroupStateOut](t, &wire.GetGroupStateIn{Group: g}).State != pending })
}

func (t *T) whereabouts(r wire.HRes) *wire.GetResourceStateOut {
	return ask[wire.GetResourceStateOut](t, &wire.GetResourceStateIn{Resource: r})
}

func (t *T) resourceCalled(name string) wire.HRes {
	r := ask[wire.OpenResourceOut](t, &wire.OpenResourceIn{ResourceName: name}).Resource
	t.known[r] = object{wire.HRes{}, name}
	return r
}

// existing returns an online resource of a type that the cluster already has. The case must not
// change it.
func (t *T) existing(kind string) wire.HRes { return t.allExisting(kind)[0] }

func (t *T) allExisting(kind string) []wire.HRes {
	list := slices.DeleteFunc(t.othersOfType(kind), func(r wire.HRes) bool {
		out, err := t.call(&wire.GetResourceStateIn{Resource: r})
		return err != nil || out.(*wire.GetResourceStateOut).State != resOnline
	})
	t.need(len(list) > 0, "an online resource of type "+kind)
	return list
}

// othersOfType opens the resources of a type that the suite has not created. It leaves out one that
// is deleted meanwhile.
func (t *T) othersOfType(kind string) (list []wire.HRes) {
	const resources = 2
	all := ask[wire.CreateResTypeEnumOut](t, &wire.CreateResTypeEnumIn{TypeName: t.kind(kind), Type: resources})
	for _, name := range slices.DeleteFunc(names(all.Enum), isOurs) {
		if out, err := t.call(&wire.OpenResourceIn{ResourceName: name}); err == nil {
			r := out.(*wire.OpenResourceOut).Resource
			t.known[r], list = object{wire.HRes{}, name}, append(list, r)
		}
	}
	return list
}
