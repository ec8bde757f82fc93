package admin

import (
	"slices"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/internal/api/topology"
	"clusd/internal/cluster/topologystore"
	"clusd/opnums/win32"
)

// catalogGroups implements topologystore.Groups.
type catalogGroups struct{ *catalog }

func (c catalogGroups) Find(nameOrID string) (name, id string) {
	if e, ok := c.find(nameOrID); ok {
		return e.name, e.id
	}
	return "", ""
}

// Topology returns the affinity rules and fault domains.
func (s *Session) Topology() (c *topology.Config, err error) {
	err = s.read(func(tx *registry.Tx) (failed error) {
		c, failed = s.topology(tx)
		return failed
	})
	return c, err
}

// StoredTopology is Topology within a transaction, without Rule.Violated. It does not check access.
func (s *Session) StoredTopology(tx *registry.Tx) (*topology.Config, error) {
	groups, err := s.catalog(tx, schema.ClassGroup)
	if err != nil {
		return nil, err
	}
	return topologystore.Read(tx, catalogGroups{groups})
}

func (s *Session) topology(tx *registry.Tx) (*topology.Config, error) {
	groups, err := s.catalog(tx, schema.ClassGroup)
	if err != nil {
		return nil, err
	}
	c, err := s.StoredTopology(tx)
	if err != nil {
		return nil, err
	}
	for i := range c.Rules {
		r := &c.Rules[i]
		for _, name := range r.Groups {
			g, _ := groups.find(name)
			live, liveErr := s.liveGroup(tx, g)
			if liveErr != nil {
				return nil, liveErr
			}
			r.Violated = r.Violated || r.Enabled && slices.Contains(live.Breaks, r.Name)
		}
	}
	return c, nil
}

// ChangeTopology changes affinity rules and fault domains in one update. If the change is invalid,
// the error is a *reason.Error.
func (s *Session) ChangeTopology(change topology.Change) error {
	s.ask("%s", describeTopology(&change))
	return s.change(func(tx *registry.Tx) error {
		if !s.db.AllKnow(registry.AffinityVersion) {
			return refusef(win32.ErrClusterUpgradeIncompatible, "affinity rules and fault domains need a newer version of clusd on every node")
		}
		groups, err := s.catalog(tx, schema.ClassGroup)
		if err != nil {
			return err
		}
		return topologystore.Apply(tx, catalogGroups{groups}, &change)
	})
}

// changeTopology implements control.ChangeTopology.
func changeTopology(x *controlOp, change topology.Change) ([]byte, error) {
	if len(x.in) > topology.MaxBytes {
		return nil, win32.ErrInvalidData
	}
	return nil, x.ChangeTopology(change)
}
