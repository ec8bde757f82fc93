package mscluster

import (
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/opnums/admin"
)

const (
	networkClass   = "MSCluster_Network"
	interfaceClass = "MSCluster_NetworkInterface"
)

func networkTables() []*table {
	networks := objectTable(networkClass, schema.ClassNetwork)
	networks.columns = objectColumns(stateColumn((*admin.Session).NetworkState))
	networks.methods = map[string]method{"Rename": changes(rename), "ExecuteNetworkControl": executeControl()}
	ofNetwork := enumerated(schema.ClassNetInterface, (*admin.Session).EnumOfNetwork, admin.EnumNetworkInterface)
	ofNode := enumerated(schema.ClassNetInterface, (*admin.Session).EnumOfNode, admin.EnumNodeInterfaces)
	return []*table{
		networks,
		{
			name: interfaceClass, properties: &commonProperties{},
			list: func(c *call) ([]row, error) {
				objects, err := c.List(schema.ClassNetInterface)
				if err != nil {
					return nil, err
				}
				return c.addNodeKey(objectRows(objects...))
			},
			columns: objectColumns(stateColumn((*admin.Session).InterfaceState)),
			methods: map[string]method{"ExecuteNetworkInterfaceControl": executeControl()},
		},
		ofCluster("MSCluster_ClusterToNetwork", networkClass),
		ofCluster("MSCluster_ClusterToNetworkInterface", interfaceClass),
		link("MSCluster_NetworkToNetworkInterface", toInterfaces(ofNetwork), byProperty(schema.ClassNetwork, "Network")),
		link("MSCluster_NodeToNetworkInterface", toInterfaces(ofNode), byProperty(schema.ClassNode, "Node")),
	}
}

// addNodeKey completes the keys of interfaces. DeviceID is the interface's name, and SystemName is
// the name of its node.
func (c *call) addNodeKey(rows []row) ([]row, error) {
	const getNode = 0x06000031
	for i := range rows {
		node, err := c.control(rows[i].Object, getNode, nil)
		if err != nil {
			return nil, err
		}
		rows[i].keys = append(rows[i].keys, registry.DecodeSZ(node))
	}
	return rows, nil
}

func toInterfaces(next follow) follow {
	return func(c *call, r row) ([]row, error) {
		rows, err := next(c, r)
		if err != nil {
			return nil, err
		}
		return c.addNodeKey(rows)
	}
}
