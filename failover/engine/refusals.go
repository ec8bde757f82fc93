package engine

import (
	"maps"
	"slices"
	"strings"
	"time"

	"clusd/clusdb/registry"
	"clusd/internal/api/application"
	"clusd/internal/cluster/incidents"
)

// changesAttributes reports whether a change may begin or end a refusal. Databases report in attributes.
func changesAttributes(c *registry.Change) bool {
	for i := range c.Ops {
		o := &c.Ops[i]
		if (o.Kind == registry.VolatileSet || o.Kind == registry.VolatileDeleted) && strings.HasPrefix(o.Value.Name, attributesAt) {
			return true
		}
	}
	return false
}

// refusals follows the databases that serve for the planner, and yet accept no commits. That shows
// only in the reports of all their instances together.
type refusals struct {
	stale     bool              // databases must be read again
	databases map[string]string // the reasons, by the ID of the application

	planned map[string]incidents.Observation // the planner's last word, by application
	begun   map[string]*refusal              // by application
}

type refusal struct {
	since    time.Time
	recorded bool
}

// admits notes an observation of the planner, and reports whether the tracker may get it.
func (r *refusals) admits(o incidents.Observation) bool {
	if r.planned == nil {
		r.planned, r.begun = map[string]incidents.Observation{}, map[string]*refusal{}
	}
	r.planned[o.ID] = o
	if o.State == incidents.Gone {
		delete(r.planned, o.ID)
	}
	if o.State != incidents.Serving {
		delete(r.begun, o.ID)
		return true
	}
	if o.FirstSight && r.databases[o.ID] != "" && r.begun[o.ID] == nil { // an earlier leader may have recorded it
		r.begun[o.ID] = &refusal{since: o.At}
		return false
	}
	return r.begun[o.ID] == nil || !r.begun[o.ID].recorded
}

// read reads the reports of the databases if they may have changed.
func (r *refusals) read(tx *registry.Tx) (err error) {
	if r.stale {
		r.databases, err = refusingDatabases(tx)
		r.stale = err != nil
	}
	return err
}

// due returns the beginnings and the ends of refusals.
func (r *refusals) due(now time.Time) (list []incidents.Observation) {
	for id := range r.databases {
		if r.planned[id].State == incidents.Serving && r.begun[id] == nil {
			r.begun[id] = &refusal{since: now}
		}
	}
	for _, id := range slices.Sorted(maps.Keys(r.begun)) {
		o, begun := r.planned[id], r.begun[id]
		o.FirstSight = false
		switch why := r.databases[id]; {
		case why == "":
			delete(r.begun, id)
			o.At = now
			list = append(list, o)
		case !begun.recorded && now.Sub(begun.since) >= troubleGrace:
			begun.recorded = true
			list = append(list, incidents.Observation{
				ID: id, Name: o.Name, State: incidents.Down, At: begun.since, Cause: application.CannotServe, Why: why,
			})
		}
	}
	return list
}

// waiting reports whether a refusal is too young to be recorded.
func (r *refusals) waiting() bool {
	for _, begun := range r.begun {
		if !begun.recorded {
			return true
		}
	}
	return false
}

func refusingDatabases(tx *registry.Tx) (map[string]string, error) {
	list, err := Databases(tx)
	reasons := map[string]string{}
	for i := range list {
		if why := list[i].Refusal(); why != "" {
			reasons[application.ClonePrefix+cloneKey(list[i].Name)] = why
		}
	}
	return reasons, err
}
