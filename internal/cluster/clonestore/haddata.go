package clonestore

import (
	"clusd/clusdb/registry"
	"clusd/internal/api/restypes"
)

// A database without a record is either new or has lost the record, and only a new one may be created
// empty. The value valHadData tells them apart. Unlike the record, it outlasts forced quorum, and is
// in the archives of the cluster. Write leaves it alone.
const valHadData = "HadData"

// NoteData records that a database has had data. It writes nothing for another clone, or a second
// time.
func (c *Clone) NoteData(tx *registry.Tx) error {
	if c.HadData || !restypes.Find(c.Type).ReplicatesDatabase {
		return nil
	}
	c.HadData = true
	return tx.SetDWord(c.Key, valHadData, 1)
}

// ForgetData makes a database a new one.
func (c *Clone) ForgetData(tx *registry.Tx) error {
	if err := c.dropRecord(tx); err != nil {
		return err
	}
	c.HadData = false
	if err := tx.SetDWord(c.Key, valHadData, 0); err != nil {
		return err
	}
	return c.MarkNew(tx)
}
