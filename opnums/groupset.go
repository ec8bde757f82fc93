package opnums

import (
	"errors"

	"clusd/clusdb/schema"
	"clusd/opnums/admin"
	"clusd/opnums/win32"
	"clusd/opnums/wire"
)

// groupsetOps returns the methods for group sets. A handle of a set always has All.
func groupsetOps() []op {
	return []op{
		do(163, "CreateGroupSet", change, createGroupSet),
		do(164, "OpenGroupSet", openAll, openGroupSet),
		do(165, "CloseGroupSet", release, closeHandle[wire.CloseGroupSetIn, wire.CloseGroupSetOut]),
		do(166, "DeleteGroupSet", change, deleteGroupSet),
		do(167, "AddGroupToGroupSet", enroll, addGroupToGroupSet),
		do(168, "RemoveGroupFromGroupSet", change, removeGroupFromGroupSet),
		do(169, "MoveGroupToGroupSet", change, moveGroupToGroupSet),
		do(171, "AddGroupSetDependency", change, addGroupSetDependency),
		do(172, "AddGroupToGroupSetDependency", change, addGroupToGroupSetDependency),
		do(173, "NodeGroupSetControl", byCode, nodeGroupSetControl),
		do(174, "GroupSetControl", byCode, groupSetControl),
		do(177, "SetGroupSetDependencyExpression", change, setGroupSetDependencyExpression),
		do(178, "RemoveGroupSetDependency", change, removeGroupSetDependency),
		do(179, "RemoveClusterGroupToGroupSetDependency", change, removeClusterGroupToGroupSetDependency),
		do(180, "CreateGroupSetEnum", scan, createGroupSetEnum),
		do(183, "AddGroupToGroupSetEx", enroll, addGroupToGroupSetEx),
	}
}

// createGroupSet implements ApiCreateGroupSet ([MS-CMRP] 3.1.4.2.146).
func createGroupSet(c *call, in *wire.CreateGroupSetIn, _ *wire.CreateGroupSetOut) error {
	return c.openObject(c.session.CreateGroupSet(in.GroupSetName))
}

// openGroupSet implements ApiOpenGroupSet ([MS-CMRP] 3.1.4.2.147).
func openGroupSet(c *call, in *wire.OpenGroupSetIn, _ *wire.OpenGroupSetOut) error {
	return c.openByName(schema.ClassGroupSet, in.GroupSetName)
}

// deleteGroupSet implements ApiDeleteGroupSet ([MS-CMRP] 3.1.4.2.149).
func deleteGroupSet(c *call, _ *wire.DeleteGroupSetIn, _ *wire.DeleteGroupSetOut) error {
	return c.session.DeleteGroupSet(c.object(0))
}

// addGroupToGroupSet implements ApiAddGroupToGroupSet ([MS-CMRP] 3.1.4.2.150).
func addGroupToGroupSet(c *call, _ *wire.AddGroupToGroupSetIn, _ *wire.AddGroupToGroupSetOut) error {
	return c.session.AddToGroupSet(c.object(0), c.object(1), nil)
}

// addGroupToGroupSetEx implements ApiAddGroupToGroupSetEx ([MS-CMRP] 3.1.4.2.165).
func addGroupToGroupSetEx(c *call, in *wire.AddGroupToGroupSetExIn, _ *wire.AddGroupToGroupSetExOut) error {
	var domains *admin.Domains
	if in.UseDomains != 0 {
		domains = &admin.Domains{Fault: in.FaultDomain, Update: in.UpdateDomain}
	}
	return c.session.AddToGroupSet(c.object(0), c.object(1), domains)
}

// moveGroupToGroupSet implements ApiMoveGroupToGroupSet ([MS-CMRP] 3.1.4.2.152).
func moveGroupToGroupSet(c *call, _ *wire.MoveGroupToGroupSetIn, _ *wire.MoveGroupToGroupSetOut) error {
	return c.session.MoveToGroupSet(c.object(0), c.object(1))
}

// removeGroupFromGroupSet implements ApiRemoveGroupFromGroupSet ([MS-CMRP] 3.1.4.2.151).
func removeGroupFromGroupSet(c *call, _ *wire.RemoveGroupFromGroupSetIn, _ *wire.RemoveGroupFromGroupSetOut) error {
	return c.session.RemoveFromGroupSet(c.object(0))
}

// createGroupSetEnum implements ApiCreateGroupSetEnum ([MS-CMRP] 3.1.4.2.162). The specification
// does not define the type of the entries.
func createGroupSetEnum(c *call, _ *wire.CreateGroupSetEnumIn, out *wire.CreateGroupSetEnumOut) error {
	e, err := c.session.GroupSets()
	out.Enum = nameList(e)
	return err
}

// addGroupSetDependency implements ApiAddGroupSetDependency ([MS-CMRP] 3.1.4.2.153).
func addGroupSetDependency(c *call, _ *wire.AddGroupSetDependencyIn, _ *wire.AddGroupSetDependencyOut) error {
	return c.session.AddGroupSetDependency(c.object(0), c.object(1))
}

// addGroupToGroupSetDependency implements ApiAddGroupToGroupSetDependency ([MS-CMRP] 3.1.4.2.154).
func addGroupToGroupSetDependency(c *call, _ *wire.AddGroupToGroupSetDependencyIn, _ *wire.AddGroupToGroupSetDependencyOut) error {
	return c.session.AddGroupDependencyOnSet(c.object(0), c.object(1))
}

// setGroupDependencyExpression implements ApiSetGroupDependencyExpression ([MS-CMRP] 3.1.4.2.157).
func setGroupDependencyExpression(c *call, in *wire.SetGroupDependencyExpressionIn, _ *wire.SetGroupDependencyExpressionOut) error {
	return c.session.SetProviders(c.object(0), in.DependencyExpression)
}

// setGroupSetDependencyExpression implements ApiSetGroupSetDependencyExpression
// ([MS-CMRP] 3.1.4.2.159).
func setGroupSetDependencyExpression(c *call, in *wire.SetGroupSetDependencyExpressionIn, _ *wire.SetGroupSetDependencyExpressionOut) error {
	err := c.session.SetProviders(c.object(0), in.DependencyExpression)
	if errors.Is(err, win32.ErrGroupsetNotAvailable) { // this method uses one code for unknown and deleted sets
		return win32.ErrGroupsetNotFound
	}
	return err
}

// removeClusterGroupDependency implements ApiRemoveClusterGroupDependency ([MS-CMRP] 3.1.4.2.158).
func removeClusterGroupDependency(c *call, _ *wire.RemoveClusterGroupDependencyIn, _ *wire.RemoveClusterGroupDependencyOut) error {
	return c.session.RemoveProvider(c.object(0), c.object(1))
}

// removeGroupSetDependency implements ApiRemoveGroupSetDependency ([MS-CMRP] 3.1.4.2.160).
func removeGroupSetDependency(c *call, _ *wire.RemoveGroupSetDependencyIn, _ *wire.RemoveGroupSetDependencyOut) error {
	return c.session.RemoveProvider(c.object(0), c.object(1))
}

// removeClusterGroupToGroupSetDependency implements ApiRemoveClusterGroupToGroupSetDependency
// ([MS-CMRP] 3.1.4.2.161).
func removeClusterGroupToGroupSetDependency(
	c *call, _ *wire.RemoveClusterGroupToGroupSetDependencyIn, _ *wire.RemoveClusterGroupToGroupSetDependencyOut,
) error {
	return c.session.RemoveGroupDependencyOnSet(c.object(0), c.object(1))
}
