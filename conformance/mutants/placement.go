package mutants

import (
	"encoding/binary"
	"strings"

	"clusd/opnums/proplist"
	"clusd/opnums/wire"
)

// placementMutants returns servers that accept an argument about a group or node and ignore it.
func placementMutants() []Mutant {
	const ignoreLock, keepPersistent, synchronous, queue = 1, 2, 2, 4
	const ignoreAffinity = 8
	return []Mutant{
		onRequest("ignores locked mode", func(in *wire.OfflineGroupExIn) { in.OfflineFlags |= ignoreLock }).
			seen("^OfflineGroupEx: locked mode"),
		onRequest("is never synchronous", func(in *wire.OnlineGroupExIn) { in.OnlineFlags &^= synchronous }).
			seen("^OnlineGroupEx: flag: synchronous"),
		onRequest("always sets the persistent state", func(in *wire.OnlineResourceExIn) { in.OnlineFlags &^= keepPersistent }).
			seen("^OnlineResourceEx: flag: keep"),
		onRequest("does not queue", func(in *wire.MoveGroupToNodeExIn) { in.MoveFlags &^= queue }).seen("^MoveGroupToNodeEx: flag: queue"),
		codes[wire.MoveGroupToNodeIn](997, 0).seen("^MoveGroupToNode: a failure at the target"),
		codes[wire.MoveGroupToNodeExIn](997, 50).seen("^MoveGroupToNodeEx: guest: turn off"),
		ignores[wire.CancelClusterGroupOperationIn]().seen("^CancelClusterGroupOperation: the queued move"),
		onRequest("loses the input", func(in *wire.OfflineGroupExIn) { in.InBuffer, in.InBufferSize = nil, 0 }).
			seen("^OfflineGroupEx: guest: saving"),
		onRequest("loses the input", func(in *wire.OfflineResourceExIn) { in.InBuffer, in.InBufferSize = nil, 0 }).
			seen("^OfflineResourceEx: guest: saving"),
		onRequest("turns a guest off", func(in *wire.MoveGroupExIn) { in.InBuffer, in.InBufferSize = guestInput(0) }).
			seen("^MoveGroupEx: guest: saving"),
		onRequest("saves a guest", func(in *wire.MoveGroupToNodeExIn) { in.InBuffer, in.InBufferSize = guestInput(1) }).
			seen("^MoveGroupToNodeEx: guest: (live|an impossible)"),
		codes[wire.CancelClusterGroupOperationIn](997, 5023).seen("^CancelClusterGroupOperation: guest"),
		ignores[wire.ResumeNodeExIn]().seen("^ResumeNodeEx: groups start"),
		onRequest("ignores the domains", func(in *wire.AddGroupToGroupSetExIn) { in.UseDomains = 0 }).
			seen("^AddGroupToGroupSetEx: with domains"),
		onRequest("places without the domains", func(in *wire.OnlineGroupExIn) { in.OnlineFlags |= ignoreAffinity }).
			seen("^AddGroupToGroupSetEx: with domains"),
		onRequest("takes or for and", func(in *wire.SetGroupDependencyExpressionIn) {
			in.DependencyExpression = strings.ReplaceAll(in.DependencyExpression, " or ", " and ")
		}).seen("^SetGroupDependencyExpression: bad expressions"),
		onResponse("names instead of IDs", func(_ *wire.CreateNodeEnumExIn, out *wire.CreateNodeEnumExOut) { out.IDEnum = out.NameEnum }).
			seen("^CreateNodeEnumEx: its own"),
		onResponse("online though partly online", func(_ *wire.GetGroupStateIn, out *wire.GetGroupStateOut) {
			const online, partlyOnline = 0, 3
			if out.State == partlyOnline {
				out.State = online
			}
		}).seen("^GetGroupState: follows"),
	}
}

// guestInput returns an input that tells how to stop a virtual machine, and its size.
func guestInput(action uint32) ([]byte, uint32) {
	input := proplist.Append(nil, []proplist.Property{
		proplist.One("Virtual Machine", proplist.SyntaxDWord, binary.LittleEndian.AppendUint32(nil, action)),
	})
	return input, uint32(len(input))
}
