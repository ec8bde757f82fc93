package admin

import (
	"cmp"
	"errors"
	"slices"

	"clusd/clusdb"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/internal/api/application"
	"clusd/internal/api/health"
	"clusd/internal/api/restypes"
	"clusd/internal/cluster/incidents"
)

// Applications returns all applications, by name. It requires LevelRead.
func (s *Session) Applications() ([]application.Application, error) {
	if err := s.requireRead(); err != nil {
		return nil, err
	}
	snapshot, err := s.Health()
	if err != nil {
		return nil, err
	}
	return s.ApplicationsOf(&snapshot)
}

// ApplicationsOf is Applications for a recent result of Health. It requires LevelRead.
func (s *Session) ApplicationsOf(snapshot *health.Snapshot) ([]application.Application, error) {
	err := s.requireRead()
	if err != nil {
		return nil, err
	}
	if snapshot.Groups == nil { // the node knew no leader
		if snapshot, err = s.healthAfterElection(); err != nil {
			return nil, err
		}
	}
	list := health.Applications(*snapshot)
	err = s.View(func(tx *registry.Tx) error {
		past, failed := incidents.Summaries(tx, s.db.Now())
		if failed != nil {
			return failed
		}
		for i := range list {
			addPast(&list[i], past[list[i].ID])
			if list[i].Addresses, failed = addressesOf(tx, snapshot.Applications[i].Resources); failed != nil {
				return failed
			}
		}
		return nil
	})
	slices.SortFunc(list, func(a, b application.Application) int {
		return cmp.Or(cmp.Compare(registry.FoldName(a.Name), registry.FoldName(b.Name)), cmp.Compare(a.ID, b.ID))
	})
	return list, err
}

// healthAfterElection waits for a leader while this node has a lease, and then calls Health. Without
// a leader, Health knows no groups, although the node may still answer other reads.
func (s *Session) healthAfterElection() (*health.Snapshot, error) {
	err := s.db.Patiently(s.ctx, func() error {
		if _, lease := s.db.RunLeaseLeft(); lease > 0 && !s.db.HasLeader() {
			return clusdb.ErrNotReady
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	snapshot, err := s.Health()
	if err == nil && snapshot.Groups == nil {
		err = clusdb.ErrNotReady
	}
	return &snapshot, err
}

// addPast adds what is recorded of an application. The record lags behind its state by a moment.
func addPast(a *application.Application, past incidents.Summary) {
	a.Availability, a.MoveSeconds = past.Availability, past.MoveSeconds
	for i := range a.Standbys {
		a.Standbys[i].LastServed = past.Served[a.Standbys[i].Node]
	}
	i := past.Incident
	switch {
	case i == nil:
	case a.Health == application.Down, a.Health == application.Starting && i.Cause == application.Planned:
		a.Incident = i
	case a.Health == application.Starting, a.Health == application.Critical && i.Cause == application.CannotServe:
		a.Health, a.Incident = application.Down, i
	}
}

// addressesOf returns the IP addresses among some resources, and then their network names.
func addressesOf(tx *registry.Tx, resources []health.Part) ([]string, error) {
	byProperty := map[string][]string{}
	for _, r := range resources {
		property := restypes.Find(r.Type).AddressProperty
		if property == "" {
			continue
		}
		key, err := tx.OpenKey(registry.Root, schema.KeyResources+`\`+r.ID+`\`+schema.KeyParameters)
		if errors.Is(err, registry.ErrNotFound) {
			continue
		}
		if err != nil {
			return nil, err
		}
		value, err := tx.String(key, property)
		if err != nil {
			return nil, err
		}
		if value != "" {
			byProperty[property] = append(byProperty[property], value)
		}
	}
	return append(append([]string{}, byProperty[schema.ValAddress]...), byProperty[schema.ValDNSName]...), nil
}

// Incidents returns the incidents that a question selects. It requires LevelRead.
func (s *Session) Incidents(q application.Question) (list []application.Incident, err error) {
	if err = s.requireRead(); err != nil {
		return nil, err
	}
	err = s.View(func(tx *registry.Tx) (failed error) {
		list, failed = incidents.List(tx, q, s.db.Now())
		return failed
	})
	return list, err
}
