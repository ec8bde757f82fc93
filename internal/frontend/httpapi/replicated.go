package httpapi

import (
	"clusd/clusdb/schema"
	"clusd/internal/api/drbd"
	"clusd/opnums/admin"
)

func replicatedDiskRoutes() []route {
	return []route{
		creates("POST /replicated-disks", "replicateDisk", replicateDisk).rehearsable(),
		cloneItem.changes("POST /replicated-disks/{id}/replace", "replaceDiskCopy", replaceDiskCopy).withBody(),
		cloneItem.changes("POST /replicated-disks/{id}/grow", "growDisk", growDisk).withBody(),
		cloneItem.changes("POST /replicated-disks/{id}/compare", "compareDisk", compareDisk),
		cloneItem.changes("POST /replicated-disks/{id}/repair", "repairDisk", repairDisk).withBody().waiting(),
	}
}

func replicateDisk(c *call) (any, error) {
	var in drbd.CreateRequest
	if err := c.decode(&in); err != nil {
		return nil, err
	}
	c.mention(in.Name)
	return c.ReplicateDisk(in)
}

func replaceDiskCopy(c *call) (any, error) {
	var in struct{ Node, With, Address string }
	if err := c.decode(&in); err != nil {
		return nil, err
	}
	return done, c.ReplaceDiskCopy(drbd.ReplaceRequest{Name: c.pathName(), Node: in.Node, With: in.With, Address: in.Address})
}

func growDisk(c *call) (any, error) {
	var in struct{ Size uint64 }
	if err := c.decode(&in); err != nil {
		return nil, err
	}
	return c.GrowDisk(drbd.GrowRequest{Name: c.pathName(), Size: in.Size})
}

// orderedComparison is the schema OrderedComparison.
type orderedComparison struct {
	Number uint64 `json:"number"`
}

func compareDisk(c *call) (any, error) {
	number, err := c.CompareDisk(c.pathName())
	return orderedComparison{number}, err
}

func repairDisk(c *call) (any, error) {
	var in struct{ Node string }
	if err := c.decode(&in); err != nil {
		return nil, err
	}
	if in.Node == "" {
		return nil, invalid("the body needs the field node, for the copy to keep")
	}
	disk, err := c.FindClone(c.pathName())
	if err != nil {
		return nil, err
	}
	role, err := disk.RoleToMoveForRepair(in.Node)
	if err == nil && role != nil {
		err = c.moveForRepair(disk.Name, in.Node)
	}
	if err != nil {
		return nil, err
	}
	return done, c.RepairDisk(drbd.RepairRequest{Name: disk.Name, Node: in.Node})
}

// moveForRepair makes a node the primary of a disk, and waits for that.
func (c *call) moveForRepair(disk, name string) error {
	node, err := c.find(schema.ClassNode, name)
	if err != nil {
		return err
	}
	if err = c.alwaysWait(); err != nil {
		return err
	}
	observer, err := c.SwitchOver(disk, &node)
	if err != nil {
		return err
	}
	c.OnlyIf(nil) // the move changes the ETag
	_, err = c.awaitSteps("the group goes on moving, but the disk is not repaired: repeat the request", func() (admin.Progress, error) {
		return c.ObserveClone(observer)
	})
	return err
}
