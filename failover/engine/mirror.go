package engine

import (
	"context"
	"strings"
	"time"

	"clusd/clusdb/registry"
	"clusd/failover"
)

// mirrorLifetime is how long an unused mirror keeps its memory.
const mirrorLifetime = 2 * time.Minute

// mirror is a copy of the planner's committed state on any node. An update decodes only what has
// changed, because a console asks for the cluster's health after every change.
type mirror struct {
	loader    loader
	inspector *failover.Inspector
	live      failover.Live
	now       time.Duration
	versions  map[string]uint64 // by record name: the index of the change that live has

	// unsuspendable has an entry for each group that was checked since it last changed.
	unsuspendable map[string]string

	prediction prediction
}

// mirrorPool lends one mirror to one caller at a time.
type mirrorPool struct {
	free   chan *mirror // holds the mirror, or nil, unless it is lent
	expiry *time.Timer  // belongs to the borrower
}

func newMirrorPool() *mirrorPool {
	p := &mirrorPool{free: make(chan *mirror, 1)}
	p.free <- nil
	return p
}

func (p *mirrorPool) take(ctx context.Context) (*mirror, error) {
	select {
	case m := <-p.free:
		if m == nil {
			m = &mirror{}
		}
		return m, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// put returns the mirror, or discards it if m is nil.
func (p *mirrorPool) put(m *mirror) {
	if p.expiry != nil {
		p.expiry.Stop()
	}
	p.expiry = time.AfterFunc(mirrorLifetime, func() {
		select {
		case <-p.free:
			p.free <- nil
		default:
		}
	})
	p.free <- m
}

func (m *mirror) update(tx *registry.Tx) (err error) {
	if m.inspector == nil || tx.Index() < m.loader.index {
		*m = mirror{loader: loader{stale: true, index: tx.Index()}}
	}
	change, err := m.loader.update(tx, 0)
	if err != nil {
		return err
	}
	for _, g := range change.Only {
		delete(m.unsuspendable, g)
	}
	if change.Partial() {
		if change.Config, err = m.loader.config(tx); err != nil {
			return err
		}
	} else if change.Config != nil {
		m.unsuspendable = map[string]string{}
	}
	if change.Config != nil {
		m.inspector = failover.NewInspector(change.Config)
	}
	if m.now, err = tx.ClusterTime(); err != nil {
		return err
	}
	if err = m.readRecords(tx); err != nil {
		return err
	}
	m.inspector.Look(m.live, m.now)
	interfaces, err := readNetworks(tx)
	if err != nil {
		return err
	}
	m.inspector.SetNetworks(interfaces)
	attributes, err := readAttributes(tx, m.inspector.AttributeNames())
	m.inspector.SetAttributes(attributes)
	return err
}

func (m *mirror) readRecords(tx *registry.Tx) error {
	old, versions := m.live, make(map[string]uint64, len(m.versions))
	p := &planner{state: &failover.State{Live: failover.Live{
		Nodes: map[uint32]*failover.NodeLive{}, Groups: make(map[string]*failover.GroupLive, len(old.Groups)),
		Resources: make(map[string]*failover.ResourceLive, len(old.Resources)),
	}}}
	live := &p.state.Live
	for v, err := range tx.Volatiles(prefix) {
		if err != nil {
			return err
		}
		group, isGroup := strings.CutPrefix(v.Name, groupsAt)
		resource, isResource := strings.CutPrefix(v.Name, resourcesAt)
		same := m.versions[v.Name] == v.Changed
		switch {
		case isGroup && same && old.Groups[group] != nil:
			live.Groups[group] = old.Groups[group]
		case isResource && same && old.Resources[resource] != nil:
			live.Resources[resource] = old.Resources[resource]
		case isGroup || isResource || v.Name == planRecord || strings.HasPrefix(v.Name, nodesAt) || strings.HasPrefix(v.Name, clonesAt):
			if err = p.record(v.Name, v.Data); err != nil {
				return err
			}
			if isResource {
				delete(m.unsuspendable, live.Resources[resource].Group)
			}
		}
		versions[v.Name] = v.Changed
	}
	live.Cluster = p.plan.Cluster
	m.live, m.versions = *live, versions
	return nil
}

// addUnchecked adds to running the resources of the groups that lack an entry in unsuspendable.
func (m *mirror) addUnchecked(tx *registry.Tx, running runningResources) error {
	for _, g := range m.inspector.Groups() {
		if _, checked := m.unsuspendable[g]; checked {
			continue
		}
		m.unsuspendable[g] = ""
		for _, id := range m.inspector.Members(g) {
			if err := running.add(tx, id, m.live.Resources[id]); err != nil {
				return err
			}
		}
	}
	return nil
}
