package client

import (
	"encoding/binary"
	"errors"

	"clusd/msrpc/ndr"
	"clusd/opnums/proplist"
	"clusd/opnums/wire"
)

// Quorum is the quorum resource of the cluster: the witness. An empty name: the nodes alone have votes.
type Quorum struct {
	Resource, Device string
	LogSize          uint32
}

// QuorumResource asks for the quorum resource.
func (c *Client) QuorumResource() (Quorum, error) {
	out, err := call[wire.GetQuorumResourceOut](c, 5, &wire.GetQuorumResourceIn{})
	if err != nil {
		return Quorum{}, err
	}
	return Quorum{out.ResourceName, out.DeviceName, out.MaxQuorumLogSize}, nil
}

// WithWitness is the size of a log that stands for nodes and a witness; 0 stands for nodes alone, and others for a disk alone ([MS-CMRP] 3.1.4.2.7).
const WithWitness = 0x400

// SetQuorumResource makes a resource the quorum resource; device says where on it, log how many octets its log may take. For nodes alone it
// must be the one that was.
func (o *Object) SetQuorumResource(device string, log uint32) error {
	_, err := call[wire.Result](o.c, 6, &wire.SetQuorumResourceIn{Resource: wire.HRes(o.h), DeviceName: device, MaxQuorumLogSize: log})
	return err
}

// The functions of CLUSCTL_CLUSTER_CHECK_VOTER_EVICT and _DOWN ([MS-CMRP] 3.1.4.3.7.3).
const (
	CheckVoterEvict = 0x45
	CheckVoterDown  = 0x49
)

// Survives asks whether the cluster would go on without a node, by its id; function is CheckVoterDown or CheckVoterEvict.
func (c *Client) Survives(function uint32, node string) (bool, error) {
	b, err := c.Cluster().Control(function, proplist.AppendText(nil, node))
	return len(b) >= 4 && binary.LittleEndian.Uint32(b) == 0, err
}

// Shutdown stops the cluster on all nodes, its resources first. It is answered when they have stopped, however long that takes.
func (c *Client) Shutdown() error {
	_, err := callWithin[wire.ControlResult](c, 0, Clusters.control, &controlIn{Handle: ndr.Handle(c.cluster), Code: Clusters.object<<24 | 0x4d})
	return err
}

// CreateType makes a resource type whose handler is library; times are in milliseconds.
func (c *Client) CreateType(name, display, library string, looksAlive, isAlive uint32) error {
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

// MoveQueue lets a move that is not possible wait until it is (CLUSAPI_GROUP_MOVE_QUEUE_ENABLED, [MS-CMRP] 3.1.4.2.131).
const MoveQueue = 4

// MoveGroup moves a group to a node, or with nil to the best one. Servers before 2012 know no flags.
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

var errNoMaintenance = errors.New("only disks can be in maintenance (ERROR_INVALID_FUNCTION, 1): take it offline instead, or pause the node")

var errNotOnline = errors.New("only a disk that is online can be put into maintenance (ERROR_INVALID_STATE, 5023): it is not watched while it is offline")

// InMaintenance tells whether a resource is in maintenance mode.
func (o *Object) InMaintenance() (bool, error) {
	b, err := o.Control(0x1e1, nil)
	if err == invalidFunction { //nolint:errorlint // as Control returns it
		return false, errNoMaintenance
	}
	return len(b) > 0 && b[0] != 0, err
}

// Maintenance turns the maintenance mode of a resource on or off.
func (o *Object) Maintenance(on bool) error {
	word := uint32(0)
	if on {
		word = 1
	}
	// CLUS_MAINTENANCE_MODE_INFO ([MS-CMRP] 2.2.3.14)
	_, err := o.Control(0x4001e6, binary.LittleEndian.AppendUint32(nil, word))
	switch {
	case errors.Is(err, invalidFunction):
		return errNoMaintenance
	case errors.Is(err, invalidState):
		return errNotOnline
	}
	return err
}
