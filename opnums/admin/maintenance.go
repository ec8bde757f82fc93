package admin

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover"
	"clusd/internal/api/control"
	"clusd/opnums/property"
	"clusd/opnums/win32"
)

// maintenanceControls returns the maintenance codes of a class. Class 0 is the cluster.
func maintenanceControls(class schema.Class) []controlRow {
	set := func(kind failover.RequestKind) controlRow {
		return request(kind, readMaintenanceMode).at(uint32(ControlObject(class))<<24|control.SetMaintenance, "")
	}
	switch class { //nolint:exhaustive // other classes have no maintenance mode
	case 0:
		return []controlRow{set(failover.RequestClusterMaintenance), {code: control.ListMaintenance, run: listMaintenance}}
	case schema.ClassGroup:
		return []controlRow{set(failover.RequestGroupMaintenance)}
	case schema.ClassResource:
		return []controlRow{set(failover.RequestSetMaintenance)}
	}
	return nil
}

// readMaintenanceMode reads the input of control.SetMaintenance.
func readMaintenanceMode(x *controlOp, r *failover.Request) error {
	if len(x.in) != 4 {
		return win32.ErrInvalidData
	}
	if binary.LittleEndian.Uint32(x.in) == 0 {
		return nil
	}
	r.Value = failover.MaintenanceOwn
	return x.requireUpgraded("maintenance mode")
}

// checkRepeatRetry refuses to turn failover.ValueRepeatRetry on while an older node may lead.
func (x *controlOp) checkRepeatRetry(data []byte) error {
	if property.Number(data) == 0 {
		return nil
	}
	return x.requireUpgraded("property " + failover.ValueRepeatRetry)
}

// requireUpgraded returns an error if a node predates registry.MaintenanceVersion.
func (x *controlOp) requireUpgraded(feature string) error {
	if !x.db.AllKnow(registry.MaintenanceVersion) {
		return fmt.Errorf("%s needs a newer version of clusd on every node: %w", feature, win32.ErrClusterUpgradeIncompatible)
	}
	return nil
}

// listMaintenance implements control.ListMaintenance.
func listMaintenance(x *controlOp) ([]byte, error) {
	var list control.Maintenance
	var errs [3]error
	list.Cluster, errs[0] = inMaintenance(x.tx, registry.Root)
	list.Groups, errs[1] = x.namesInMaintenance(schema.ClassGroup)
	list.Resources, errs[2] = x.namesInMaintenance(schema.ClassResource)
	if err := errors.Join(errs[:]...); err != nil {
		return nil, err
	}
	return json.Marshal(list)
}

func (x *controlOp) namesInMaintenance(class schema.Class) ([]string, error) {
	cat, err := x.catalog(x.tx, class)
	if err != nil {
		return nil, err
	}
	names := []string{}
	for e := range cat.entries() {
		on, err := inMaintenance(x.tx, e.key)
		if err != nil {
			return nil, err
		}
		if on {
			names = append(names, e.name)
		}
	}
	slices.Sort(names)
	return names, nil
}

// inMaintenance reads the mode that the planner has stored for an object. Like the planner, it
// ignores a value that is not a DWORD.
func inMaintenance(tx *registry.Tx, key registry.KeyID) (bool, error) {
	v, err := tx.Value(key, failover.ValueMaintenance)
	if errors.Is(err, registry.ErrNotFound) {
		return false, nil
	}
	return v.Type == registry.TypeDWord && len(v.Data) == 4 && property.Number(v.Data) != 0, err
}
