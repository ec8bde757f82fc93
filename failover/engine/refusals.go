package engine

import (
	"bytes"
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"clusd/clusdb/registry"
	"clusd/failover"
	"clusd/internal/api/application"
	"clusd/internal/api/health"
	"clusd/internal/api/output"
	"clusd/internal/cluster/incidents"
)

// refusalGrace is how long a refusal must last to be an incident. Reports lag behind a move.
const refusalGrace = 5 * time.Second

// refusalNews says which records must be read again.
type refusalNews struct {
	everything bool
	attributes bool     // databases report in them
	resources  []string // those whose status may have a refusal
}

func (n *refusalNews) add(other refusalNews) {
	n.attributes = n.attributes || other.attributes
	n.resources = append(n.resources, other.resources...)
}

// refusalNewsIn examines a change. relevant means that it may begin or end a refusal.
func refusalNewsIn(c *registry.Change) (news refusalNews, relevant bool) {
	for i := range c.Ops {
		o := &c.Ops[i]
		switch {
		case o.Kind != registry.VolatileSet && o.Kind != registry.VolatileDeleted:
		case strings.HasPrefix(o.Value.Name, statusAt):
			relevant = true
			news.noteStatus(o.Value.Name, o.Value.Data)
		case strings.HasPrefix(o.Value.Name, attributesAt):
			news.attributes = true
		}
	}
	return news, relevant || news.attributes
}

func (n *refusalNews) noteStatus(name string, data []byte) {
	if bytes.Contains(data, []byte(health.CannotServe)) {
		n.resources = append(n.resources, strings.TrimPrefix(name, statusAt))
	}
}

// refusals follows the applications that are online for the planner, and yet cannot serve. Examples
// are a paused guest, and a database whose commits wait.
type refusals struct {
	news      refusalNews       // its resources stay until their status has no refusal
	groups    map[string]string // the reasons, by ID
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
	if o.FirstSight && r.reason(o.ID) != "" && r.begun[o.ID] == nil { // an earlier leader may have recorded it
		r.begun[o.ID] = &refusal{since: o.At}
		return false
	}
	return r.begun[o.ID] == nil || !r.begun[o.ID].recorded
}

func (r *refusals) reason(id string) string {
	return cmp.Or(r.groups[id], r.databases[id])
}

// read reads the records that may have changed.
func (r *refusals) read(tx *registry.Tx) (err error) {
	if r.news.everything {
		for v, failed := range tx.Volatiles(statusAt) {
			if failed != nil {
				return failed
			}
			r.news.noteStatus(v.Name, v.Data)
		}
	}
	if r.news.everything || r.news.attributes {
		if r.databases, err = refusingDatabases(tx); err != nil {
			return err
		}
	}
	groups := map[string]string{}
	var refusing []string
	for _, id := range slices.Compact(slices.Sorted(slices.Values(r.news.resources))) {
		why, group, failed := refusalOf(tx, id)
		if failed != nil {
			return failed
		}
		if why != "" {
			refusing = append(refusing, id)
		}
		if group != "" {
			groups[group] = why
		}
	}
	r.groups, r.news = groups, refusalNews{resources: refusing}
	return nil
}

// due returns the beginnings and the ends of refusals.
func (r *refusals) due(now time.Time) (list []incidents.Observation) {
	for _, id := range slices.Concat(slices.Collect(maps.Keys(r.groups)), slices.Collect(maps.Keys(r.databases))) {
		if r.planned[id].State == incidents.Serving && r.begun[id] == nil {
			r.begun[id] = &refusal{since: now}
		}
	}
	for _, id := range slices.Sorted(maps.Keys(r.begun)) {
		o, begun := r.planned[id], r.begun[id]
		o.FirstSight = false
		switch why := r.reason(id); {
		case why == "":
			delete(r.begun, id)
			o.At = now
			list = append(list, o)
		case !begun.recorded && now.Sub(begun.since) >= refusalGrace:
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

// refusalOf returns why the status of a resource says that it cannot serve, or "". group is empty
// unless that concerns its present run.
func refusalOf(tx *registry.Tx, id string) (why, group string, err error) {
	s, err := peek[Status](tx, statusRecord(id))
	if err != nil || s == nil || s.Facts == nil {
		return "", "", err
	}
	for _, t := range troubles(*s.Facts) {
		if t.Kind == health.CannotServe {
			why, _ = output.Split(t.Text)
		}
	}
	l, err := peek[failover.ResourceLive](tx, resourceRecord(id))
	reporter := failover.Place{Node: s.Node, Incarnation: s.Incarnation}
	if err != nil || why == "" || l == nil || l.Maintenance != 0 || l.At == nil || *l.At != reporter {
		return why, "", err
	}
	return why, l.Group, nil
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
