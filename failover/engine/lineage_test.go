package engine

import (
	"errors"
	"slices"
	"testing"

	"clusd/clusdb/registry"
	"clusd/failover"
)

// checkStoredLineage checks what a cold start and a restore would read, while node 2 is the primary
// and node 1 its replica.
func checkStoredLineage(t *testing.T, m *machine) {
	t.Helper()
	undo := errors.New("undo")
	err := m.db.Update(t.Context(), m.w.who, func(tx *registry.Tx) error {
		before, failed := (&loader{}).config(tx)
		failed = errors.Join(failed, ForgetLineages(tx))
		after, unread := (&loader{}).config(tx)
		if failed = errors.Join(failed, unread); failed != nil {
			return failed
		}
		if c := before.Clones["db"]; c.Lineage.Primary != c.Instances[2] || !slices.Equal(c.Lineage.Heirs, []string{c.Instances[1]}) || c.DetectionTime <= 1000 {
			t.Errorf("the stored clone is %+v", c)
		}
		if l := after.Clones["db"].Lineage; l.Primary != failover.PrimaryUnknown || l.Heirs != nil {
			t.Errorf("after a restore, the lineage is %+v", l)
		}
		return undo
	})
	if !errors.Is(err, undo) {
		t.Fatal(err)
	}
}
