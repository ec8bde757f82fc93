package clustersim

import (
	"context"
	"slices"

	"clusd/resmon"
	"clusd/resmon/types"
)

// The resource types of the simulation.
const (
	typeApplication = "Simulated Application" // it can be suspended
	typeDisk        = "Simulated Disk"        // it cannot
	typeGuest       = "Virtual Machine"
	typeAgent       = "ocf:simulated:Database"
	typeBulk        = "Generic Application" // of large estates; it has a status, and needs no first probe
)

// Types implements engine.TypeSource.
func (mon *monitor) Types(context.Context) ([]resmon.TypeInfo, error) {
	return []resmon.TypeInfo{
		{Name: "Network Name", Suspendable: true},
		{Name: typeApplication, File: "application", Suspendable: true},
		{Name: typeBulk, Suspendable: true},
		{Name: typeDisk, File: "disk"},
		{Name: typeGuest},
		{Name: typeAgent, File: "agent", Suspendable: mon.m.w.suspendableAgent, Promotable: true, Notifies: true},
		{Name: types.PromotionType, File: "agents", Suspendable: true, Properties: []types.Property{{Name: types.PromotionOf, Format: types.SZ, Default: ""}}},
	}, nil
}

// FindType implements engine.Monitor.
func (mon *monitor) FindType(name string) (resmon.TypeInfo, error) {
	all, err := mon.Types(context.Background())
	if at := slices.IndexFunc(all, func(t resmon.TypeInfo) bool { return t.Name == name }); at >= 0 {
		return all[at], err
	}
	return resmon.TypeInfo{}, types.ErrUnknownType
}

// Validate implements engine.Monitor. The simulated types accept all properties.
func (*monitor) Validate(string, resmon.Properties) error { return nil }
