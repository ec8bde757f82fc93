package failover

import (
	"errors"
	"maps"
	"slices"
	"testing"
	"time"
)

// This file adds data to the simulation of a clone. A primary writes all the time, and each running
// replica has those writes. Nodes and servers die before the planner learns of it.

var errBehind = errors.New("an instance is promoted that lacks data")

// The time in which a crashed server is reported, and in which any death is.
const (
	cloneCheckTime     = 5 * time.Second
	cloneDetectionTime = 16_000 // ms
)

// cloneData is the world's record of the data. The planner has no part in it.
type cloneData struct {
	behind   map[uint32]bool // the nodes that lack a write
	replicas map[uint32]bool // those whose server runs
	crashed  map[uint32]bool // those whose server has died since its last start
	guarded  bool            // the lineage applies, and the faults of this file occur
	stored   Lineage         // the registry's value
}

func newCloneData() cloneData {
	return cloneData{behind: map[uint32]bool{}, replicas: map[uint32]bool{}, crashed: map[uint32]bool{}}
}

// guardData turns the rule on, and with it the check and the faults.
func (w *cloneWorld) guardData() {
	c := w.s.Config.Clones["db"]
	c.PromoteByScore, c.DetectionTime, w.data.guarded = false, cloneDetectionTime, true
}

// write lets a living primary write.
func (w *cloneWorld) write() {
	writes := func(id uint32) bool { return isRoleID(w.nodes[id].primary) && w.data.replicas[id] }
	if slices.ContainsFunc(w.primaries(), writes) {
		for id := range w.nodes {
			w.data.behind[id] = !w.data.replicas[id]
		}
	}
}

// setServer records that the server of a node has started or ended.
func (w *cloneWorld) setServer(id uint32, runs bool) {
	w.write()
	w.data.replicas[id] = runs
	w.write()
}

// checkData checks the data of a node whose promotion begins.
func (w *cloneWorld) checkData(id uint32) {
	if w.data.guarded && w.max == 1 && w.data.replicas[id] && w.data.behind[id] {
		w.fail("%w: n%d, with %+v", errBehind, id, w.s.succession("db"))
	}
}

// reportCrash reports a dead server, as the next check or action of its agent does.
func (w *cloneWorld) reportCrash(at Place) {
	if n, r := w.nodes[at.Node], instanceID(at.Node); w.data.crashed[at.Node] && n.up && n.incarnation == at.Incarnation && n.runs[r] != 0 {
		w.report(at, Event{Kind: EventHealth, Resource: r, Number: n.runs[r], Outcome: OutcomeFailed})
	}
}

// disturbData causes a fault that the planner learns of late, or names a primary.
func (w *cloneWorld) disturbData() {
	if !w.data.guarded {
		return
	}
	id := 1 + w.rng.Uint32N(cloneNodes)
	if primaries := w.primaries(); len(primaries) > 0 && w.rng.IntN(3) == 0 {
		id = primaries[0]
	}
	n := w.nodes[id]
	switch p := w.rng.IntN(16); {
	case p == 0:
		w.coldStart()
	case !n.up || n.cut:
	case p < 4:
		w.setServer(id, false)
		w.lose(id)
	case p < 7 && w.data.replicas[id]:
		at := Place{id, n.incarnation}
		w.setServer(id, false)
		w.data.crashed[id] = true
		w.after(cloneCheckTime, func() { w.reportCrash(at) })
	case p == 7:
		w.name(id)
	}
}

// name makes a node the primary, which declares its data to be the right one.
func (w *cloneWorld) name(id uint32) {
	w.data.behind[id] = w.data.behind[id] && !w.data.replicas[id]
	w.step(Event{Kind: EventRequest, Request: &Request{Kind: RequestNamePrimary, Object: "db", Node: id}})
}

// coldStart cuts the power of all nodes. It waits for a moment at which the planner knows of all
// deaths, because no record can show the others.
func (w *cloneWorld) coldStart() {
	ids := slices.Sorted(maps.Keys(w.nodes))
	if slices.ContainsFunc(ids, func(id uint32) bool {
		n := w.nodes[id]
		return n.up && (n.cut || w.data.crashed[id] && w.s.online(instanceID(id)))
	}) {
		return
	}
	w.write()
	clear(w.data.replicas)
	for _, id := range ids {
		if n := w.nodes[id]; n.up {
			n.up, n.cut, n.primary = false, true, ""
			w.after(time.Minute, func() { w.boot(id) })
		}
	}
	config := w.s.Config.clone()
	config.Clones["db"].Lineage = w.data.stored
	w.s, w.history = &State{Most: w.s.Most}, cloneHistory{}
	w.step(Event{Kind: EventConfig, Config: &config})
}

// TestCloneLineageMutants shows that the simulation notices lost data when a rule is missing.
func TestCloneLineageMutants(t *testing.T) {
	config := func(change func(*CloneConfig)) func(*cloneWorld) {
		return func(w *cloneWorld) { change(w.s.Config.Clones["db"]) }
	}
	replicas := func(change func(*Replica)) func(*cloneWorld) {
		return func(w *cloneWorld) {
			if x := w.s.cloneLive("db").Succession; x != nil {
				for r, replica := range x.Replicas {
					change(&replica)
					x.Replicas[r] = replica
				}
			}
		}
	}
	for name, mutate := range map[string]func(*cloneWorld){
		"a score is enough":             config(func(c *CloneConfig) { c.PromoteByScore = true }),
		"each death is noticed at once": config(func(c *CloneConfig) { c.DetectionTime = 0 }),
		"the lineage is not stored":     func(w *cloneWorld) { w.data.stored = Lineage{} },
		"a new replica counts at once":  replicas(func(r *Replica) { r.Current = true }),
		"deaths are noticed in order": replicas(func(r *Replica) {
			if r.Current {
				r.Until = 0
			}
		}),
	} {
		t.Run(name, func(t *testing.T) {
			for seed := range mutantSeeds(t, 0, 1000) {
				w := newCloneWorld(seed)
				w.guardData()
				if w.blind = func(*State) { mutate(w) }; errors.Is(w.run(), errBehind) {
					return
				}
			}
			t.Error("1000 seeds went well without the rule")
		})
	}
}
