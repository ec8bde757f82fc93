package engine

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover"
	"clusd/internal/api/timing"
	"clusd/internal/cluster/clonestore"
	"clusd/resmon"
)

// This file reads and writes the record of which instances of a clone may be promoted.

// reportTime is allowed for a failed check or an expired lease to reach the planner.
const reportTime = time.Second

// maxDetectionTime keeps an absurd check interval from excluding new replicas for good.
const maxDetectionTime = time.Hour

// loadLineage completes the configuration of a clone.
func loadLineage(tx *registry.Tx, c *clonestore.Clone, config *failover.CloneConfig) error {
	config.ID, config.PromoteByScore = c.Set, c.PromotesByScore()
	if c.PromotedMax != 1 {
		return nil
	}
	if len(c.Lineage) > 0 {
		config.Lineage = failover.Lineage{Primary: c.Lineage[0], Heirs: slices.Sorted(slices.Values(c.Lineage[1:]))}
	}
	lease, leaseErr := leaseLength(tx)
	check, checkErr := checkInterval(tx, c)
	config.DetectionTime = uint32(min(lease+check+reportTime, maxDetectionTime).Milliseconds())
	return errors.Join(leaseErr, checkErr)
}

// leaseLength returns the length of a run lease, or 0 if a client has stored an invalid timing.
func leaseLength(tx *registry.Tx) (time.Duration, error) {
	h, err := schema.ReadHeartbeat(tx)
	cross, crossErr := schema.CrossesSubnets(tx)
	constants, _ := timing.Values(h).Constants(cross)
	return constants.Length, errors.Join(err, crossErr)
}

// checkInterval returns the longest LooksAlivePollInterval of a clone's instances.
func checkInterval(tx *registry.Tx, c *clonestore.Clone) (longest time.Duration, err error) {
	kind := resmon.Resource{Type: c.Type}
	if err = typeDefaults(tx, &kind); err != nil {
		return 0, err
	}
	for _, i := range c.Instances {
		key, err := tx.OpenKey(registry.Root, schema.KeyResources+`\`+i.Resource)
		if errors.Is(err, registry.ErrNotFound) || errors.Is(err, registry.ErrInvalidName) {
			continue
		}
		if err != nil {
			return 0, err
		}
		b, err := values(tx, key)
		if err != nil {
			return 0, err
		}
		longest = max(longest, cmp.Or(b.milliseconds(schema.ValLooksAlive), kind.LooksAlive))
	}
	return longest, nil
}

// ForgetLineages is for the restore of a whole cluster. Other instances may have been promoted since
// the backup, so an administrator must name the primary of each clone that had one. No database is
// created again either, also if its archive is of a release that did not note its data.
func ForgetLineages(tx *registry.Tx) error {
	list, err := clonestore.List(tx)
	for _, c := range list {
		err = errors.Join(err, c.NoteData(tx))
		if len(c.Lineage) > 0 {
			err = errors.Join(err, c.SetLineage(tx, failover.PrimaryUnknown, nil))
		}
	}
	return err
}

// persistLineage writes the lineage of an ActionPersist.
func persistLineage(tx *registry.Tx, config *failover.CloneConfig, l *failover.Lineage) error {
	if config == nil { // a later step of the batch has deleted the clone
		return nil
	}
	c, err := clonestore.Find(tx, config.Name)
	switch {
	case err != nil:
		return err
	case c == nil || c.Set != config.ID:
		return fmt.Errorf("%w: clone %s was deleted", errReload, config.Name)
	}
	tx.Requires(registry.SecretsVersion)
	return c.SetLineage(tx, l.Primary, l.Heirs)
}
