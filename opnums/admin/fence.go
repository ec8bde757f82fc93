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

// FenceNode asks the cluster to switch a node off and on. Fencing reports the outcome.
func (s *Session) FenceNode(node Object) error {
	s.ask("fence %s", s.Label(node))
	name := s.nameOf(node)
	return s.change(func(tx *registry.Tx) error {
		refusal, err := s.startFencing(tx, node)
		if err != nil || refusal == "" {
			return err
		}
		return refusef(win32.ErrInvalidState, "node %q cannot be fenced: %s", name, refusal)
	}, node)
}

// Fencing returns the state of the latest fencing of a node.
func (s *Session) Fencing(node Object) (status fence.Status, err error) {
	err = s.read(func(tx *registry.Tx) (failed error) {
		status, failed = s.fencingOf(tx, node)
		return failed
	}, node)
	return status, err
}

// startFencing stores the request to fence a node, or returns why it does not.
func (s *Session) startFencing(tx *registry.Tx, node Object) (refusal string, _ error) {
	n, err := s.node(tx, node)
	votes, errVotes := s.db.ObservedQuorum()
	switch err = errors.Join(err, errVotes); {
	case err != nil:
		return "", err
	case !s.db.AllKnow(registry.FencingVersion):
		return "some nodes run a version of clusd without power fencing: upgrade them first", nil
	case s.db.NodeUp(n.ID) && !votes.SurvivesDown(n.ID):
		return "the cluster would lose quorum", nil
	}
	if refusal, err = fencing.Request(tx, n.ID); err != nil || refusal != "" {
		return refusal, err
	}
	if s.InDryRun() {
		return "", s.dryRun.LoseNode(s.ctx, n.ID, true)
	}
	return "", tx.Asked(n.Key) // for the history
}

func (s *Session) fencingOf(tx *registry.Tx, node Object) (fence.Status, error) {
	n, err := s.node(tx, node)
	if err != nil {
		return fence.Status{}, err
	}
	return fencing.ReadStatus(tx, n.ID)
}

// requestFence implements control.Fence.
func requestFence(x *controlOp) ([]byte, error) {
	refusal, err := x.startFencing(x.tx, x.target)
	if err != nil {
		return nil, err
	}
	return json.Marshal(fence.Status{Refusal: refusal, Running: refusal == ""})
}

// readFence implements control.ReadFence.
func readFence(x *controlOp) ([]byte, error) { return encoded(x.fencingOf(x.tx, x.target)) }

// checkNoDeviceDefaults rejects private properties of a fence agent's type. Fencing would ignore
// them, and a password among them would not be stored as a secret.
func checkNoDeviceDefaults(typeName string, list []property.Assignment) error {
	if len(list) == 0 || !stonith.IsType(typeName) {
		return nil
	}
	return refusef(win32.ErrInvalidParameter, "the type of a fence agent has no private properties: set them on each device")
}
