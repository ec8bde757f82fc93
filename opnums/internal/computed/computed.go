// Package computed defines the properties whose values are not simply read from the registry. Reads
// and events both use these definitions, and differ only in the Source of the inputs.
package computed

import (
	"errors"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/clusdb/sd"
	"clusd/failover"
	"clusd/failover/engine"
	"clusd/opnums/property"
)

// Source supplies the inputs for one object.
type Source interface {
	// Live returns the facts from the object's volatile records.
	Live() (*Live, error)
	// Stored returns a value of the object's key, or registry.ErrNotFound.
	Stored(name string) (registry.Value, error)
	// NameOf returns the name of another object, or "" if it does not exist.
	NameOf(class schema.Class, id string) (string, error)
	// TypeTimeout returns a timeout of a resource's type in milliseconds, or 0 if it has none.
	TypeTimeout(name string) (uint32, error)
	// BackupInProgress reports whether any node works on a backup.
	BackupInProgress() (bool, error)
}

// Property is a computed property.
type Property struct {
	Name string
	// Value returns nil if the stored value or the default applies.
	Value func(Source) ([]byte, error)
}

// The private properties here.
const (
	MaintenanceMode   = "MaintenanceMode"   // only disks have it
	MigrationProgress = "MigrationProgress" // only virtual machines have it
)

// Private reports whether the property is one of the private ones.
func (p Property) Private() bool { return p.Name == MaintenanceMode || p.Name == MigrationProgress }

// Of returns the computed properties of a class. Class 0 is the cluster. The caller must not modify
// the list.
func Of(class schema.Class) []Property { return byClass[class] }

var byClass = [schema.ClassAffinityRule + 1][]Property{
	0: {
		{"BackupInProgress", backupInProgress},
		{schema.ValSecurity, security},
	},
	schema.ClassNode: {
		live("NodeDrainStatus", func(l *Live) []byte { return registry.EncodeDWord(l.drain) }),
		live("NodeDrainTarget", drainTarget),
		live("StatusInformation", func(l *Live) []byte { return registry.EncodeDWord(uint32(l.bits) | l.Gossip) }),
	},
	schema.ClassGroup: {
		live("StatusInformation", func(l *Live) []byte { return property.EncodeUint64(l.bits) }),
	},
	schema.ClassResource: {
		live("LastOperationStatusCode", func(l *Live) []byte { return property.EncodeUint64(uint64(l.code)) }),
		live(MaintenanceMode, func(l *Live) []byte { return registry.EncodeDWord(min(l.maintenance, 1)) }),
		live(MigrationProgress, func(l *Live) []byte { return registry.EncodeDWord(engine.PercentSent(l.ticket, &l.Status)) }),
		live("StatusInformation", func(l *Live) []byte { return property.EncodeUint64(l.bits | l.host().Information) }),
		live("MonitorProcessId", func(l *Live) []byte { return registry.EncodeDWord(uint32(l.host().Host)) }),
		live("ResourceSpecificStatus", func(l *Live) []byte { return registry.EncodeSZ(l.host().Text) }),
		inherited(schema.ValPendingTimeout),
		inherited(schema.ValDeadlockTimeout),
	},
	schema.ClassNetInterface: {
		reference(schema.ValNetwork, schema.ClassNetwork),
		reference(schema.ValNode, schema.ClassNode),
	},
}

// live defines a property that follows from volatile records.
func live(name string, value func(*Live) []byte) Property {
	return Property{name, func(s Source) ([]byte, error) {
		l, err := s.Live()
		if err != nil {
			return nil, err
		}
		return value(l), nil
	}}
}

func drainTarget(l *Live) []byte {
	if l.drainTarget == failover.NodeNone {
		return nil
	}
	return registry.EncodeDWord(l.drainTarget)
}

// inherited defines a timeout that a resource takes from its type unless it stores its own.
func inherited(name string) Property {
	return Property{name, func(s Source) ([]byte, error) {
		if _, err := s.Stored(name); !errors.Is(err, registry.ErrNotFound) {
			return nil, err
		}
		ms, err := s.TypeTimeout(name)
		if ms == 0 {
			return nil, err
		}
		return registry.EncodeDWord(ms), err
	}}
}

// reference defines a property that is stored as the ID of another object, and shown as its name.
func reference(name string, class schema.Class) Property {
	return Property{name, func(s Source) ([]byte, error) {
		v, err := s.Stored(name)
		if err != nil && !errors.Is(err, registry.ErrNotFound) {
			return nil, err
		}
		if v.Type != registry.TypeSZ && v.Type != registry.TypeExpandSZ {
			return registry.EncodeSZ(""), nil
		}
		shown, err := s.NameOf(class, registry.DecodeSZ(v.Data))
		return registry.EncodeSZ(shown), err
	}}
}

func backupInProgress(s Source) ([]byte, error) {
	running, err := s.BackupInProgress()
	if running {
		return registry.EncodeDWord(1), err
	}
	return registry.EncodeDWord(0), err
}

// security returns the cluster's security descriptor, which has a default if none is stored.
func security(s Source) ([]byte, error) {
	v, err := s.Stored(schema.ValSecurity)
	if len(v.Data) > 0 || err != nil && !errors.Is(err, registry.ErrNotFound) {
		return v.Data, err
	}
	return sd.DefaultCluster().Marshal()
}
