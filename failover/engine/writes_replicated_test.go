package engine

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover"
	"clusd/failover/engine/fakemon"
	"clusd/internal/api/drbd"
	"clusd/internal/cluster/clonestore"
	"clusd/internal/workload/drbd/rule"
	"clusd/resmon"
)

// diskWorld has the replicated disk Db with the minor number 7. Its primary is on the second node,
// which is unfenced. So is the group g, in which the disk r1 depends on r0.
type diskWorld struct{ *recordWorld }

func newDiskWorld(t *testing.T) diskWorld {
	t.Helper()
	w := diskWorld{addRecordClone(newHastyWorld(t, 3), drbd.Type)}
	for _, id := range w.instances {
		w.parameters(schema.KeyResources, id, drbd.PropMinor, uint32(7))
	}
	w.report(1, drbd.Report{State: drbd.Primary, Connected: true})
	w.report(0, drbd.Report{State: drbd.UpToDate, Connected: true})
	w.group("g", "r0", "r1")
	w.configure("Physical Disk", "Device", "/dev/drbd7")
	w.request(failover.RequestMoveGroupTo)
	return w
}

// rest lets the cluster settle in virtual time.
func (diskWorld) rest() { time.Sleep(time.Second) }

func (w diskWorld) report(i int, r drbd.Report) {
	var score *string
	if r.Usable() {
		score = new("100")
	}
	w.set(i, map[string]*string{"master-db": score, drbd.ReportAttribute("Db"): new(r.Encode())})
	w.rest()
}

