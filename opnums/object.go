package opnums

import (
	"clusd/clusdb/schema"
	"clusd/clusdb/sd"
	"clusd/opnums/admin"
)

// object is the target of a handle to a cluster object. It outlives the cluster object itself.
type object admin.Object

// object returns the object of the i'th handle in the request.
func (c *call) object(i int) admin.Object {
	return admin.Object(*c.args[i].(interface{ self() *object }).self())
}

// openObject returns a handle for o to the client, unless err is set. It returns err.
func (c *call) openObject(o admin.Object, err error) error {
	if err == nil {
		c.open(object(o).handle())
	}
	return err
}

// openByName opens an object with full access.
func (c *call) openByName(class schema.Class, name string) error {
	return c.openObject(c.session.Open(class, name, admin.LevelAll))
}

// openEx opens an object with the desired access and stores the granted access in reported.
func (c *call) openEx(class schema.Class, name string, desired uint32, reported *uint32) error {
	granted, err := c.session.Grant(sd.Mask(desired))
	if err != nil {
		return err
	}
	*reported = reportedAccess(granted)
	return c.openObject(c.session.Open(class, name, granted))
}

// reportedAccess returns the mask by which a client is told its level: GENERIC_ALL or
// GENERIC_READ, and nothing in between ([MS-CMRP] 3.1.4.2.116).
func reportedAccess(granted admin.Level) uint32 {
	if granted == admin.LevelAll {
		return uint32(sd.GenericAll)
	}
	return uint32(sd.GenericRead)
}

// getID stores the ID of the object of the first handle in ID.
func (c *call) getID(id *string) (err error) {
	*id, err = c.session.ID(c.object(0))
	return err
}

func (o *object) granted() admin.Level { return o.Level }

func (o *object) self() *object { return o }

// Each class has its own handle type, so that the dispatcher can check handles.
type (
	node         struct{ object }
	group        struct{ object }
	resource     struct{ object }
	network      struct{ object }
	netInterface struct{ object }
	groupSet     struct{ object }
)

// handle wraps the object in the handle type of its class.
func (o object) handle() any {
	switch o.Class { //nolint:exhaustive // other classes have no handles
	case schema.ClassNode:
		return &node{o}
	case schema.ClassGroup:
		return &group{o}
	case schema.ClassResource:
		return &resource{o}
	case schema.ClassNetwork:
		return &network{o}
	case schema.ClassNetInterface:
		return &netInterface{o}
	case schema.ClassGroupSet:
		return &groupSet{o}
	}
	panic("opnums: handle of " + o.Class.Container())
}
