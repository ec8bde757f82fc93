package admin

import (
	"context"
	"errors"

	"clusd/clusdb"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover/detect"
	"clusd/failover/engine"
	"clusd/internal/api/health"
	"clusd/internal/api/reason"
	"clusd/opnums/win32"
)

// healthEngine is an Engine that knows the health of groups.
type healthEngine interface {
	Health(ctx context.Context) (health.Snapshot, error)
}

// Health returns the facts that health.Assess judges. They are the same for every caller who may read
// the cluster. A node without quorum answers too, and checks access against its own replica.
func (s *Session) Health() (snapshot health.Snapshot, err error) {
	if !s.db.HasLeader() {
		if err = s.Recheck(LevelRead); err != nil {
			return snapshot, err
		}
		if snapshot, err = engine.LocalHealth(s.db, nil); err != nil || snapshot.NoQuorum {
			return snapshot, err
		}
	}
	if err = s.requireRead(); err != nil {
		return health.Snapshot{}, err
	}
	e, ok := s.engine.(healthEngine)
	if !ok {
		return engine.LocalHealth(s.db, nil)
	}
	if err = s.client.TakeTurn(); err != nil {
		return health.Snapshot{}, err
	}
	if snapshot, err = e.Health(s.ctx); err != nil || snapshot.NoQuorum {
		return snapshot, err
	}
	err = s.View(func(tx *registry.Tx) error { return s.addNetworks(tx, &snapshot) })
	return snapshot, err
}

func (s *Session) addNetworks(tx *registry.Tx, snapshot *health.Snapshot) error {
	networks, err := s.catalog(tx, schema.ClassNetwork)
	if err != nil {
		return err
	}
	for n := range networks.entries() {
		list, err := s.interfaces(tx, "", n.id)
		if err != nil {
			return err
		}
		states := make([]detect.InterfaceState, len(list))
		for i, e := range list {
			if states[i], err = s.interfaceState(tx, e); err != nil {
				return err
			}
			snapshot.Interfaces = append(snapshot.Interfaces, health.Interface{ID: e.id, Name: e.name, State: states[i].String(), Network: n.name})
		}
		unused, err := schema.NetworkUnused(tx, n.key)
		if err != nil {
			return err
		}
		snapshot.Networks = append(snapshot.Networks, health.Network{ID: n.id, Name: n.name, State: detect.StateOfNetwork(states).String(), Unused: unused})
	}
	return nil
}

// ExplainNoQuorum gives err a reason if it is the refusal of a node that has no quorum, or that has
// fallen behind because its disk is stalled. The caller must be allowed to read the cluster. It
// returns any other error as it is.
func (s *Session) ExplainNoQuorum(err error) error {
	if !errors.Is(err, clusdb.ErrNotReady) && !errors.Is(err, win32.ErrSharingPaused) || s.Recheck(LevelRead) != nil {
		return err
	}
	snapshot, failed := engine.LocalHealth(s.db, nil)
	if failed != nil {
		return err
	}
	for _, p := range health.Assess(snapshot).Problems {
		if p.Kind == health.NoQuorum || p.Kind == health.StalledDisk && p.Object.Name == snapshot.Node {
			code, _ := StatusOf(err)
			return reason.Errorf(code, "%s", p)
		}
	}
	return err
}

// reportHealth implements control.Health.
func reportHealth(s *Session) (health.Report, error) {
	snapshot, err := s.Health()
	if err != nil {
		return health.Report{}, err
	}
	return health.Assess(snapshot), nil
}
