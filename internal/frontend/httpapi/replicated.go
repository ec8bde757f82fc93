package httpapi

import "clusd/internal/api/drbd"

func replicatedDiskRoutes() []route {
	return []route{
		creates("POST /replicated-disks", "replicateDisk", replicateDisk).rehearsable(),
		cloneItem.changes("POST /replicated-disks/{id}/replace", "replaceDiskCopy", replaceDiskCopy).withBody(),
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
