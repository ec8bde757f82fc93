package engine

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"clusd/clusdb"
	"clusd/clusdb/registry"
	"clusd/failover"
	"clusd/internal/api/control"
	"clusd/internal/api/units"
)

// This file names the units of systemd that a dry run would stop or reserve. The planner knows only
// resources, so the nodes are asked. They are not asked about a start in a move or a failover: the
// standby checks stop the copies of a running resource anyway.

// surveyTimeout limits the wait for the nodes' answers.
const surveyTimeout = 5 * time.Second

// unitForecast follows the Generic Services of a dry run.
type unitForecast struct {
	services map[string]*serviceChange // by ID
	up       []uint32                  // the nodes that were up at the start
}

// serviceChange is what a dry run does to a Generic Service.
type serviceChange struct {
	name   string
	ran    bool // it was on a node at the start
	edited bool

	// The rest is set at the end of the dry run.
	was, is string   // its unit at the start and at the end; "" if it has none
	stopOn  uint32   // the node on which its present run stops, or 0
	startOn uint32   // the node of its last start, or 0
	online  bool     // it, or another instance of its clone, is online
	owners  []uint32 // the possible owners that can be asked
}

func newUnitForecast(c *failover.Config, live *failover.Live) unitForecast {
	u := unitForecast{services: map[string]*serviceChange{}}
	for id, r := range c.Resources {
		if l := live.Resources[id]; l != nil && units.IsType(r.Type) {
			u.services[id] = &serviceChange{name: r.Name, ran: l.At != nil}
		}
	}
	for _, node := range slices.Sorted(maps.Keys(live.Nodes)) {
		if live.Nodes[node].Up {
			u.up = append(u.up, node)
		}
	}
	return u
}

// noteEdit records that a resource is new or has other properties.
func (u *unitForecast) noteEdit(id string) {
	if u.services[id] == nil {
		u.services[id] = &serviceChange{}
	}
	u.services[id].edited = true
}

// reserves reports whether the resource gets a unit that stays stopped, as far as the cluster
// knows.
func (s *serviceChange) reserves() bool { return s.is != "" && s.is != s.was && s.startOn == 0 }

// takesOver reports whether the resource starts a unit that the cluster has not run so far.
func (s *serviceChange) takesOver() bool {
	isNew := !s.ran || s.is != s.was
	return s.is != "" && s.startOn != 0 && isNew
}

// addUnits adds the warnings about units.
func (d *DryRun) addUnits(ctx context.Context, f *failover.Forecast) error {
	changes, err := d.serviceChanges(f.Actions)
	if err != nil {
		return err
	}
	questions := map[uint32][]string{}
	ask := func(unit string, nodes ...uint32) {
		for _, node := range nodes {
			questions[node] = append(questions[node], unit)
		}
	}
	for _, s := range changes {
		if s.was != "" && s.stopOn != 0 {
			ask(s.was, s.stopOn)
		}
		if s.reserves() || s.takesOver() {
			ask(s.is, s.owners...)
		}
	}
	w := unitWarnings{changes: changes, answers: d.planner.e.surveyUnits(ctx, questions), config: &d.planner.state.Config}
	f.Summary.Warnings = append(f.Summary.Warnings, w.all()...)
	f.Summary.Copies = w.copies
	return nil
}

// serviceChanges returns the Generic Services that the dry run has touched, sorted by ID.
func (d *DryRun) serviceChanges(actions []failover.Action) (list []*serviceChange, err error) {
	for i := range actions {
		a := &actions[i]
		s := d.units.services[a.Resource]
		if s == nil {
			continue
		}
		if a.Kind == failover.ActionOnline {
			s.startOn = a.Place.Node
		}
		stops := a.Kind == failover.ActionOffline || a.Kind == failover.ActionTerminate
		if stops && s.ran && s.stopOn == 0 {
			s.stopOn = a.Place.Node
		}
	}
	for _, id := range slices.Sorted(maps.Keys(d.units.services)) {
		s := d.units.services[id]
		acts := s.startOn != 0 || s.stopOn != 0
		deleted := d.planner.state.Config.Resources[id] == nil
		if !acts && !s.edited && !deleted {
			continue
		}
		if err = d.complete(id, s); err != nil {
			return nil, err
		}
		list = append(list, s)
	}
	return list, nil
}

// complete reads the units of a resource, and how it ends.
func (d *DryRun) complete(id string, s *serviceChange) (err error) {
	state := d.planner.state
	if existed := s.name != ""; existed {
		s.was, err = unitOf(d.planner.e.db.Local, id)
	}
	c := state.Config.Resources[id]
	if err != nil || c == nil || !units.IsType(c.Type) {
		return err
	}
	s.name = c.Name
	instances := []string{id}
	if clone := state.Config.Clones[c.Clone]; clone != nil {
		instances = slices.Collect(maps.Values(clone.Instances))
	}
	s.online = slices.ContainsFunc(instances, func(id string) bool {
		l := state.Live.Resources[id]
		return l != nil && l.State == failover.ResourceOnline
	})
	s.owners = slices.DeleteFunc(slices.Clone(d.units.up), func(node uint32) bool {
		possible := c.PossibleOwners == nil || slices.Contains(c.PossibleOwners, node)
		return !possible || slices.Contains(d.lost, node)
	})
	s.is, err = unitOf(d.draft.Local, id)
	return err
}

// unitOf returns the unit of a Generic Service in a database, or "".
func unitOf(read func(func(*registry.Tx) error) error, id string) (unit string, err error) {
	err = read(func(tx *registry.Tx) error {
		p, failed := loadProperties(tx, id, units.Type)
		if name := p.Text(units.PropertyName); name != "" {
			unit = units.Name(name)
		}
		return failed
	})
	if errors.Is(err, registry.ErrNotFound) { // it has been deleted meanwhile
		return "", nil
	}
	return unit, err
}

// surveyUnits asks all nodes at once about their units.
func (e *Engine) surveyUnits(ctx context.Context, questions map[uint32][]string) map[uint32]*units.Survey {
	ctx, cancel := context.WithTimeout(clusdb.Writable(ctx), surveyTimeout) // the database carries the question
	defer cancel()
	answers := map[uint32]*units.Survey{}
	var wg sync.WaitGroup
	for node, names := range questions {
		answer := &units.Survey{}
		answers[node] = answer
		wg.Go(func() { *answer = e.surveyNode(ctx, node, names) })
	}
	wg.Wait()
	return answers
}

func (e *Engine) surveyNode(ctx context.Context, node uint32, names []string) (answer units.Survey) {
	const invalidFunction = 1
	names = slices.Compact(slices.Sorted(slices.Values(names)))
	request := units.SurveyRequest{Names: names[:min(len(names), units.MaxSurveyed)]}
	in, _ := json.Marshal(request) //nolint:errchkjson // strings can be encoded
	out, status, err := e.Control(ctx, node, "", units.Type, control.SurveyUnits, in)
	if err == nil && status == invalidFunction {
		return answer // an earlier release
	}
	if err != nil || status != 0 || json.Unmarshal(out, &answer) != nil {
		return units.Survey{Fault: "it has not answered"}
	}
	if len(names) > units.MaxSurveyed && answer.Fault == "" {
		answer.Fault = fmt.Sprintf("a forecast asks about at most %d units", units.MaxSurveyed)
	}
	return answer
}
