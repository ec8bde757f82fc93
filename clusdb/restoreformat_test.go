package clusdb

import (
	"errors"
	"os"
	"slices"
	"testing"

	"clusd/clusdb/archive"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
)

// Every release restores the archive of format 1 to a working cluster.
func TestRestoreClusterFromFormat1(t *testing.T) {
	t.Parallel()
	backup, err1 := archive.ReadFile("archive/testdata/format1.clusbak")
	key, err2 := archive.ReadKey("archive/testdata/format1.key")
	if err := errors.Join(err1, err2); err != nil {
		t.Fatal(err)
	}
	bubble(t, 1, func(w *world) {
		if err := os.WriteFile(registry.SecretsFile(w.home(1)), key, 0o600); err != nil {
			t.Fatal(err)
		}
		w.cluster = backup.Manifest.ClusterID
		_, db := w.restoreCluster(w.bare(), backup, RestoreOptions{Node: "NODE2"})
		view(t, db, func(tx *registry.Tx) error {
			groups, groupsErr := schema.Objects(tx, schema.ClassGroup)
			accounts, accountsErr := tx.Sealed("accounts")
			if accounts == nil || !slices.ContainsFunc(groups, func(g schema.Object) bool { return g.Name == "Shop" }) {
				t.Errorf("groups %v, %d bytes of accounts", groups, len(accounts))
			}
			return errors.Join(groupsErr, accountsErr)
		})
		w.ready(w.join(db, "NODE1", true), w.join(db, "NODE3", true))
		w.vote("NODE1", "NODE2", "NODE3")
	})
}
