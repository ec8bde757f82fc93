package clusdb

import (
	"testing"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
)

// The vote settings are read again after a change that concerns them, and after unknown changes.
func TestTouched(t *testing.T) {
	t.Parallel()
	db := opened(t, formed(t))
	for path, want := range map[string]bool{"": true, schema.KeyNodes + `\99`: true, "NODES": true, "Other": false, `Other\Nodes`: false} {
		var since uint64
		view(t, db, func(tx *registry.Tx) error { since = tx.Index(); return nil })
		update(t, db, func(tx *registry.Tx) (err error) {
			key := registry.Root
			if path != "" {
				if key, _, err = tx.CreateKey(registry.Root, path, nil); err != nil {
					return err
				}
			}
			return tx.SetDWord(key, "marker", 1)
		})
		view(t, db, func(tx *registry.Tx) error {
			// The database may have changed its own values meanwhile.
			marked := func(o *registry.ChangeOp) bool { return o.Value.Name == "marker" && changesVoteSettings(o) }
			if got := tx.Touched(since, marked); got != want {
				t.Errorf("a value of key %q: touched is %v", path, got)
			}
			if !tx.Touched(0, marked) || !tx.Touched(tx.Index()+1, marked) {
				t.Error("unknown changes do not count")
			}
			return nil
		})
	}
}
