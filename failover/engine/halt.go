package engine

import "clusd/failover"

// halt updates the halt record after a step has changed the cluster's live state. When a shutdown
// has finished, the record lists the incarnations that must exit. It is a separate record because
// only the leader reads the plan. A node that comes up later is not listed, and its arrival deletes
// the record.
func (b *batch) halt() error {
	d := b.p.state.Live.Cluster.Shutdown
	if d == nil || !d.Done {
		b.set(haltRecord, nil)
		return nil
	}
	var runs []failover.Place
	for id, n := range b.p.state.Live.Nodes {
		if n.Up {
			runs = append(runs, failover.Place{Node: id, Incarnation: n.Incarnation})
		}
	}
	return b.json(haltRecord, runs)
}

// halted closes e.stopped if the halt record lists this incarnation. data is nil if the record was
// deleted.
func (e *Engine) halted(data []byte) {
	if len(data) == 0 {
		return
	}
	var runs []failover.Place
	if err := decode(haltRecord, data, &runs); err != nil {
		e.log.Error().Err(err).Msg("failed to decode the cluster shutdown record")
		return
	}
	inc, _ := e.db.RunLease()
	for _, p := range runs {
		if p.Node == e.node && p.Incarnation == inc {
			e.stop.Do(func() { close(e.stopped) })
		}
	}
}
