package opnums

import (
	"clusd/opnums/admin"
	"clusd/opnums/wire"
)

// restypeOps returns the methods for resource types.
func restypeOps() []op {
	return []op{
		do(15, "GetResourceType", read, getResourceType),
		do(26, "CreateResourceType", change, createResourceType),
		do(27, "DeleteResourceType", change, deleteResourceType),
		do(74, "NodeResourceTypeControl", byCode, nodeResourceTypeControl),
		do(75, "ResourceTypeControl", byCode, resourceTypeControl),
		do(103, "CreateResTypeEnum", scan, createResTypeEnum),
	}
}

// getResourceType implements ApiGetResourceType ([MS-CMRP] 3.1.4.2.16).
func getResourceType(c *call, _ *wire.GetResourceTypeIn, out *wire.GetResourceTypeOut) (err error) {
	out.ResourceType, err = c.session.TypeOf(c.object(0))
	return err
}

// createResourceType implements ApiCreateResourceType ([MS-CMRP] 3.1.4.2.27).
func createResourceType(c *call, in *wire.CreateResourceTypeIn, _ *wire.CreateResourceTypeOut) error {
	return c.session.CreateResourceType(admin.ResourceType{
		Name: in.TypeName, DisplayName: in.DisplayName, DLLName: in.DLLName, LooksAlive: in.LooksAlive, IsAlive: in.IsAlive,
	})
}

// deleteResourceType implements ApiDeleteResourceType ([MS-CMRP] 3.1.4.2.28).
func deleteResourceType(c *call, in *wire.DeleteResourceTypeIn, _ *wire.DeleteResourceTypeOut) error {
	return c.session.DeleteResourceType(in.TypeName)
}
