package engine

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"clusd/failover"
	"clusd/internal/api/application"
	"clusd/internal/cluster/incidents"
)

// serviceWatch notices when an application stops serving, and when it serves again. It belongs to
// one planner. Like changeLog, it looks only at the groups that a step has changed, and holds its
// observations back until their plan is committed.
type serviceWatch struct {
	fronts       map[string]*front                // by group
	applications map[string]incidents.Observation // the last one, by ID
	pending      sightings
}

// sightings are observations on their way to the recorder.
type sightings struct {
	clock incidents.Clock // of the first step
	list  []incidents.Observation
	// all has the IDs of the applications that exist after list, if the planner has just been loaded.
	all map[string]bool
}

// front is what the watch knows of a group.
type front struct {
	applications []string
	state        incidents.State
	// served are the resources with which it last served. The start of a further one is no outage.
	served []string
	node   uint32 // where it last served
}

// observe notes the effects of one step.
func (w *serviceWatch) observe(step stepFacts) {
	s := step.state
	step.firstSight = w.fronts == nil
	if step.firstSight {
		w.fronts, w.applications = map[string]*front{}, map[string]incidents.Observation{}
		w.pending.all = map[string]bool{}
	}
	if w.pending.list == nil {
		w.pending.clock = incidents.Clock{Wall: step.wall, ClusterTime: s.Now}
	}
	touched := map[string]string{} // by application: the group that has changed
	for _, g := range w.changedGroups(step) {
		for _, id := range w.update(s, g) {
			if touched[id] == "" || w.isDown(g) {
				touched[id] = g
			}
		}
	}
	for _, id := range slices.Sorted(maps.Keys(touched)) {
		w.note(w.judge(step, id, touched[id]))
	}
	if step.event.Kind == failover.EventResumed {
		w.noteSuspension(step)
	}
}

func (w *serviceWatch) changedGroups(step stepFacts) []string {
	groups := slices.AppendSeq(slices.Clone(step.event.Only), maps.Keys(step.state.Changed.Groups))
	if step.firstSight || step.event.Kind == failover.EventConfig && !step.event.Partial() {
		groups = slices.AppendSeq(groups, maps.Keys(step.state.Config.Groups))
		groups = slices.AppendSeq(groups, maps.Keys(w.fronts))
	}
	slices.Sort(groups)
	return slices.Compact(groups)
}

// update reads the state of a group. It returns the applications that the group belongs or belonged to.
func (w *serviceWatch) update(s *failover.State, g string) []string {
	f := cmp.Or(w.fronts[g], &front{})
	former := f.applications
	f.applications = s.ApplicationsOf(g)
	if f.applications == nil {
		delete(w.fronts, g)
		return former
	}
	w.fronts[g] = f
	v := s.Service(g)
	stillServes := f.state == incidents.Serving && len(v.Running) > 0 &&
		v.Refusing == "" && !slices.ContainsFunc(v.Missing, func(r string) bool { return slices.Contains(f.served, r) })
	switch {
	case !v.Wanted():
		f.state = incidents.Idle
	case v.Serves(), v.Cutoff == nil && stillServes:
		f.state, f.served = incidents.Serving, v.Running
		f.node = s.Live.Groups[g].Owner
	default:
		f.state = incidents.Down
	}
	return slices.Concat(former, f.applications)
}

func (w *serviceWatch) isDown(g string) bool {
	return w.fronts[g] != nil && w.fronts[g].state == incidents.Down
}

// judge returns the state of an application after a change of one of its groups.
func (w *serviceWatch) judge(step stepFacts, id, changed string) incidents.Observation {
	a, exists := step.state.Application(id)
	o := incidents.Observation{ID: id, Name: a.Name, State: incidents.Idle, At: step.wall, FirstSight: step.firstSight}
	if !exists {
		o.State = incidents.Gone
		return o
	}
	var down []string
	for _, g := range a.Fronts {
		if f := w.fronts[g]; f != nil && f.state == incidents.Serving {
			o.State, o.Node = incidents.Serving, nodeName(&step.state.Config, f.node)
			o.At = step.changedAt(g)
			return o
		}
		if w.isDown(g) {
			down = append(down, g)
		}
	}
	if down == nil {
		return o
	}
	if !slices.Contains(down, changed) {
		changed = down[0]
	}
	o.State, o.At = incidents.Down, step.changedAt(changed)
	step.explain(&o, changed, w.fronts[changed])
	return o
}

// note queues an observation if it is news. The first fault is the cause of an interruption.
func (w *serviceWatch) note(o incidents.Observation) {
	last, known := w.applications[o.ID]
	same := last.State == o.State && last.Name == o.Name && last.Node == o.Node
	if known && same && !incidents.Explains(o.Cause, last.Cause) {
		return
	}
	w.applications[o.ID] = o
	if o.State == incidents.Gone {
		delete(w.applications, o.ID)
	}
	w.pending.list = append(w.pending.list, o)
}

// noteSuspension adds the interruption that a node reports only when it has ended.
func (w *serviceWatch) noteSuspension(step stepFacts) {
	s, e := step.state, step.event
	suspended := func(g string) bool {
		f := w.fronts[g]
		return f == nil || f.state != incidents.Serving || f.node == e.Node && s.Config.Groups[g].StopTime == 0
	}
	for _, id := range slices.Sorted(maps.Keys(w.applications)) {
		serving := w.applications[id]
		a, _ := s.Application(id)
		if serving.State != incidents.Serving || slices.ContainsFunc(a.Fronts, func(g string) bool { return !suspended(g) }) {
			continue
		}
		serving.At, serving.FirstSight = step.wall, false
		w.pending.list = append(w.pending.list, incidents.Observation{
			ID: id, Name: a.Name, State: incidents.Down, At: step.wall.Add(-e.Duration),
			Cause: application.LeaseLost, Why: serving.Node + " had no lease, and suspended it",
		}, serving)
	}
}

// take returns the observations of the committed steps.
func (w *serviceWatch) take() sightings {
	taken := w.pending
	w.pending = sightings{}
	if taken.all != nil {
		for id := range w.applications {
			taken.all[id] = true
		}
	}
	return taken
}

// stepFacts is one step of the planner.
type stepFacts struct {
	state      *failover.State // after the step
	event      failover.Event
	actions    []failover.Action
	wall       time.Time
	firstSight bool

	// lastHeard returns the best estimate of how long an incarnation has been silent.
	lastHeard func(node uint32, incarnation uint64) (ago time.Duration, known bool)
}

// changedAt returns when a group has taken its present state.
func (f stepFacts) changedAt(g string) time.Time {
	if !f.firstSight {
		return f.wall
	}
	return f.wallTime(f.state.Service(g).Since)
}

func (f stepFacts) wallTime(clusterTime time.Duration) time.Time {
	if clusterTime == 0 {
		return f.wall
	}
	return f.wall.Add(clusterTime - f.state.Now)
}
