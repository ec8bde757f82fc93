package engine

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"

	"clusd/clusdb/lease"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover"
	"clusd/failover/detect"
)

// A disk's group waits when its node is lost, unless the node reported that it is fenced or the
// disk is reserved. A forecast predicts that.
func TestUnfencedDisk(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newHastyWorld(t, 2)
		w.group("g", "r1")
		first := w.list[0]
		set := func(f func(tx *registry.Tx, disk registry.KeyID) error) {
			t.Helper()
			w.must(first.db.Update(t.Context(), w.who, func(tx *registry.Tx) error {
				disk, err := tx.OpenKey(registry.Root, schema.KeyResources+`\r1`)
				return errors.Join(err, f(tx, disk))
			}))
		}
		first.do(failover.Request{Kind: failover.RequestOnlineGroup, Object: "g"})
		first.settle(2)
		inc, _ := w.list[1].db.RunLease()
		unfenced := detect.Report{Incarnation: inc, Unfenced: true}
		for _, c := range []struct {
			name, kind string
			report     detect.Report
			reserved   uint32
			fstype     string
			waits      bool
		}{
			{"fenced", "physical disk", detect.Report{Incarnation: inc}, 0, "", false},
			{"fenced when it ran before", "physical disk", detect.Report{Incarnation: inc - 1}, 0, "", true},
			{"reserved", "physical disk", unfenced, 1, "", false},
			{"no disk", "ocf:heartbeat:IPaddr2", unfenced, 0, "", false},
			{"an agent's file system", "ocf:heartbeat:Filesystem", unfenced, 0, "ext4", true},
			{"an agent's file system on the network", "ocf:heartbeat:Filesystem", unfenced, 0, "nfs", false},
			{"an agent's volume group", "ocf:heartbeat:LVM-activate", unfenced, 0, "", true},
			{"a guest", "ocf:heartbeat:VirtualDomain", unfenced, 0, "", true},
			{"unfenced", "physical disk", unfenced, 0, "", true},
			{"an agent of another provider", "ocf:site:Filesystem", unfenced, 0, "ext4", true},
		} {
			set(func(tx *registry.Tx, disk registry.KeyID) error {
				at, _, err := tx.CreateKey(disk, schema.KeyParameters, nil)
				return errors.Join(err, tx.SetString(disk, schema.ValType, c.kind), tx.SetDWord(at, "PersistentReservations", c.reserved),
					tx.SetString(at, "fstype", c.fstype), put(tx, detect.RecordsAt+"2", c.report))
			})
			d, err := first.e.BeginDryRun(t.Context())
			w.must(err)
			w.must(d.LoseNode(t.Context(), 2, false))
			f, err := d.Forecast(t.Context())
			w.must(err)
			if stops := f.Summary.Stops(); strings.Contains(strings.Join(stops, " "), "not fenced") != c.waits {
				t.Errorf("%s: the forecast is %q", c.name, stops)
			}
		}
		for _, c := range []struct {
			name   string
			states []registry.NodeState
			waits  bool
		}{
			{"its lease was over", []registry.NodeState{{Node: 2, Incarnation: inc, Reason: lease.LeaseOver}}, true},
			{"all was stopped", []registry.NodeState{{Node: 2, Incarnation: inc, Reason: lease.AllStopped}}, false},
			{"it is back", []registry.NodeState{{Node: 2, Incarnation: inc + 1, Up: true}}, false},
			{"evicted before the planner looked", nil, true},
		} {
			w.must(first.db.View(t.Context(), func(tx *registry.Tx) error {
				p, list := &planner{e: first.e}, []input{{event: failover.Event{Kind: failover.EventNodeDown, Node: 2, Incarnation: inc}}}
				err := p.read(tx)
				if err == nil {
					_, err = p.loader.config(tx)
				}
				err = errors.Join(err, p.addWrites(tx, c.states, list))
				if (list[0].event.Writes != nil) != c.waits {
					t.Errorf("%s: writes to %v", c.name, list[0].event.Writes)
				}
				return err
			}))
		}
		waits := func() {
			t.Helper()
			first.until(failover.GroupOffline, 1)
			w.must(first.db.View(t.Context(), func(tx *registry.Tx) error {
				g, err := first.e.ViewGroup(tx, "g")
				r, err2 := first.e.ViewResource(tx, "r1")
				if g == nil || !g.Waits || r == nil || r.Writer != 2 || r.At != nil {
					t.Errorf("%+v, %+v", g, r)
				}
				return errors.Join(err, err2)
			}))
		}
		w.list[1].die()
		waits()
		first.stop()
		w.must(first.mon.Stop(t.Context()))
		inc, _ = first.db.RunLease()
		first.db.ReportLeft(inc)
		w.must(first.db.Close())
		first.start() // alone, so the volatile records are gone
		first.ready()
		waits()
		w.must(w.list[1].mon.Stop(t.Context()))
		w.list[1].start()
		first.until(failover.GroupOnline, 0)
	})
}
