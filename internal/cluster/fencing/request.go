package fencing

import (
	"errors"
	"slices"

	"clusd/clusdb/registry"
	"clusd/internal/api/fence"
)

// Request asks the other nodes to fence a node, even if it is Up. It returns why that is not
// possible, or "".
func Request(tx *registry.Tx, node uint32) (refusal string, err error) {
	name, devices, errDevices := devicesOf(tx, node)
	nodes, err := tx.NodeStates()
	switch err = errors.Join(err, errDevices); {
	case err != nil:
		return "", err
	case len(devices) == 0:
		return noDevice(name), nil
	case !slices.ContainsFunc(nodes, func(n registry.NodeState) bool { return n.Up && n.Node != node }):
		return "no other node is up to run the fence agent", nil
	}
	return "", edit(tx, node, func(r *Record, target registry.NodeState, all nodeStates) error {
		r.request(target, all)
		return nil
	})
}

func noDevice(node string) string {
	return "no fencing device has " + node + " in its Plugs and was brought online"
}

// ReadStatus returns the state of the latest fencing of a node.
func ReadStatus(tx *registry.Tx, node uint32) (fence.Status, error) {
	r, errRecord := Read(tx, node)
	nodes, err := tx.NodeStates()
	if err = errors.Join(err, errRecord); err != nil {
		return fence.Status{}, err
	}
	target, _ := nodeStates(nodes).of(node)
	running := r.Requested && r.Incarnation == target.Incarnation || r.running(nodes)
	return fence.Status{Running: running, Device: r.Device, Failure: r.Failure}, nil
}

// Explain returns a clause about the fencing of a node that is Down, or "" if none was tried.
func Explain(tx *registry.Tx, node uint32) (string, error) {
	r, errRecord := Read(tx, node)
	nodes, err := tx.NodeStates()
	if err = errors.Join(err, errRecord); err != nil {
		return "", err
	}
	switch target, _ := nodeStates(nodes).of(node); {
	case r.Incarnation != target.Incarnation || r.Device != "":
		return "", nil
	case r.Failure != "":
		return "power fencing has failed: " + r.Failure, nil
	case len(r.Open) > 0:
		return "power fencing is in progress", nil
	}
	return "", nil
}
