package opnums

import (
	"clusd/clusdb/schema"
	"clusd/opnums/wire"
)

func nodeOps() []op {
	return []op{
		do(48, "GetNodeId", read, getNodeID),
		do(66, "OpenNode", openAll, openNode),
		do(67, "CloseNode", release, closeHandle[wire.CloseNodeIn, wire.CloseNodeOut]),
		do(68, "GetNodeState", read, getNodeState),
		do(69, "PauseNode", change, pauseNode),
		do(70, "ResumeNode", change, resumeNode),
		do(71, "EvictNode", change, evictNode),
		do(78, "NodeNodeControl", byCode, nodeNodeControl),
		do(79, "NodeControl", byCode, nodeControl),
		do(101, "CreateNodeEnum", scan, createNodeEnum),
		do(118, "OpenNodeEx", open, openNodeEx),
		do(124, "CreateNodeEnumEx", scan, createNodeEnumEx),
		do(126, "PauseNodeEx", change, pauseNodeEx),
		do(127, "PauseNodeWithDrainTarget", change, pauseNodeWithDrainTarget),
		do(128, "ResumeNodeEx", change, resumeNodeEx),
	}
}

// openNode implements ApiOpenNode ([MS-CMRP] 3.1.4.2.67).
func openNode(c *call, in *wire.OpenNodeIn, _ *wire.OpenNodeOut) error {
	return c.openByName(schema.ClassNode, in.NodeName)
}

// openNodeEx implements ApiOpenNodeEx ([MS-CMRP] 3.1.4.2.117).
func openNodeEx(c *call, in *wire.OpenNodeExIn, out *wire.OpenNodeExOut) error {
	return c.openEx(schema.ClassNode, in.NodeName, in.DesiredAccess, &out.GrantedAccess)
}

// getNodeID implements ApiGetNodeId ([MS-CMRP] 3.1.4.2.49).
func getNodeID(c *call, _ *wire.GetNodeIDIn, out *wire.GetNodeIDOut) (err error) {
	out.ID, err = c.session.NodeID(c.object(0))
	return err
}

// getNodeState implements ApiGetNodeState ([MS-CMRP] 3.1.4.2.69).
func getNodeState(c *call, _ *wire.GetNodeStateIn, out *wire.GetNodeStateOut) (err error) {
	out.State, err = c.session.NodeState(c.object(0))
	return err
}

// pauseNode implements ApiPauseNode ([MS-CMRP] 3.1.4.2.70).
func pauseNode(c *call, _ *wire.PauseNodeIn, _ *wire.PauseNodeOut) error {
	return c.session.PauseNode(c.object(0))
}

// pauseNodeEx implements ApiPauseNodeEx ([MS-CMRP] 3.1.4.2.125). The flags apply only to draining.
func pauseNodeEx(c *call, in *wire.PauseNodeExIn, _ *wire.PauseNodeExOut) error {
	if in.Drain == 0 {
		return c.session.PauseNode(c.object(0))
	}
	return c.session.DrainNode(c.object(0), in.PauseFlags)
}

// pauseNodeWithDrainTarget implements ApiPauseNodeWithDrainTarget ([MS-CMRP] 3.1.4.2.126).
func pauseNodeWithDrainTarget(c *call, in *wire.PauseNodeWithDrainTargetIn, _ *wire.PauseNodeWithDrainTargetOut) error {
	return c.session.DrainNodeTo(c.object(0), c.object(1), in.PauseFlags)
}

// resumeNode implements ApiResumeNode ([MS-CMRP] 3.1.4.2.71).
func resumeNode(c *call, _ *wire.ResumeNodeIn, _ *wire.ResumeNodeOut) error {
	return c.session.ResumeNode(c.object(0))
}

// resumeNodeEx implements ApiResumeNodeEx ([MS-CMRP] 3.1.4.2.127). clusapi.h defines the flags that
// the specification reserves.
func resumeNodeEx(c *call, in *wire.ResumeNodeExIn, _ *wire.ResumeNodeExOut) error {
	return c.session.ResumeNodeWithFlags(c.object(0), in.FailbackType, in.FlagsReserved)
}

// evictNode implements ApiEvictNode ([MS-CMRP] 3.1.4.2.72).
func evictNode(c *call, _ *wire.EvictNodeIn, _ *wire.EvictNodeOut) error {
	return c.session.EvictNode(c.object(0))
}
