package admin

import (
	"cmp"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/opnums/win32"
)

// Upgrade reports that the binary of a resource's type was replaced on a node.
type Upgrade struct {
	Resource, Type Object
	Name           string // the name of the resource
	TypeName       string // the name of the type as the resource stores it
	GroupID        string // the group of the resource
	Node           uint32
}

// reportUpgrade passes an Upgrade to Config.OnUpgrade.
func (x *controlOp) reportUpgrade(tx *registry.Tx) error {
	g, err := x.groupOf(tx, x.entry)
	if err != nil {
		return err
	}
	kind, err := x.lookup(tx, schema.ClassResourceType, x.kind)
	if err != nil || x.onUpgrade == nil {
		return err
	}
	return x.onUpgrade(tx, Upgrade{
		Resource: Object{Class: schema.ClassResource, Key: x.key, ID: x.id},
		Type:     Object{Class: schema.ClassResourceType, Key: kind.key, ID: kind.id},
		Name:     x.name, TypeName: x.kind, GroupID: g.id, Node: cmp.Or(x.host, x.db.NodeID()),
	})
}

// upgradeDLL implements CLUSCTL_RESOURCE_UPGRADE_DLL ([MS-CMRP] 3.1.4.3.1.27). It replaces the
// binary of a third-party type on this node or on the node that the caller chose, whether or not
// that node hosts the resource. Built-in types are upgraded with clusd itself.
func upgradeDLL() controlRow {
	row := handledByType(anyType)
	row.run = func(x *controlOp) ([]byte, error) {
		file, err := x.text()
		if err == nil && file == "" {
			err = win32.ErrInvalidParameter
		}
		if err != nil || x.via == nil {
			return nil, err
		}
		n, err := x.node(x.tx, *x.via)
		x.host = n.ID
		return nil, err
	}
	row.then = func(x *controlOp) ([]byte, error) {
		_, code, err := x.engine.Control(x.ctx, x.host, "", x.typeName(), x.code, x.in)
		if err == nil && code != 0 {
			err = win32.Status(code)
		}
		if err != nil {
			return nil, err
		}
		return nil, x.Update(x.reportUpgrade)
	}
	return row.at(0x014000ba, "RESOURCE_UPGRADE_DLL")
}
