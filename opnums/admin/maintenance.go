package admin

import (
	"cmp"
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

// maintenanceRequests holds the classes that have a maintenance mode. Class 0 is the cluster.
var maintenanceRequests = map[schema.Class]failover.RequestKind{ //nolint:exhaustive // see above
	0: failover.RequestClusterMaintenance, schema.ClassGroup: failover.RequestGroupMaintenance, schema.ClassResource: failover.RequestSetMaintenance,
}

// SetMaintenance turns the maintenance mode of a resource or a group on or off, with one request to
// the engine. The zero Object is the cluster.
func (s *Session) SetMaintenance(o Object, on bool) error {
	s.ask("%s maintenance %s", s.Label(o), onOff(on))
	r, objects := failover.Request{Kind: maintenanceRequests[o.Class]}, []Object{o}
	if o.Class == 0 {
		objects = nil
	}
	if err := cmp.Or(s.requireAll(objects...), requireClass(o, 0, schema.ClassGroup, schema.ClassResource)); err != nil {
		return err
	}
	if on {
		if err := s.requireUpgraded("maintenance mode"); err != nil {
			return err
		}
		r.Value = failover.MaintenanceOwn
	}
	return s.request(r, objects...)
}

// maintenanceControls returns the maintenance codes of a class.
func maintenanceControls(class schema.Class) (rows []controlRow) {
	if maintenanceRequests[class] != "" {
		rows = append(rows, controlRow{code: uint32(ControlObject(class))<<24 | control.SetMaintenance, run: none, then: switchMaintenance})
	}
	if class == 0 {
		rows = append(rows, controlRow{code: control.ListMaintenance, run: listMaintenance})
	}
	return rows
}

// switchMaintenance implements control.SetMaintenance.
func switchMaintenance(x *controlOp) ([]byte, error) {
	if len(x.in) != 4 {
		return nil, win32.ErrInvalidData
	}
	return nil, x.SetMaintenance(x.target, property.Number(x.in) != 0)
}

// requireUpgraded returns an error if a node predates registry.MaintenanceVersion.
func (s *Session) requireUpgraded(feature string) error {
	if !s.db.AllKnow(registry.MaintenanceVersion) {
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

// inMaintenance reports whether an object has a mode of its own.
func inMaintenance(tx *registry.Tx, key registry.KeyID) (bool, error) {
	mode, err := ownMaintenance(tx, key)
	return mode != 0, err
}

// ownMaintenance reads the mode that the planner has stored for an object. Like the planner, it
// ignores a value that is not a DWORD.
func ownMaintenance(tx *registry.Tx, key registry.KeyID) (uint32, error) {
	v, err := tx.Value(key, failover.ValueMaintenance)
	if errors.Is(err, registry.ErrNotFound) {
		return 0, nil
	}
	if err != nil || v.Type != registry.TypeDWord || len(v.Data) != 4 {
		return 0, err
	}
	return binary.LittleEndian.Uint32(v.Data), nil
}

// storedMaintenance returns the mode that the planner will give to a resource that has no record
// yet: its own, and those of its group and the cluster.
func (s *Session) storedMaintenance(tx *registry.Tx, r *entry) (uint32, error) {
	groups, err := s.catalog(tx, schema.ClassGroup)
	if err != nil {
		return 0, err
	}
	mode, ownErr := ownMaintenance(tx, r.key)
	inCluster, clusterErr := inMaintenance(tx, registry.Root)
	if inCluster {
		mode |= failover.MaintenanceCluster
	}
	inGroup := false
	if g, ok := groups.holderOf(r.id); ok {
		inGroup, err = inMaintenance(tx, g.key)
	}
	if inGroup {
		mode |= failover.MaintenanceGroup
	}
	return mode, errors.Join(ownErr, clusterErr, err)
}
