package engine

import (
	"context"
	"fmt"
	"slices"
	"time"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover"
	"clusd/internal/api/health"
	"clusd/internal/cluster/fencing"
)

// lossBudget limits the time of a prediction. The nodes that it has not reached are unknown.
const lossBudget = 2 * time.Second

// prediction is what would stay down without each node, at one index of the database.
type prediction struct {
	index  uint64
	losses []health.Loss // nil until they are computed
	around failover.Surroundings
}

// preparePrediction reads what predictLosses needs, unless the last result is still valid.
func (e *Engine) preparePrediction(tx *registry.Tx, m *mirror) error {
	if m.prediction.losses != nil && m.prediction.index == tx.Index() {
		return nil
	}
	c := &m.inspector.Config().Cluster
	c.Strays, c.RuleMoves = e.db.AllKnow(registry.RideThroughVersion), e.db.AllKnow(registry.AffinityVersion)
	c.Migrations = e.db.AllKnow(registry.RoutineVersion)
	p := &planner{e: e, loader: m.loader, state: &failover.State{Config: *m.inspector.Config(), Live: m.live}}
	writes, err := p.unfencedWrites(tx)
	m.prediction = prediction{index: tx.Index(), around: failover.Surroundings{Writes: writes, LacksType: p.lacksType}}
	return err
}

// predictLosses returns what would stay down without each node. It runs outside of a transaction,
// and on the mirror, so it delays neither the database nor the planner. After an error the mirror
// must be discarded.
func (m *mirror) predictLosses(ctx context.Context) (losses []health.Loss, err error) {
	if m.prediction.losses != nil {
		return m.prediction.losses, nil
	}
	defer func() {
		if r := recover(); r != nil { // a question must not end the node
			err = fmt.Errorf("predict the loss of nodes: %w: %v", errDecide, r)
		}
	}()
	around, limit, late := m.prediction.around, time.Now().Add(lossBudget), false
	around.Enough = func() bool {
		late = late || ctx.Err() != nil || time.Now().After(limit)
		return late
	}
	if losses = m.inspector.Losses(around); !late {
		m.prediction.losses = losses
	}
	return losses, nil
}

// unfencedWrites returns, by node, the disks that would wait for it after its loss. None waits for
// a node that a fencing device can switch off.
func (p *planner) unfencedWrites(tx *registry.Tx) (map[uint32][]string, error) {
	disks := map[failover.Place][]*read{}
	for _, o := range p.disks() {
		at := *p.state.Live.Resources[o.id].At
		disks[at] = append(disks[at], o)
	}
	writes := map[uint32][]string{}
	for at, list := range disks {
		ids, err := p.writesAmong(tx, at, list)
		if err != nil {
			return nil, err
		}
		if len(ids) > 0 {
			writes[at.Node] = append(writes[at.Node], ids...)
		}
	}
	if len(writes) == 0 || !p.e.db.AllKnow(registry.FencingVersion) {
		return writes, nil
	}
	devices, err := fencing.Devices(tx)
	for n := range writes {
		if len(fencing.Usable(devices, nodeName(&p.state.Config, n))) > 0 {
			delete(writes, n)
		}
	}
	return writes, err
}

// lacksType reports whether a resource has possible owners other than n, but none has its type.
func (p *planner) lacksType(resource string, n uint32) bool {
	l := &p.loader
	o := l.objects[idOf(schema.ClassResource, resource)]
	hasOther := func(owners []uint32) bool {
		if owners == nil {
			return len(p.state.Config.Nodes) > 1
		}
		return slices.ContainsFunc(owners, func(m uint32) bool { return m != n })
	}
	return hasOther(o.resource.PossibleOwners) && !hasOther(l.resource(o).PossibleOwners)
}
