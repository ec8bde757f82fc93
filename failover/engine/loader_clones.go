package engine

import (
	"errors"
	"maps"
	"slices"
	"strings"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover"
	"clusd/internal/api/restypes"
	"clusd/internal/cluster/clonestore"
)

// This file is the loader's part in clones.

// loadClones returns the configurations of some clones, or nil if there are none. It caches what
// their instances need.
func (l *loader) loadClones(tx *registry.Tx, list []*clonestore.Clone) (configs map[string]*failover.CloneConfig, err error) {
	if len(list) > 0 {
		configs = map[string]*failover.CloneConfig{}
	}
	for _, c := range list {
		config := &failover.CloneConfig{Name: c.Name, PromotedMax: int(c.PromotedMax), Notify: c.Notify, Instances: map[uint32]string{}}
		config.ReplicasStopFirst, config.RepairsPrimary = restypes.Find(c.Type).ReplicasStopFirst, restypes.Find(c.Type).CrashProneServer != nil
		config.ComparesReplicas, config.KeepsRecord = restypes.Find(c.Type).ComparesReplicas, c.KeepsRecord()
		config.Disk, config.ScoresLate = restypes.Find(c.Type).ReplicatesDisk, restypes.Find(c.Type).ScoresLate
		for _, i := range c.Instances {
			config.Instances[i.Node] = i.Resource
		}
		check, failed := c.Check(tx)
		if check != nil {
			config.Check = &failover.CheckConfig{Attribute: check.Attribute, Dampening: check.Dampening}
		}
		name := cloneKey(c.Name)
		configs[name], l.cloneNeeds[name], l.cloneConditions[name] = config, cloneKeys(c.NeedsClones), c.NeedsAttributes
		err = errors.Join(err, failed, loadLineage(tx, c, config))
	}
	return configs, err
}

// changesDetectionTime reports whether a change can alter the DetectionTime of the clones, which
// follows the length of a lease and the check intervals.
func changesDetectionTime(o *registry.ChangeOp) bool {
	top, rest, _ := strings.Cut(o.Path, `\`)
	switch {
	case top == "", strings.EqualFold(top, schema.KeyNetworkInterfaces):
		return true
	case strings.EqualFold(top, schema.KeyResourceTypes) && o.Kind == registry.KeyDeleted:
		return true
	}
	return registry.SameName(o.Value.Name, schema.ValLooksAlive) && affectsFailover(o.Path) && rest != ""
}

// noteAllClones makes the next update read all known clones. It reports whether there are any.
func (l *loader) noteAllClones() bool {
	for name := range l.cloneNeeds {
		l.clones[name] = true
	}
	return len(l.cloneNeeds) > 0
}

// readDirtyClones reads the changed clones. It also returns the instances that have other needs or
// conditions now.
func (l *loader) readDirtyClones(tx *registry.Tx) (configs map[string]*failover.CloneConfig, touched []*read, err error) {
	var list []*clonestore.Clone
	for name := range l.clones {
		c, failed := clonestore.Find(tx, name)
		if failed != nil {
			return nil, nil, failed
		}
		var needs, conditions []string
		if c != nil {
			list, needs, conditions = append(list, c), cloneKeys(c.NeedsClones), c.NeedsAttributes
		}
		if !slices.Equal(needs, l.cloneNeeds[name]) || !slices.Equal(conditions, l.cloneConditions[name]) {
			touched = slices.AppendSeq(touched, maps.Keys(l.referrers[idOf(classClone, name)]))
		}
		delete(l.cloneNeeds, name)
		delete(l.cloneConditions, name)
	}
	configs, err = l.loadClones(tx, list)
	return configs, touched, err
}