func (w diskWorld) parameters(class, id string, values ...any) {
	w.update(func(tx *registry.Tx) error {
		return schema.CreateObject(tx, class+`\`+id, schema.KeyParameters, values...)
	})
	w.rest()
}

func (w diskWorld) configure(kind string, values ...any) {
	w.update(func(tx *registry.Tx) error {
		key, err := tx.OpenKey(registry.Root, schema.KeyResources+`\r1`)
		return errors.Join(err, tx.SetString(key, schema.ValType, kind))
	})
	w.parameters(schema.KeyResources, "r1", append([]any{"FileSystem", "", "MountOptions", ""}, values...)...)
}

func (w diskWorld) request(kinds ...failover.RequestKind) {
	for _, kind := range kinds {
		w.list[0].do(failover.Request{Kind: kind, Object: "g", Node: 2})
		w.rest()
	}
}

func (w diskWorld) restart() { w.request(failover.RequestOfflineGroup, failover.RequestOnlineGroup) }

// wantWait checks the forecast and the outlook for the loss of the second node, and whether
// validation would name the disk.
func (w diskWorld) wantWait(name string, waits, unreserved bool) {
	w.t.Helper()
	ctx, first := w.t.Context(), w.list[0]
	d, err := first.e.BeginDryRun(ctx)
	w.must(err)
	w.must(d.LoseNode(ctx, 2, false))
	f, err := d.Forecast(ctx)
	w.must(err)
	if stops := f.Summary.Stops(); strings.Contains(strings.Join(stops, " "), "not fenced") != waits {
		w.t.Errorf("%s: the forecast is %q", name, stops)
	}
	s, err := first.e.Health(ctx)
	if w.must(err); (len(s.Losses[1].Groups) > 0) != waits {
		w.t.Errorf("%s: the outlook is %+v", name, s.Losses[1])
	}
	w.must(first.db.View(ctx, func(tx *registry.Tx) error {
		names, failed := UnreservedDisks(tx)
		if slices.Contains(names, "r1") != unreserved {
			w.t.Errorf("%s: the unreserved disks are %q", name, names)
		}
		return failed
	}))
}

func TestReplicatedDiskWaitsForNoNode(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const disk, device = "Physical Disk", "/dev/drbd7"
		w := newDiskWorld(t)
		for _, c := range []struct {
			name, kind string
			values     []any
			waits      bool
		}{
			{"the device", disk, []any{"Device", device}, false},
			{"an agent and the link", "ocf:heartbeat:Filesystem", []any{"device", drbd.LinkPath("Db"), "fstype", "xfs"}, false},
			{"an unknown agent", "ocf:site:Filesystem", []any{"device", device}, true},
			{"another device of DRBD", disk, []any{"Device", "/dev/drbd70"}, true},
			{"btrfs", disk, []any{"Device", device, "FileSystem", "btrfs"}, true},
			{"a log elsewhere", disk, []any{"Device", device, "MountOptions", "noatime,logdev=/dev/sdb"}, true},
			{"a shared disk", disk, []any{"Device", "/dev/sdb"}, true},
		} {
			w.configure(c.kind, c.values...)
			w.restart()
			w.wantWait(c.name, c.waits, c.waits)
		}
		w.configure(disk, "Device", device)
		w.wantWait("it has started with a shared disk", true, true)
		w.restart()
		w.configure(disk, "Device", "/dev/sdb")
		w.wantWait("it would start with a shared disk", true, true)
		w.configure(disk, "Device", device)
		w.parameters(schema.KeyGroups, "g", failover.ValueWaitForPowerOff, uint32(1))
		w.wantWait("WaitForPowerOff", true, false)
		w.parameters(schema.KeyGroups, "g", failover.ValueWaitForPowerOff, uint32(0))
		w.parameters(schema.KeyResources, w.instances[0], drbd.PropAdopt, "r0")
		w.wantWait("an adopted file system of any kind", true, true)
		w.configure(disk, "Device", drbd.LinkPath("r0"), "FileSystem", "ext4")
		w.restart()
		w.list[1].die()
		w.list[0].untilResource("the disk runs elsewhere", func(l *failover.ResourceLive) bool {
			return l.State == failover.ResourceOnline && l.At.Node != 2
		})
	})
}

func TestDiskAwayFromItsRoleWaits(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newDiskWorld(t)
		w.report(1, drbd.Report{State: drbd.Broken})
		w.restart()
		w.wantWait("the role is on the other node", true, false)
	})
}

// The start of the disk is ordered together with that of its provider, and begins after it.
func TestDeviceChangesBeforeStart(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newDiskWorld(t)
		w.restart()
		w.list[1].mon.Script(func(c resmon.Command) (b fakemon.Behaviour) {
			if c.Kind == resmon.Online && c.Resource.ID == "r0" {
				b.Delay = 3 * time.Second
			}
			return b
		})
		w.restart()
		w.configure("Physical Disk", "Device", "/dev/sdb")
		w.list[0].until(failover.GroupOnline, 2)
		w.configure("Physical Disk", "Device", "/dev/drbd7")
		w.wantWait("it has mounted the shared disk", true, true)
	})
}

func TestOnlyCopyOfDisk(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newDiskWorld(t)
		check := func(first, second rule.Standing, needed ...uint32) {
			t.Helper()
			w.edit(func(tx *registry.Tx, c *clonestore.Clone) error {
				r := rule.Record{Copies: [2]rule.Copy{{Node: "node2", Standing: second}, {Node: "node1", Standing: first}}}
				if first == rule.Unknown {
					return c.SetRecord(tx, "")
				}
				return c.SetRecord(tx, r.Encode())
			})
			w.edit(func(tx *registry.Tx, c *clonestore.Clone) error {
				for _, n := range []uint32{1, 2} {
					if err := CheckCopies(tx, c, n); errors.Is(err, ErrOnlyCopy) != slices.Contains(needed, n) {
						t.Errorf("%q and %q: the removal of node %d gives %v", first, second, n, err)
					}
				}
				return nil
			})
		}
		check(rule.Current, rule.Current)
		check(rule.Behind, rule.Current, 2)
		check(rule.Current, rule.Lost, 1)
		check(rule.Unproven, rule.Current, 2)
		check(rule.Unproven, rule.Unproven, 1, 2)
		check(rule.Unknown, rule.Unknown, 1, 2)
		w.report(0, drbd.Report{State: drbd.Broken}) // the record does not know that yet
		check(rule.Current, rule.Current, 2)
		check(rule.Current, rule.Behind, 1, 2)
	})
}
