package client

import (
	"encoding/binary"

	"clusd/internal/api/names"
	"clusd/msrpc/ndr"
	"clusd/opnums/proplist"
	"clusd/opnums/wire"
)

// Quorum describes the quorum resource (the witness). Resource is empty if only nodes have votes.
type Quorum struct {
	Resource, Device string
	LogSize          uint32
}

// QuorumResource returns the quorum resource.
func (c *Client) QuorumResource() (Quorum, error) {
	out, err := call[wire.GetQuorumResourceOut](c, 5, &wire.GetQuorumResourceIn{})
	if err != nil {
		return Quorum{}, err
	}
	return Quorum{out.ResourceName, out.DeviceName, out.MaxQuorumLogSize}, nil
}

// WithWitness is the log size that selects a majority of nodes and witness. Size 0 selects a
// majority of nodes, and other sizes select a disk-only quorum ([MS-CMRP] 3.1.4.2.7).
const WithWitness = 0x400

// SetQuorumResource makes the resource the quorum resource. device is the path on it, and log is
// the maximum log size in bytes. To select a majority of nodes, call it on the current quorum
// resource with log 0.
func (o *Object) SetQuorumResource(device string, log uint32) error {
	_, err := call[wire.Result](o.c, 6, &wire.SetQuorumResourceIn{Resource: wire.HRes(o.h), DeviceName: device, MaxQuorumLogSize: log})
	return err
}

// The functions of CLUSCTL_CLUSTER_CHECK_VOTER_EVICT and _DOWN ([MS-CMRP] 3.1.4.3.7.3).
const (
	CheckVoterEvict = 0x45
	CheckVoterDown  = 0x49
)

// Survives reports whether the cluster would keep quorum without the node with the given ID.
// function is CheckVoterDown or CheckVoterEvict.
func (c *Client) Survives(function uint32, node string) (bool, error) {
	b, err := c.Cluster().Control(function, proplist.AppendText(nil, node))
	return len(b) >= 4 && binary.LittleEndian.Uint32(b) == 0, err
}

// Shutdown stops all resources and then the cluster on all nodes. It waits without a timeout until
// the resources have stopped.
func (c *Client) Shutdown() error {
	_, err := callWithin[wire.ControlResult](c, 0, Clusters.control, &controlIn{Handle: ndr.Handle(c.cluster), Code: Clusters.object<<24 | 0x4d})
	return err
}

// CreateType creates a resource type whose handler is library. The poll intervals are in
// milliseconds.
func (c *Client) CreateType(name, display, library string, looksAlive, isAlive uint32) error {
	if err := Types.CheckName(name); err != nil {
		return err
	}
	if cause := names.Check(display); cause != nil && display != "" {
		return invalidName("display", display, cause)
	}
	_, err := call[wire.Result](c, 26, &wire.CreateResourceTypeIn{TypeName: name, DisplayName: display, DLLName: library, LooksAlive: looksAlive, IsAlive: isAlive})
	return err
}

// TypeOwners lists the nodes that can run resources of a type.
func (c *Client) TypeOwners(name string) ([]string, error) {
	out, err := call[wire.CreateResTypeEnumOut](c, 103, &wire.CreateResTypeEnumIn{TypeName: name, Type: 1})
	if err != nil {
		return nil, err
	}
	var names []string
	if out.Enum != nil {
		for _, e := range out.Enum.Entries {
			names = append(names, e.Name)
		}
	}
	return names, nil
}

// NodeInterface finds the interface of a node in a network ([MS-CMRP] 3.1.4.2.96).
func (c *Client) NodeInterface(node, network string) (string, error) {
	out, err := call[wire.GetNetInterfaceOut](c, 95, &wire.GetNetInterfaceIn{NodeName: node, NetworkName: network})
	if err != nil {
		return "", err
	}
	return out.InterfaceName, nil
}

// MoveQueue queues a move until it is possible (CLUSAPI_GROUP_MOVE_QUEUE_ENABLED, [MS-CMRP]
// 3.1.4.2.131).
const MoveQueue = 4

// MoveGroup moves the group to a node, or to the most suitable node if node is nil. Servers older
// than Windows Server 2012 support no flags.
func (o *Object) MoveGroup(node *Object, flags uint32) error {
	var err error
	switch {
	case flags == 0 && node == nil:
		return o.Do(51)
	case flags == 0:
		return o.with(52, node)
	case node == nil:
		_, err = call[wire.Result](o.c, 132, &wire.MoveGroupExIn{Group: wire.HGroup(o.h), MoveFlags: flags})
	default:
		_, err = call[wire.Result](o.c, 133, &wire.MoveGroupToNodeExIn{Group: wire.HGroup(o.h), Node: wire.HNode(node.h), MoveFlags: flags})
	}
	return err
}
