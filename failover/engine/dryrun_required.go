package engine

import (
	"fmt"
	"strings"

	"clusd/clusdb/registry"
	"clusd/failover"
	"clusd/internal/api/health"
	"clusd/resmon"
)

// failIncomplete corrects a forecast for the starts that cannot succeed, because their resource lacks
// a required property.
func (d *DryRun) failIncomplete(f *failover.Forecast) error {
	causes := map[string]string{} // by group
	err := d.draft.Local(func(tx *registry.Tx) error {
		for i := range f.Actions {
			a := &f.Actions[i]
			if c := d.planner.state.Config.Resources[a.Resource]; a.Kind == failover.ActionOnline && c != nil && causes[c.Group] == "" {
				cause, err := d.missingProperty(tx, a.Resource, c)
				if err != nil {
					return err
				}
				causes[c.Group] = cause
			}
		}
		return nil
	})
	for i := range f.Summary.Groups {
		if g := &f.Summary.Groups[i]; causes[g.ID] != "" && g.State != health.GroupStates[failover.GroupOffline] {
			g.State, g.NotOnline, g.Outage = health.GroupStates[failover.GroupFailed], causes[g.ID], true
			g.Why = strings.TrimPrefix(g.Why+"; "+g.NotOnline, "; ")
		}
	}
	return err
}

// missingProperty says which required property a resource lacks, or returns "".
func (d *DryRun) missingProperty(tx *registry.Tx, id string, c *failover.ResourceConfig) (cause string, err error) {
	r := resmon.Resource{ID: id, Type: c.Type}
	if r.Properties, err = loadProperties(tx, id, c.Type); err != nil {
		return "", err
	}
	info, unknown := d.planner.e.FindType(c.Type) // only other nodes may have the type
	if unknown == nil && info.CheckRequired(r.Properties) != nil {
		_ = addSecrets(tx, &r) // a secret that cannot be read is missing
		if missing := info.CheckRequired(r.Properties); missing != nil {
			cause = fmt.Sprintf("%s cannot start, because %v", c.Name, missing)
		}
	}
	return cause, nil
}
