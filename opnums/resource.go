package opnums

import (
	"clusd/clusdb/schema"
	"clusd/opnums/admin"
	"clusd/opnums/win32"
	"clusd/opnums/wire"
)

// resourceOps returns the methods for resources and of shared volumes.
func resourceOps() []op {
	return []op{
		do(8, "OpenResource", openAll, openResource),
		do(9, "CreateResource", change, createResource),
		do(10, "DeleteResource", change, deleteResource),
		do(11, "CloseResource", release, closeHandle[wire.CloseResourceIn, wire.CloseResourceOut]),
		do(12, "GetResourceState", read, getResourceState),
		do(13, "SetResourceName", change, setResourceName),
		do(14, "GetResourceId", read, getResourceID),
		do(16, "FailResource", change, failResource),
		do(17, "OnlineResource", change, onlineResource),
		do(18, "OfflineResource", change, offlineResource),
		do(19, "AddResourceDependency", change, addResourceDependency),
		do(20, "RemoveResourceDependency", change, removeResourceDependency),
		do(21, "CanResourceBeDependent", read, canResourceBeDependent),
		do(22, "CreateResEnum", scan, createResEnum),
		do(23, "AddResourceNode", change, addResourceNode),
		do(24, "RemoveResourceNode", change, removeResourceNode),
		do(25, "ChangeResourceGroup", change, changeResourceGroup),
		do(72, "NodeResourceControl", byCode, nodeResourceControl),
		do(73, "ResourceControl", byCode, resourceControl),
		do(109, "SetResourceDependencyExpression", change, setResourceDependencyExpression),
		do(110, "GetResourceDependencyExpression", read, getResourceDependencyExpression),
		do(112, "GetResourceNetworkName", read, getResourceNetworkName),
		do(120, "OpenResourceEx", open, openResourceEx),
		do(123, "ChangeCsvState", change, changeCSVState),
		do(135, "OnlineResourceEx", change, onlineResourceEx),
		do(136, "OfflineResourceEx", change, offlineResourceEx),
		do(144, "CreateResourceEnum", scan, createResourceEnum),
		do(146, "RestartResource", change, restartResource),
		do(182, "ChangeCsvStateEx", change, changeCSVStateEx),
		do(184, "ChangeResourceGroupEx", change, changeResourceGroupEx),
	}
}

// openResource implements ApiOpenResource ([MS-CMRP] 3.1.4.2.9).
func openResource(c *call, in *wire.OpenResourceIn, _ *wire.OpenResourceOut) error {
	return c.openByName(schema.ClassResource, in.ResourceName)
}

// openResourceEx implements ApiOpenResourceEx ([MS-CMRP] 3.1.4.2.119).
func openResourceEx(c *call, in *wire.OpenResourceExIn, out *wire.OpenResourceExOut) error {
	return c.openEx(schema.ClassResource, in.ResourceName, in.DesiredAccess, &out.GrantedAccess)
}

// createResource implements ApiCreateResource ([MS-CMRP] 3.1.4.2.10).
func createResource(c *call, in *wire.CreateResourceIn, _ *wire.CreateResourceOut) error {
	return c.openObject(c.session.CreateResource(c.object(0), in.ResourceName, in.ResourceType, in.Flags))
}

// deleteResource implements ApiDeleteResource ([MS-CMRP] 3.1.4.2.11).
func deleteResource(c *call, _ *wire.DeleteResourceIn, _ *wire.DeleteResourceOut) error {
	return c.session.DeleteResource(c.object(0))
}

// getResourceState implements ApiGetResourceState ([MS-CMRP] 3.1.4.2.13).
func getResourceState(c *call, _ *wire.GetResourceStateIn, out *wire.GetResourceStateOut) error {
	status, err := c.session.ResourceState(c.object(0))
	out.State, out.GroupName, out.NodeName = status.State, status.Group, status.Node
	return err
}

