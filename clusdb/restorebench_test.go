package clusdb

import (
	"errors"
	"fmt"
	"path/filepath"
	"testing"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
)

// BenchmarkRestoreCluster restores 10,000 online resources on a bare machine.
func BenchmarkRestoreCluster(b *testing.B) {
	db, dir := singleNode(b, freeAddr(b))
	for batch := range 20 {
		update(b, db, func(tx *registry.Tx) (err error) {
			for i := range 500 {
				err = errors.Join(err, schema.CreateObject(tx, schema.KeyResources, schema.NewID(),
					schema.ValName, fmt.Sprint("r", batch, "-", i), schema.ValType, "Generic Service", schema.ValPersistentState, uint32(1)))
			}
			return err
		})
	}
	backup := archiveOf(b, db)
	if err := db.Close(); err != nil {
		b.Fatal(err)
	}
	for b.Loop() {
		restoreOverTCP(b, filepath.Join(b.TempDir(), "db"), backup, RestoreOptions{Node: "NODE1", Key: clusterKeyOf(b, dir)})
	}
}
