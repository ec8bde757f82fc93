package admin

import (
	"errors"
	"strconv"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover/detect"
)

// NetworkUp is the state of a network for which there is no report ([MS-CMRP] 3.1.4.2.83).
const NetworkUp = uint32(detect.NetworkUp)

// InterfaceNumber maps interface states to the numbers that clients use, those of
// CLUSTER_NETINTERFACE_STATE in clusapi.h. Package detect follows [MS-CMRP] 3.1.4.2.94, which
// numbers the first three states differently.
var InterfaceNumber = map[detect.InterfaceState]uint32{
	detect.InterfaceUnavailable: 0,
	detect.InterfaceFailed:      1,
	detect.InterfaceUnreachable: 2,
	detect.InterfaceUp:          3,
}

// interfaceState returns the live state of a network interface ([MS-CMRP] 3.1.4.2.94). The leader
// derives it from the nodes' reports, but it is Unavailable whenever the interface's node is not
// active.
func (s *Session) interfaceState(tx *registry.Tx, i *entry) (detect.InterfaceState, error) {
	id, err := tx.String(i.key, schema.ValNode)
	if err != nil {
		return 0, err
	}
	nodes, err := s.allNodes(tx)
	if err != nil {
		return 0, err
	}
	for _, n := range nodes {
		if NodeNumber(n) != id {
			continue
		}
		here, err := s.active(tx, n)
		if err != nil {
			return 0, err
		}
		if here {
			value, err := volatileByte(tx, schema.VolatileInterface+i.id, byte(detect.InterfaceUp))
			if value == byte(detect.InterfaceUnavailable) { // outdated: the node has come up since
				value = byte(detect.InterfaceUp)
			}
			return detect.InterfaceState(value), err
		}
	}
	return detect.InterfaceUnavailable, nil
}

// stateOfNetwork returns the live state of a network ([MS-CMRP] 3.1.4.2.83).
func (s *Session) stateOfNetwork(tx *registry.Tx, n *entry) (uint32, error) {
	list, err := s.interfaces(tx, "", n.id)
	if err != nil {
		return 0, err
	}
	states := make([]detect.InterfaceState, len(list))
	for i, e := range list {
		if states[i], err = s.interfaceState(tx, e); err != nil {
			return 0, err
		}
	}
	return uint32(detect.StateOfNetwork(states)), nil
}

// gossipStatus returns the CLUSTER_NODE_STATUS bits that gossip reports for an inactive node.
func gossipStatus(tx *registry.Tx, node uint32) (uint32, error) {
	s, err := volatileByte(tx, schema.VolatileNodeStatus+strconv.FormatUint(uint64(node), 10), 0)
	return GossipStatusBits([]byte{s}), err
}

// GossipStatusBits returns the CLUSTER_NODE_STATUS bits that clients see of a gossip record.
func GossipStatusBits(data []byte) uint32 {
	if len(data) != 1 {
		return 0
	}
	return uint32(detect.Status(data[0]) & detect.NodeIsolated)
}

// volatileByte reads a one-byte volatile record, or returns absent.
func volatileByte(tx *registry.Tx, name string, absent byte) (byte, error) {
	b, err := tx.Volatile(name)
	if errors.Is(err, registry.ErrNotFound) || err == nil && len(b) != 1 {
		return absent, nil
	}
	if err != nil {
		return 0, err
	}
	return b[0], nil
}
