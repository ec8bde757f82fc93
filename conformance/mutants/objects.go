package mutants

import (
	"slices"
	"strings"

	"clusd/opnums/wire"
)

// Access rights for opening handles ([MS-CMRP] 3.1.4.2.116).
const (
	accessRead  = 1
	accessMax   = 0x02000000
	genericAll  = 0x10000000
	genericRead = 0x80000000
)

func clusterMutants() []Mutant {
	return []Mutant{
		codes[wire.SetClusterNameIn](5024, 0),
		codes[wire.GetClusterVersionIn](120, 0),
		codes[wire.CreateEnumIn](87, 0),
		codes[wire.OpenClusterExIn](87, 0),
		codes[wire.SetQuorumResourceIn](5021, 5004),
		codes[wire.OpenNodeIn](5042, 5045),
		codes[wire.GetNetInterfaceIn](5042, 2),
		onResponse("says all for reading", func(_ *wire.OpenClusterExIn, out *wire.OpenClusterExOut) { out.GrantedAccess = genericAll }),
		onResponse("null handle", func(_ *wire.OpenNetworkIn, out *wire.OpenNetworkOut) { out.Network = wire.HNetwork{} }),
		onResponse("size of an older struct", func(_ *wire.GetClusterVersion2In, out *wire.GetClusterVersion2Out) {
			if out.OperationalVersion != nil {
				out.OperationalVersion.Size = 16
			}
		}),
		onResponse("the last name is missing", func(_ *wire.CreateEnumExIn, out *wire.CreateEnumExOut) { shorten(out.NameEnum) }),
		onResponse("names in another order than ids", func(_ *wire.CreateEnumExIn, out *wire.CreateEnumExOut) {
			if out.NameEnum != nil {
				slices.Reverse(out.NameEnum.Entries)
			}
		}),
		onResponse("the first is missing", func(_ *wire.CreateNodeEnumIn, out *wire.CreateNodeEnumOut) { shorten(out.Enum) }),
		ignores[wire.PauseNodeIn](),
		onResponse("up though paused", func(_ *wire.GetNodeStateIn, out *wire.GetNodeStateOut) { out.State = 0 }).seen("^PauseNode: "),
	}
}

// shorten removes the last entry of a list.
func shorten(list *wire.EnumList) {
	if list != nil && list.Count > 0 {
		list.Count--
		list.Entries = list.Entries[:list.Count]
	}
}

func groupMutants() []Mutant {
	return []Mutant{
		codes[wire.CreateGroupIn](5010, 183),
		codes[wire.DeleteGroupIn](145, 0),
		codes[wire.SetGroupNameIn](183, 5010),
		codes[wire.GetGroupStateIn](5012, 5013),
		codes[wire.MoveGroupIn](5005, 0),
		codes[wire.MoveGroupExIn](87, 0),
		codes[wire.CancelClusterGroupOperationIn](5023, 0),
		codes[wire.OnlineGroupIn](5023, 997),
		codes[wire.SetGroupNodeListIn](87, 0),
		ignores[wire.DeleteGroupIn](),
		ignores[wire.SetGroupNameIn](),
		ignores[wire.SetGroupDependencyExpressionIn](),
		ignores[wire.RemoveClusterGroupDependencyIn](),
		ignores[wire.SetGroupNodeListIn](),
		onResponse("no list", func(_ *wire.CreateGroupEnumIn, out *wire.CreateGroupEnumOut) { out.List = nil }),
		onRequest("minds the case", func(in *wire.OpenGroupIn) {
			if in.GroupName == strings.ToUpper(in.GroupName) {
				in.GroupName += "?"
			}
		}),
		onRequest("forgets the type", func(in *wire.CreateGroupExIn) { in.GroupInfo = nil }),
		onRequest("handles for reading may change", func(in *wire.OpenGroupExIn) { in.DesiredAccess = accessMax }).seen("^(OpenGroupEx|DeleteGroup): "),
		onResponse("online though offline", func(_ *wire.GetGroupStateIn, out *wire.GetGroupStateOut) { out.State = 0 }),
		onResponse("no owner", func(_ *wire.GetGroupStateIn, out *wire.GetGroupStateOut) { out.NodeName = "" }).seen("^CreateGroup: "),
		onResponse("a letter short", func(_ *wire.GetGroupIDIn, out *wire.GetGroupIDOut) { out.ID = out.ID[:max(0, len(out.ID)-1)] }),
		onResponse("the handle stays", func(in *wire.CloseGroupIn, out *wire.CloseGroupOut) { out.Group = in.Group }),
		onResponse("the last is missing", func(_ *wire.CreateGroupResourceEnumIn, out *wire.CreateGroupResourceEnumOut) { shorten(out.Enum) }),
		codes[wire.AddGroupToGroupSetIn](183, 5010),
		codes[wire.DeleteGroupSetIn](145, 0),
		ignores[wire.MoveGroupToGroupSetIn](),
		ignores[wire.RemoveGroupFromGroupSetIn](),
		ignores[wire.AddGroupSetDependencyIn](),
		ignores[wire.SetGroupSetDependencyExpressionIn](),
		ignores[wire.RemoveGroupSetDependencyIn](),
		ignores[wire.AddGroupToGroupSetDependencyIn](),
		ignores[wire.RemoveClusterGroupToGroupSetDependencyIn](),
	}
}

func resourceMutants() []Mutant {
	return []Mutant{
		codes[wire.CreateResourceIn](87, 0),
		codes[wire.DeleteResourceIn](5001, 0),
		codes[wire.DeleteResourceIn](5019, 5023),
		codes[wire.AddResourceDependencyIn](1059, 87),
		codes[wire.AddResourceNodeIn](5010, 0),
		codes[wire.FailResourceIn](5023, 5084), // the status of version 2
		codes[wire.OnlineResourceIn](5023, 997),
		codes[wire.OfflineResourceExIn](5023, 997),
		codes[wire.CanResourceBeDependentIn](5929, 0),
		codes[wire.DeleteResourceTypeIn](145, 0),
		codes[wire.CreateResTypeEnumIn](5078, 2),
		ignores[wire.RemoveResourceDependencyIn](),
		ignores[wire.ChangeResourceGroupIn](),
		ignores[wire.RestartResourceIn](),
		ignores[wire.CreateResourceTypeIn](),
		onRequest("the wrong way round", func(in *wire.AddResourceDependencyIn) { in.Resource, in.DependsOn = in.DependsOn, in.Resource }),
		onRequest("dependents for providers", func(in *wire.CreateResEnumIn) {
			if in.Type == 1 {
				in.Type = 2
			}
		}).seen("^AddResourceDependency: "),
		onResponse("online though offline", func(_ *wire.GetResourceStateIn, out *wire.GetResourceStateOut) { out.State = 2 }),
		onResponse("no group", func(_ *wire.GetResourceStateIn, out *wire.GetResourceStateOut) { out.GroupName = "" }).seen("^CreateResource: "),
		onResponse("another type", func(_ *wire.GetResourceTypeIn, out *wire.GetResourceTypeOut) { out.ResourceType = "Generic Script" }),
	}
}
