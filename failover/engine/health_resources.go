package engine

import (
	"bytes"
	"maps"
	"slices"
	"strings"

	"clusd/clusdb/registry"
	"clusd/failover"
	"clusd/internal/api/health"
	"clusd/internal/api/restypes"
	"clusd/resmon/types"
)

// resourceReports returns the resources that have troubles, obstacles or pending changes.
func (m *mirror) resourceReports(tx *registry.Tx) (list []health.ResourceReport, err error) {
	facts, err := reportedFacts(tx, &m.live)
	if err != nil {
		return nil, err
	}
	for _, g := range m.inspector.Groups() {
		for _, id := range m.inspector.Members(g) {
			if r := m.resourceReport(id, facts[id]); len(r.Troubles)+len(r.Obstacles)+len(r.Pending) > 0 {
				list = append(list, r)
			}
		}
	}
	return list, nil
}

// resourceReport leaves out the obstacles of a resource that is not online. Either nobody wants it
// to start, or its failure is reported.
func (m *mirror) resourceReport(id string, facts types.Facts) health.ResourceReport {
	c, l := m.inspector.Config(), m.live.Resources[id]
	r := health.ResourceReport{ID: id, Name: c.Resources[id].Name}
	if l.Maintenance != 0 {
		return r
	}
	r.Obstacles = m.inspector.Obstacles(id)
	if l.State != failover.ResourceOnline || l.At == nil {
		r.Obstacles = slices.DeleteFunc(r.Obstacles, func(o health.NodeObstacle) bool { return !o.Running })
		return r
	}
	r.Node, r.Troubles = nodeName(c, l.At.Node), troubles(facts)
	if m.awaitsRecovery(l) {
		r.Troubles = append(r.Troubles, health.Trouble{
			Kind: health.CannotServe, Subject: types.HealthSubject, Text: "it has not passed its health check since a failure",
			Advice: "wait for HealthCheckStartTime, or repair the service",
		})
	}
	if u := m.live.Groups[l.Group].Unserved; u != nil && u.Resource == id && u.Stays != "" {
		r.Stays = u.Stays
	}
	r.Device = l.Mount.Device
	if !restypes.Find(c.Resources[id].Type).KeepsRecord { // such a type reports its own
		r.Pending = facts.Pending
	}
	return r
}

// awaitsRecovery reports whether a resource was started after a failure, and is slow to serve.
func (m *mirror) awaitsRecovery(l *failover.ResourceLive) bool {
	return l.Verdict.State == failover.VerdictStarting && m.live.Groups[l.Group].Search != nil && m.now-l.Since >= troubleGrace
}

func troubles(f types.Facts) (list []health.Trouble) {
	for _, subject := range slices.Sorted(maps.Keys(f.Troubles)) {
		t := f.Troubles[subject]
		list = append(list, health.Trouble{Kind: health.Kind(t.Kind), Subject: subject, Text: t.Text, Advice: t.Advice})
	}
	return list
}

// reportedFacts returns the facts of the running resources that have troubles or pending changes.
func reportedFacts(tx *registry.Tx, live *failover.Live) (map[string]types.Facts, error) {
	facts := map[string]types.Facts{}
	for v, err := range tx.Volatiles(statusAt) {
		if err != nil {
			return nil, err
		}
		if !bytes.Contains(v.Data, []byte(`"troubles":`)) && !bytes.Contains(v.Data, []byte(`"pending":`)) {
			continue
		}
		var s Status
		if err = decode(v.Name, v.Data, &s); err != nil {
			return nil, err
		}
		id := strings.TrimPrefix(v.Name, statusAt)
		reporter := failover.Place{Node: s.Node, Incarnation: s.Incarnation}
		if l := live.Resources[id]; s.Facts != nil && l != nil && l.At != nil && *l.At == reporter {
			facts[id] = *s.Facts
		}
	}
	return facts, nil
}
