package mscluster

import (
	"testing"

	"clusd/clusdb"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
)

func TestStoredPutIsNoError(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	const path = `MSCluster_Resource.Name="Cluster Name"`
	inst, key := f.get(path), f.find(schema.ClassResource, "Cluster Name").Key
	f.engine.readError = func(tx *registry.Tx) error {
		if text, err := tx.String(key, schema.ValDescription); text != "changed" {
			return err
		}
		return clusdb.ErrNotReady
	}
	f.ok(inst.Set("Description", "changed"))
	stored, err := f.ns.Put(t.Context(), inst)
	f.ok(err)
	if stored != inst {
		t.Error("the resource was read back")
	}
	f.engine.readError = nil
	f.equal(f.get(path).Get("Description"), "changed")
}
