package mscluster

import (
	"fmt"

	"clusd/clusdb/schema"
	"clusd/internal/api/health"
	"clusd/internal/api/progress"
	"clusd/internal/winproto/cim"
	"clusd/opnums/admin"
	"clusd/opnums/win32"
)

const groupClass = "MSCluster_ResourceGroup"

func groupTables() []*table {
	preferredOwners := enumerated(schema.ClassNode, (*admin.Session).EnumOfGroup, admin.EnumPreferredOwners)
	groups := objectTable(groupClass, schema.ClassGroup)
	groups.columns = objectColumns(
		columns("State OwnerNode", func(c *call, r row) (values, error) {
			status, err := c.GroupState(r.Object)
			return values{status.State, status.Node}, err
		}),
		columns("IsCore", func(c *call, r row) (values, error) {
			flags, err := c.number(r.Object, getFlags)
			return values{flags&schema.FlagCore != 0}, err
		}),
	)
	online := transition(func(m *invocation, a admin.Action) error { return m.OnlineGroup(m.self.Object, a) }, reaches(health.GoalOnline))
	offline := guestTransition(func(m *invocation, a admin.Action) error { return m.OfflineGroup(m.self.Object, a) }, reaches(health.GoalOffline))
	move := guestTransition(moveGroup, groupMoved)
	groups.methods = map[string]method{
		"BringOnline": online, "TakeOffline": offline, "TakeOfflineParams": offline,
		"MoveToNewNode": move, "MoveToNewNodeEx": move, "MoveToNewNodeParams": move,
		"CancelOperation":     changes(cancelOperation),
		"Rename":              changes(rename),
		"CreateGroup":         changes(createGroup),
		"DeleteGroup":         changes(func(m *invocation) error { return m.DeleteGroup(m.self.Object, false) }),
		"DestroyGroup":        changes(func(m *invocation) error { return m.DeleteGroup(m.self.Object, true) }),
		"SetPreferredOwners":  changes(setPreferredOwners),
		"GetPreferredOwners":  listsNames(preferredOwners),
		"GetGroupType":        reads(getGroupType),
		"ExecuteGroupControl": executeControl(),
	}
	return []*table{
		groups,
		ofCluster("MSCluster_ClusterToResourceGroup", groupClass),
		link("MSCluster_NodeToActiveGroup", hostedGroups, byProperty(schema.ClassNode, "OwnerNode")),
		link("MSCluster_ResourceGroupToPreferredNode", preferredOwners, nil),
		link("MSCluster_ResourceGroupToResource", groupMembers, byProperty(schema.ClassGroup, "OwnerGroup")),
	}
}

func hostedGroups(c *call, node row) ([]row, error) {
	return enumerated(schema.ClassGroup, (*admin.Session).EnumOfNode, admin.EnumNodeGroups)(c, node)
}

func groupMembers(c *call, group row) ([]row, error) {
	return enumerated(schema.ClassResource, (*admin.Session).EnumOfGroup, admin.EnumContains)(c, group)
}

// moveGroup moves a group to the node NodeName, or to the best node. It records the current owner
// for groupMoved.
func moveGroup(m *invocation, a admin.Action) error {
	before, err := m.GroupState(m.self.Object)
	if err != nil {
		return err
	}
	m.self.data = before.Node
	if arg[string](m, "NodeName") == "" {
		return m.MoveGroup(m.self.Object, a)
	}
	node, err := m.object(schema.ClassNode, "NodeName")
	if err != nil {
		return err
	}
	return m.MoveGroupTo(m.self.Object, node, a)
}

func groupMoved(m *invocation) error {
	status, err := m.GroupState(m.self.Object)
	from, _ := m.self.data.(string)
	move := progress.Move{From: from}
	if wanted := arg[string](m, "NodeName"); wanted != "" && err == nil {
		var node admin.Named
		node, err = m.Find(schema.ClassNode, wanted)
		move.To = node.Name
	}
	result := progress.Instant(health.GoalSettled, health.GroupStates[status.State])
	if result == health.Reached && !move.Arrived(status.Node) {
		result = health.Failed
	}
	return outcome(result, err,
		fmt.Errorf("the move of group %q failed, and it is on %s: %w", m.self.Name, status.Node, win32.ErrResourceFailed))
}

func createGroup(m *invocation) error {
	if arg[string](m, "Id") != "" {
		return m.unsupported("with a given Id")
	}
	groupType, given := m.in.Get("GroupType").(uint32)
	if !given || groupType == 0 {
		groupType = schema.GroupTypeUnknown
	}
	group, err := m.CreateGroup(arg[string](m, "GroupName"), groupType)
	if err != nil {
		return err
	}
	return m.out.Set("Id", group.ID)
}

func setPreferredOwners(m *invocation) error {
	var ids []string
	for _, name := range arg[[]string](m, "NodeNames") {
		node, err := m.find(schema.ClassNode, name)
		if err != nil {
			return err
		}
		ids = append(ids, node.ID)
	}
	return m.SetPreferredOwners(m.self.Object, ids)
}

func getGroupType(m *invocation) error {
	group := m.record(m.self)
	groupType := group.Get("GroupType")
	if group.err != nil {
		return group.err
	}
	return m.out.Set(cim.ReturnValue, groupType)
}