// setResourceName implements ApiSetResourceName ([MS-CMRP] 3.1.4.2.14).
func setResourceName(c *call, in *wire.SetResourceNameIn, _ *wire.SetResourceNameOut) error {
	return c.session.Rename(c.object(0), in.ResourceName)
}

// getResourceID implements ApiGetResourceId ([MS-CMRP] 3.1.4.2.15).
func getResourceID(c *call, _ *wire.GetResourceIDIn, out *wire.GetResourceIDOut) error {
	return c.getID(&out.ID)
}

// changeResourceGroup implements ApiChangeResourceGroup ([MS-CMRP] 3.1.4.2.26).
func changeResourceGroup(c *call, _ *wire.ChangeResourceGroupIn, _ *wire.ChangeResourceGroupOut) error {
	return c.session.MoveResource(c.object(0), c.object(1))
}

// forceMoveToCSV is CLUSAPI_CHANGE_RESOURCE_GROUP_FORCE_MOVE_TO_CSV.
const forceMoveToCSV = 1

// changeResourceGroupEx implements ApiChangeResourceGroupEx ([MS-CMRP] 3.1.4.2.166). clusd has no
// shared volumes.
func changeResourceGroupEx(c *call, in *wire.ChangeResourceGroupExIn, _ *wire.ChangeResourceGroupExOut) error {
	switch in.Flags {
	case 0:
		return c.session.MoveResource(c.object(0), c.object(1))
	case forceMoveToCSV:
		return win32.ErrClusterInvalidRequest
	}
	return win32.ErrInvalidParameter
}

// failResource implements ApiFailResource ([MS-CMRP] 3.1.4.2.17).
func failResource(c *call, _ *wire.FailResourceIn, _ *wire.FailResourceOut) error {
	return c.session.FailResource(c.object(0))
}

// onlineResource implements ApiOnlineResource ([MS-CMRP] 3.1.4.2.18).
func onlineResource(c *call, _ *wire.OnlineResourceIn, _ *wire.OnlineResourceOut) error {
	return c.session.OnlineResource(c.object(0), admin.Action{})
}

// onlineResourceEx implements ApiOnlineResourceEx ([MS-CMRP] 3.1.4.2.134).
func onlineResourceEx(c *call, in *wire.OnlineResourceExIn, _ *wire.OnlineResourceExOut) error {
	return c.session.OnlineResource(c.object(0), admin.Action{Flags: in.OnlineFlags, Input: in.InBuffer})
}

// offlineResource implements ApiOfflineResource ([MS-CMRP] 3.1.4.2.19).
func offlineResource(c *call, _ *wire.OfflineResourceIn, _ *wire.OfflineResourceOut) error {
	return c.session.OfflineResource(c.object(0), admin.Action{})
}

// offlineResourceEx implements ApiOfflineResourceEx ([MS-CMRP] 3.1.4.2.135).
func offlineResourceEx(c *call, in *wire.OfflineResourceExIn, _ *wire.OfflineResourceExOut) error {
	return c.session.OfflineResource(c.object(0), admin.Action{Flags: in.OfflineFlags, Input: in.InBuffer})
}

// restartResource implements ApiRestartResource ([MS-CMRP] 3.1.4.2.142). The flags are ignored.
func restartResource(c *call, _ *wire.RestartResourceIn, _ *wire.RestartResourceOut) error {
	return c.session.RestartResource(c.object(0))
}

// changeCSVState implements ApiChangeCsvState ([MS-CMRP] 3.1.4.2.122).
func changeCSVState(c *call, in *wire.ChangeCsvStateIn, _ *wire.ChangeCsvStateOut) error {
	return c.session.SetSharedVolume(c.object(0), in.State)
}

// changeCSVStateEx implements ApiChangeCsvStateEx ([MS-CMRP] 3.1.4.2.164).
func changeCSVStateEx(c *call, in *wire.ChangeCsvStateExIn, _ *wire.ChangeCsvStateExOut) error {
	return c.session.SetSharedVolume(c.object(0), in.State)
}
