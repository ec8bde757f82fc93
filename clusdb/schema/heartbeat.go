package schema

import (
	"errors"
	"time"

	"clusd/clusdb/lease"
	"clusd/clusdb/pb"
	"clusd/clusdb/registry"
	"clusd/internal/api/timing"
)

// Values of the root key from which the lease constants are derived. They are common properties of
// the cluster.
const (
	ValSameSubnetDelay      = "SameSubnetDelay"
	ValSameSubnetThreshold  = "SameSubnetThreshold"
	ValCrossSubnetDelay     = "CrossSubnetDelay"
	ValCrossSubnetThreshold = "CrossSubnetThreshold"
)

// Heartbeat holds the properties that decide how fast a dead node is detected. The lease length is
// delay times threshold, with delays in milliseconds. If two nodes share no network, the
// cross-subnet pair applies, provided that it gives longer leases.
type Heartbeat struct {
	SameSubnetDelay, SameSubnetThreshold   uint32
	CrossSubnetDelay, CrossSubnetThreshold uint32
}

// DefaultHeartbeat returns the values that apply if the database has none: the profile "fast".
// All releases read a missing value in this way. New clusters and resets get timing.Default.
func DefaultHeartbeat() Heartbeat {
	return Heartbeat{uint32(registry.DefaultDelay / time.Millisecond), registry.DefaultThreshold, 1000, registry.DefaultThreshold}
}

// Check returns an error if the values break an inequality of lease/DESIGN.md, "Availability". The
// error names the inequality and wraps lease.ErrConstants.
func (h Heartbeat) Check() error {
	_, err := timing.Values(h).Constants(true)
	return err
}

// SeedHeartbeat writes the properties of a new cluster, and the lease constants that follow.
func SeedHeartbeat(tx *registry.Tx, h Heartbeat) error {
	if h == (Heartbeat{}) || h == DefaultHeartbeat() {
		return nil
	}
	c, err := timing.Values(h).Constants(false)
	if err == nil {
		err = h.Check()
	}
	if err != nil {
		return err
	}
	return errors.Join(
		tx.SetDWord(registry.Root, ValSameSubnetDelay, h.SameSubnetDelay),
		tx.SetDWord(registry.Root, ValSameSubnetThreshold, h.SameSubnetThreshold),
		tx.SetDWord(registry.Root, ValCrossSubnetDelay, h.CrossSubnetDelay),
		tx.SetDWord(registry.Root, ValCrossSubnetThreshold, h.CrossSubnetThreshold),
		tx.AddLeaseCommand(lease.Command{Kind: lease.CommandSetConstants, Constants: c}),
	)
}

// ReadHeartbeat reads the properties.
func ReadHeartbeat(tx *registry.Tx) (Heartbeat, error) {
	h := DefaultHeartbeat()
	for _, v := range []struct {
		name string
		to   *uint32
	}{
		{ValSameSubnetDelay, &h.SameSubnetDelay},
		{ValSameSubnetThreshold, &h.SameSubnetThreshold},
		{ValCrossSubnetDelay, &h.CrossSubnetDelay},
		{ValCrossSubnetThreshold, &h.CrossSubnetThreshold},
	} {
		var err error
		if *v.to, err = tx.DWord(registry.Root, v.name, *v.to); err != nil {
			return Heartbeat{}, err
		}
	}
	return h, nil
}

// CrossesSubnets reports whether two nodes are known to have no network in common.
func CrossesSubnets(tx *registry.Tx) (bool, error) {
	interfaces, err := NetworkInterfaces(tx)
	if err != nil {
		return false, err
	}
	nets := timing.Networks[uint32]{}
	for _, i := range interfaces {
		if i.Node == 0 || i.Network == "" {
			continue // a key that a client created or damaged
		}
		nets.Add(i.Node, i.Network)
	}
	return nets.Cross(), nil
}

// NewConstants returns the operation that sets the lease constants from the properties, or nil if
// they already match. Invalid properties cause an error and change nothing.
func NewConstants(tx *registry.Tx) (*pb.Op, error) {
	s, err := tx.LeaseState()
	if err != nil {
		return nil, err
	}
	h, err := ReadHeartbeat(tx)
	if err != nil {
		return nil, err
	}
	cross, err := CrossesSubnets(tx)
	if err != nil {
		return nil, err
	}
	budget, err := WitnessBudget(tx)
	if err != nil {
		return nil, err
	}
	c, err := timing.Values(h).WitnessConstants(cross, budget)
	if err != nil { // thresholds that were lowered below the budget apply without it
		c, err = timing.Values(h).Constants(cross)
	}
	if err != nil || c == s.Constants {
		return nil, err
	}
	return registry.LeaseOp(lease.Command{Kind: lease.CommandSetConstants, Constants: c}), nil
}
