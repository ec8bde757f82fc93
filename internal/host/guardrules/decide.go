package guardrules

import (
	"maps"
	"slices"
)

// State is what the guardian has done with a resource.
type State uint8

// The states of a resource in the journal.
const (
	Running   State = iota // under the lease
	Suspended              // frozen until the same incarnation has a lease again
	Stopping               // being taken offline within its stop time
	Killing                // being stopped by force; it never resumes
	Waiting                // frozen since clusd died, until the cluster lets it continue
)

// Resource is a resource that may be running.
type Resource struct {
	ID          string
	Group       string // "" from a clusd that does not send groups; such a resource is killed
	Suspendable bool
	Part        Part
	StopTime    int64 // how long it may run after the lease, to stop cleanly

	State       State
	Incarnation uint64 // if Suspended or Waiting: whose lease it ran under
	Limit       int64  // when its suspension or its stop time ends
}

// Situation is the input of Decide.
type Situation struct {
	Now        int64
	Lease      Lease
	Resources  []Resource
	CanSuspend bool // the machine and the configuration allow it, and a clusd could bring a new lease
	Killing    bool // a forced stop is in progress
	Barred     bool // nothing may resume, whatever the lease
}

// CleanStop is a group that is taken offline in the ordinary way.
type CleanStop struct {
	IDs []string
	End int64 // it must have stopped by then
}

// Plan is what the guardian does next.
type Plan struct {
	// Expired holds the suspended resources that are killed now, each with the reason.
	Expired map[string]string
	// Ending means that the lease ends. Every running resource that is in neither CleanStops nor
	// Suspend is then killed, and so is a group that fails to freeze.
	Ending     bool
	CleanStops []CleanStop
	Suspend    [][]string // by group
	Resume     []string
}

// Decide says what becomes of the resources. They are suspended or stopped if the run lease is
// about to end, and resumed if it is valid again. The cluster takes groups over only from an
// incarnation that is Down, and never grants that one a lease. So a resource may resume under a
// lease of the incarnation that it ran under.
func Decide(s Situation) Plan {
	p := Plan{Expired: map[string]string{}, Ending: s.Lease.Ending(s.Now)}
	for _, r := range s.Resources {
		switch {
		case r.State == Waiting && s.Now >= r.Limit:
			p.Expired[r.ID] = "the cluster has not let it continue within the suspension limit"
		case r.State != Suspended:
		case r.Incarnation != s.Lease.Incarnation || s.Lease.Until == 0:
			p.Expired[r.ID] = "the cluster has declared this node down"
		case s.Now >= r.Limit:
			p.Expired[r.ID] = "no run lease came within the suspension limit"
		case !p.Ending && !s.Killing && !s.Barred:
			p.Resume = append(p.Resume, r.ID)
		}
	}
	if !p.Ending {
		return p
	}
	for _, group := range s.runningGroups() {
		stop, clean := s.cleanStop(group)
		switch {
		case clean:
			p.CleanStops = append(p.CleanStops, stop)
		case s.CanSuspend && s.Lease.Until != 0 && Obstacle(group) < 0:
			p.Suspend = append(p.Suspend, idsOf(group))
		}
	}
	return p
}

// CleanStops returns the groups that stop cleanly when clusd has died or stops. All others are
// killed.
func CleanStops(s Situation) (stops []CleanStop) {
	for _, group := range s.runningGroups() {
		if stop, clean := s.cleanStop(group); clean {
			stops = append(stops, stop)
		}
	}
	return stops
}

// cleanStop reports whether a group has a stop time, and enough of it is left. The group may run
// for that time after the end of the last lease, because the other nodes wait as long.
func (s Situation) cleanStop(group []Resource) (CleanStop, bool) {
	stopTime := group[0].StopTime
	for _, r := range group {
		stopTime = min(stopTime, r.StopTime)
	}
	end := s.Lease.Last + stopTime
	return CleanStop{IDs: idsOf(group), End: end}, stopTime > 0 && !s.Killing && s.Now < end-s.Lease.Budget
}

// runningGroups returns the resources of each group in which all are Running.
func (s Situation) runningGroups() (running [][]Resource) {
	groups := map[string][]Resource{}
	for _, r := range s.Resources {
		groups[r.Group] = append(groups[r.Group], r)
	}
	for _, name := range slices.Sorted(maps.Keys(groups)) {
		if name != "" && !slices.ContainsFunc(groups[name], func(r Resource) bool { return r.State != Running }) {
			running = append(running, groups[name])
		}
	}
	return running
}

func idsOf(group []Resource) []string {
	ids := make([]string, len(group))
	for i, r := range group {
		ids[i] = r.ID
	}
	return ids
}
