package engine

import (
	"maps"
	"reflect"
	"slices"
	"strings"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover"
	"clusd/internal/cluster/clonestore"
	"clusd/resmon"
)

// This file passes changed properties to the resources that run on this node.

// edits collects the objects that clients have changed in the registry.
type edits struct {
	resources map[string]bool // by id
	types     map[string]bool // by folded name
	networks  bool
	clones    bool
}

func newEdits() *edits { return &edits{resources: map[string]bool{}, types: map[string]bool{}} }

// add records the change of a key.
func (e *edits) add(o *registry.ChangeOp) {
	top, rest, _ := strings.Cut(o.Path, `\`)
	id, below, _ := strings.Cut(rest, `\`)
	switch {
	case strings.EqualFold(top, schema.KeyResources):
		e.resources[id] = true
	case strings.EqualFold(top, schema.KeyResourceTypes):
		if below != "" || o.Kind == registry.KeyDeleted || isTypeDefault(o.Value.Name) {
			e.types[registry.FoldName(id)] = true
		}
	case strings.EqualFold(top, schema.KeyNetworkInterfaces), strings.EqualFold(top, schema.KeyNetworks):
		e.networks = true
	case strings.EqualFold(top, clonestore.KeyClones):
		e.clones = true
	}
}

// isTypeDefault reports whether typeDefaults reads the named value.
func isTypeDefault(name string) bool {
	return slices.ContainsFunc([]string{schema.ValPendingTimeout, schema.ValDeadlockTimeout, schema.ValLooksAlive, schema.ValIsAlive},
		func(v string) bool { return registry.SameName(v, name) })
}

// byType holds, by folded type name, the resources that have run with the defaults of that type.
type byType map[string]map[string]bool

func (b *byType) add(typeName, id string) {
	if *b == nil {
		*b = byType{}
	}
	name := registry.FoldName(typeName)
	if (*b)[name] == nil {
		(*b)[name] = map[string]bool{}
	}
	(*b)[name][id] = true
}

func (b *byType) remove(id string) {
	for _, ids := range *b {
		delete(ids, id)
	}
}

// reconfigure configures the running resources that the edits affect. Only a change of a network or
// a clone makes it visit all of them.
func (x *executor) reconfigure(e *edits) {
	affected := maps.Clone(e.resources)
	for provider := range e.resources { // a name follows its addresses
		for id := range x.dependents[provider] {
			if r := x.runs[id]; r != nil && slices.Contains(describedIn(r.as), provider) {
				affected[id] = true
			} else {
				delete(x.dependents[provider], id)
			}
		}
	}
	if e.networks || e.clones {
		for id, r := range x.runs {
			switch {
			case e.networks: // a distributed name follows the networks
				affected[id] = true
			case !affected[id] && r.as.Clone != nil:
				x.configureIfChanged(id)
			}
		}
	}
	for name := range e.types {
		for id := range x.ofType[name] {
			if x.runs[id] != nil && !affected[id] {
				x.configureIfChanged(id)
			}
		}
	}
	for id := range affected {
		if x.runs[id] != nil {
			x.configure(id)
		}
	}
}

// configureIfChanged configures a running resource unless the monitor has its current
// configuration.
func (x *executor) configureIfChanged(id string) {
	if !reflect.DeepEqual(x.runs[id].as, x.configuration(id)) {
		x.configure(id)
	}
}

// configure tells the monitor that properties of a running resource or of its providers have
// changed. It returns the number of the command.
func (x *executor) configure(id string) uint64 {
	r := x.configuration(id)
	x.setConfiguration(r)
	return x.command(resmon.Configure, r, failover.Action{})
}

// configuration returns the monitor's configuration for a running resource.
func (x *executor) configuration(id string) resmon.Resource {
	r := x.resource(id)
	r.Maintenance = x.runs[id].maintenance
	return r
}

// setConfiguration records the configuration that the monitor gets for a running resource.
func (x *executor) setConfiguration(r resmon.Resource) {
	x.runs[r.ID].as = r
	x.ofType.add(r.Type, r.ID)
	for _, p := range r.Providers {
		x.ofType.add(p.Type, r.ID)
	}
	if r.Clone != nil && r.Clone.Instance != nil {
		x.ofType.add(r.Clone.Instance.Type, r.ID)
	}
	for _, id := range describedIn(r) {
		if x.dependents[id] == nil {
			x.dependents[id] = map[string]bool{}
		}
		x.dependents[id][r.ID] = true
	}
}

// describedIn returns the other resources that the configuration of a resource describes.
func describedIn(r resmon.Resource) (ids []string) {
	for _, p := range r.Providers {
		ids = append(ids, p.ID)
	}
	if r.Clone != nil && r.Clone.Instance != nil {
		ids = append(ids, r.Clone.Instance.ID)
	}
	return ids
}
