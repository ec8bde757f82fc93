package admin

import (
	"encoding/json"
	"errors"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/internal/api/control"
	"clusd/internal/api/fence"
	"clusd/internal/cluster/fencing"
	"clusd/opnums/property"
	"clusd/opnums/win32"
	"clusd/resmon/types/stonith"
)

// fenceControls returns the codes for power fencing.
func fenceControls(class schema.Class) []controlRow {
	if class != schema.ClassNode {
		return nil
	}
	return []controlRow{
		{code: control.Fence, run: requestFence},
		{code: control.ReadFence, run: readFence},
	}
}

// requestFence implements control.Fence.
func requestFence(x *controlOp) ([]byte, error) {
	n, err := x.node(x.tx, x.target)
	votes, errVotes := x.db.Quorum()
	var refusal string
	switch err = errors.Join(err, errVotes); {
	case err != nil:
	case !x.db.AllKnow(registry.FencingVersion):
		refusal = "some nodes run a version of clusd without power fencing: upgrade them first"
	case x.db.NodeUp(n.ID) && !votes.SurvivesDown(n.ID):
		refusal = "the cluster would lose quorum"
	default:
		refusal, err = fencing.Request(x.tx, n.ID)
	}
	if err == nil && refusal == "" {
		err = x.tx.Asked(x.key) // for the history
	}
	if err != nil {
		return nil, err
	}
	return json.Marshal(fence.Status{Refusal: refusal, Running: refusal == ""})
}

// readFence implements control.ReadFence.
func readFence(x *controlOp) ([]byte, error) {
	n, err := x.node(x.tx, x.target)
	if err != nil {
		return nil, err
	}
	s, err := fencing.ReadStatus(x.tx, n.ID)
	if err != nil {
		return nil, err
	}
	return json.Marshal(s)
}

// checkNoDeviceDefaults rejects private properties of a fence agent's type. Fencing would ignore
// them, and a password among them would not be stored as a secret.
func checkNoDeviceDefaults(typeName string, list []property.Assignment) error {
	if len(list) == 0 || !stonith.IsType(typeName) {
		return nil
	}
	return refusef(win32.ErrInvalidParameter, "the type of a fence agent has no private properties: set them on each device")
}
