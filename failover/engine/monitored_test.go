package engine

import (
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover"
	"clusd/resmon"
)

// The monitor receives the timeouts and intervals of a resource. Unset ones come from the type, or
// are 0 for the monitor's default. An infinite PendingTimeout means no limit, as it does to the
// planner.
func TestTimes(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const none = failover.Infinite
		names := []string{schema.ValPendingTimeout, schema.ValDeadlockTimeout, schema.ValLooksAlive, schema.ValIsAlive}
		cases := map[string]struct {
			resource, kind []uint32 // in the order of names; missing ones are not stored
			separate       uint32
			want           []int64 // milliseconds
		}{
			"own":     {[]uint32{1, 2, 3, 4}, []uint32{5, 6, 7, 8}, 1, []int64{1, 2, 3, 4}},
			"type's":  {[]uint32{none, none, none, none}, []uint32{5, 6, 7, 8}, 0, []int64{none, 6, 7, 8}},
			"absent":  {nil, []uint32{5, 6, 7, 8}, 0, []int64{5, 6, 7, 8}},
			"nowhere": {nil, nil, 0, []int64{0, 0, 0, 0}},
			"none":    {nil, []uint32{none, none, none, none}, 0, []int64{none, 0, 0, 0}},
		}
		w := newWorld(t, 1)
		for id, c := range cases {
			w.group("group of "+id, id)
			var r resmon.Resource
			w.must(w.list[0].db.Update(t.Context(), w.who, func(tx *registry.Tx) error {
				key, err := tx.OpenKey(registry.Root, schema.KeyResources+`\`+id)
				kind, _, kerr := tx.CreateKey(registry.Root, schema.KeyResourceTypes+`\`+id, nil)
				err = errors.Join(err, kerr, tx.SetString(key, schema.ValType, id), tx.SetDWord(key, schema.ValSeparate, c.separate))
				for i, v := range c.resource {
					err = errors.Join(err, tx.SetDWord(key, names[i], v))
				}
				for i, v := range c.kind {
					err = errors.Join(err, tx.SetDWord(kind, names[i], v))
				}
				return err
			}))
			w.must(w.list[0].db.Local(func(tx *registry.Tx) (err error) { r, err = loadResource(tx, id, &nodeInfo{node: 1}); return err }))
			var got []int64
			for _, d := range []time.Duration{r.PendingTimeout, r.DeadlockTimeout, r.LooksAlive, r.IsAlive} {
				got = append(got, d.Milliseconds())
			}
			if !slices.Equal(got, c.want) || r.SeparateMonitor != (c.separate == 1) {
				t.Errorf("%s: %v, a host of its own: %v; want %v, %d", id, got, r.SeparateMonitor, c.want, c.separate)
			}
		}
	})
}
