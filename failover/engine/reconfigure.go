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

// add records a change of the key at path.
func (e *edits) add(path string) {
	top, rest, _ := strings.Cut(path, `\`)
	id, _, _ := strings.Cut(rest, `\`)
	switch {
	case strings.EqualFold(top, schema.KeyResources):
		e.resources[id] = true
	case strings.EqualFold(top, schema.KeyResourceTypes):
		e.types[registry.FoldName(id)] = true
	case strings.EqualFold(top, schema.KeyNetworkInterfaces), strings.EqualFold(top, schema.KeyNetworks):
		e.networks = true
	case strings.EqualFold(top, clonestore.KeyClones):
		e.clones = true
	}
}

// reconfigure configures the running resources that the edits affect. Only a change of a network or
// a type makes it visit all of them.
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
	if e.networks || e.clones || len(e.types) > 0 {
		for id, r := range x.runs {
			switch {
			case e.networks: // a distributed name follows the networks
				affected[id] = true
			case !affected[id] && (e.types[registry.FoldName(r.as.Type)] || r.as.Clone != nil): // the type supplies defaults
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
