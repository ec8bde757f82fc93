package clonestore

import (
	"clusd/clusdb/registry"
	"clusd/internal/workload"
	"clusd/internal/workload/all"
)

// A new database has no record, and neither has one after a restore or forced quorum. A mark tells
// them apart. Its name begins like that of the record, so a new epoch drops both.

func (c *Clone) markName() string { return c.recordName() + `\new` }

// MarkNew records that a database is being created. Any node may have to remove the mark, so all
// must know registry.RoutineVersion.
func (c *Clone) MarkNew(tx *registry.Tx) error { return tx.SetHidden(c.markName(), []byte{1}) }

// IsNew reports whether a database has yet to have its first primary with all standbys.
func (c *Clone) IsNew(tx *registry.Tx) (bool, error) {
	mark, err := tx.Hidden(c.markName())
	return len(mark) > 0, err
}

// EndCreation removes the mark, if there is one.
func (c *Clone) EndCreation(tx *registry.Tx) error {
	if marked, err := c.IsNew(tx); !marked {
		return err
	}
	return tx.SetHidden(c.markName(), nil)
}

// showsFailover reports whether a record is that of a database after its second promotion.
func (c *Clone) showsFailover(record string) bool {
	database, isDatabase := all.Find(c.Type).(workload.Database)
	return isDatabase && database.FailedOver(record)
}
