package admin

import (
	"encoding/binary"
	"math"
	"strings"

	"clusd/clusdb"
	"clusd/opnums/property"
)

// faultDomains are the kinds of fault domains (CLUSTER_FAULT_DOMAIN_ENUM_TYPE, [MS-CMRP] 2.2.2.28), as nodes name theirs: "Rack:7".
var faultDomains = map[uint32]string{1000: "Site", 2000: "Rack", 3000: "Chassis", 4000: "Node", 5000: "Enclosure"}

// nodesInDomain is RESOURCE_GET_NODES_IN_FD: the nodes in the fault domain of the one that hosts the resource, as bits; all nodes where
// that is in no domain of the kind.
func nodesInDomain(x *controlOp) ([]byte, error) {
	if len(x.in) != 4 || binary.LittleEndian.Uint32(x.in) == 0 {
		return property.EncodeUint64(math.MaxUint64), nil
	}
	kind := faultDomains[binary.LittleEndian.Uint32(x.in)]
	g, err := x.groupOf(x.tx, x.entry)
	if err != nil {
		return nil, err
	}
	host, err := x.owner(x.tx, g)
	if err != nil {
		return nil, err
	}
	domain, err := domainOf(x.tx, host, kind)
	if err != nil {
		return nil, err
	}
	nodes, err := x.allNodes(x.tx)
	if err != nil {
		return nil, err
	}
	var bits uint64
	for _, n := range nodes {
		d, err := domainOf(x.tx, n, kind)
		if err != nil {
			return nil, err
		}
		if domain == "" || strings.EqualFold(d, domain) {
			bits |= 1 << n.ID
		}
	}
	return property.EncodeUint64(bits), nil
}

// domainOf names the fault domain of a kind that a node is in; "" when it is in none.
func domainOf(tx *clusdb.Tx, n clusdb.Node, kind string) (string, error) {
	if kind == faultDomains[4000] {
		return n.Name, nil
	}
	list, err := tx.Strings(n.Key, "FaultDomain")
	for _, d := range list {
		if of, name, ok := strings.Cut(d, ":"); ok && strings.EqualFold(strings.TrimSpace(of), kind) {
			return strings.TrimSpace(name), err
		}
	}
	return "", err
}
