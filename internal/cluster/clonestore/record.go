package clonestore

import (
	"fmt"

	"clusd/clusdb/registry"
	"clusd/internal/api/restypes"
)

// Some types keep a record of which instance has the data. It is a hidden record, so no client can
// write an old one back, and a change of it is no change of the configuration.

// MaxRecordBytes limits the record of a clone.
const MaxRecordBytes = 16 << 10

// KeepsRecord reports whether the type of a clone keeps a record.
func (c *Clone) KeepsRecord() bool { return restypes.Find(c.Type).KeepsRecord }

func (c *Clone) recordName() string { return registry.HiddenCloneRecord + registry.FoldName(c.Name) }

// Record returns the record of a clone, or "". An update conflicts if the record changes.
func (c *Clone) Record(tx *registry.Tx) (string, error) {
	data, err := tx.Hidden(c.recordName())
	return string(data), err
}

// SetRecord replaces the record of a clone. An empty text deletes it.
func (c *Clone) SetRecord(tx *registry.Tx, text string) error {
	if len(text) > MaxRecordBytes {
		return fmt.Errorf("the record of clone %s has %d bytes, and at most %d can be stored", c.Name, len(text), MaxRecordBytes)
	}
	tx.Requires(registry.SecretsVersion)
	if c.showsFailover(text) {
		if err := c.EndCreation(tx); err != nil {
			return err
		}
	}
	if text != "" {
		if err := c.NoteData(tx); err != nil {
			return err
		}
	}
	return tx.SetHidden(c.recordName(), []byte(text))
}

// dropRecord deletes the record of a clone. It writes nothing if there is none.
func (c *Clone) dropRecord(tx *registry.Tx) error {
	if err := c.EndCreation(tx); err != nil {
		return err
	}
	if text, err := c.Record(tx); text == "" {
		return err
	}
	return c.SetRecord(tx, "")
}
