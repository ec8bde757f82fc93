package manifest

import (
	"clusd/internal/api/bulk"
	"clusd/internal/api/clones"
	"clusd/opnums/client"
)

// This file selects what the server checks for required properties. An object that stays offline
// may be incomplete, as it may be in the cluster and so in an export.

// noteStart queues a resource that the plan starts, or adds to or changes in a running group.
func (p *planner) noteStart(g *groupSpec, r *resourceSpec, change *bulk.Object) {
	changed := len(change.Properties) > 0
	needed := changed && p.now.wanted(r.Name)
	switch have := p.now.groups[fold(g.Name)]; {
	case g.State == offline || r.State == offline:
		return
	case g.State == online:
		needed = changed || !p.now.runs(r.Name)
	case have != nil && p.now.resources[fold(r.Name)] == nil:
		needed = len(have.Resources) > 0 && client.Groups.StateName(have.State) != "Offline"
	}
	if needed {
		p.check.Starts = append(p.check.Starts, bulk.Object{Ref: change.Ref, Type: r.Type, Properties: change.Properties})
	}
}

// noteCloneStart queues a clone that the plan starts, or changes while it is to run.
func (p *planner) noteCloneStart(spec *cloneSpec, have *clones.Clone, changes []bulk.Property) {
	if spec.State == online && !have.Wanted || spec.State != offline && have.Wanted && len(changes) > 0 {
		p.check.Starts = append(p.check.Starts, bulk.Object{Ref: spec.ref(), Type: spec.Type, Properties: changes})
	}
}
