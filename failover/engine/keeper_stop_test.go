package engine

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover"
	"clusd/failover/engine/fakemon"
	"clusd/internal/api/drbd"
	"clusd/resmon"
)

// The view has the group from the moment at which its role waits for a dependent to stop.
func TestViewOfStoppingRole(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newDiskWorld(t)
		if stop := w.seenBy(1).Stop; stop != nil {
			t.Errorf("while the role is online: %+v", stop)
		}
		w.list[1].mon.Script(func(resmon.Command) fakemon.Behaviour { return fakemon.Behaviour{Hold: true} })
		w.report(1, drbd.Report{State: drbd.Broken, Connected: true})
		if stop := w.seenBy(1).Stop; stop == nil || len(stop.Resources) == 0 || stop.Waits != "" {
			t.Errorf("after the score is withdrawn: %+v", stop)
		}
	})
}

func TestWhyGroupWaits(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newDiskWorld(t)
		check := func(name, want string) {
			w.must(w.list[0].db.View(t.Context(), func(tx *registry.Tx) error {
				members, unread := groupMates(tx, "r1")
				got, err := whyGroupWaits(tx, "g", members)
				if !slices.Contains(members, "r0") || !strings.Contains(got, want) || want == "" && got != "" {
					t.Errorf("%s: got %q for %q, want %q", name, got, members, want)
				}
				return errors.Join(unread, err)
			}))
		}
		for _, c := range []struct {
			kind, want string
			values     []any
		}{
			{"Storage Pool", `"r1"`, nil},
			{"Virtual Machine", `"r1"`, nil},
			{"Physical Disk", `"r1"`, []any{"Device", "/dev/sdb"}},
			{"Physical Disk", `"r1"`, []any{"Device", "/dev/drbd7", "FileSystem", "btrfs"}},
			{"Physical Disk", "", []any{"Device", "/dev/drbd7"}},
		} {
			w.configure(c.kind, c.values...)
			w.restart()
			check(c.kind, c.want)
		}
		w.parameters(schema.KeyGroups, "g", failover.ValueWaitForPowerOff, uint32(1))
		check("the property", failover.ValueWaitForPowerOff)
	})
}
