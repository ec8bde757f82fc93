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
	"clusd/resmon"
)

// store writes the type and one private property of a resource straight to the registry.
func (w *world) store(id, kind, name, value string) {
	w.t.Helper()
	w.must(w.list[0].db.Update(w.t.Context(), w.who, func(tx *registry.Tx) error {
		key, err := tx.OpenKey(registry.Root, schema.KeyResources+`\`+id)
		private, _, createErr := tx.CreateKey(key, schema.KeyParameters, nil)
		return errors.Join(err, createErr, tx.SetString(key, schema.ValType, kind), tx.SetString(private, name, value))
	}))
}

// startOn brings a group online on a node.
func (m *machine) startOn(group string, node uint32) {
	m.do(failover.Request{Kind: failover.RequestMoveGroupTo, Object: group, Node: node})
	m.do(online(group))
}

// untilRefused waits until a resource has failed and stopped, for a reason that contains a text.
func (m *machine) untilRefused(id, text string) {
	m.w.t.Helper()
	m.eventually(id+" is refused: "+text, func(tx *registry.Tx) bool {
		l, err := m.e.ViewResource(tx, id)
		return err == nil && l != nil && l.State == failover.ResourceFailed && l.At == nil && strings.Contains(l.Failure, text)
	})
}

// touched reports whether the monitor got a probe or a start for a resource.
func (m *machine) touched(id string) bool {
	return slices.ContainsFunc(m.mon.Done(), func(c resmon.Command) bool {
		return c.Resource.ID == id && (c.Kind == resmon.Check || c.Kind == resmon.Online)
	})
}

// A stored duplicate is neither probed beside its running holder nor started on any node.
func TestDuplicateLeavesHolderAlone(t *testing.T) {
	t.Parallel()
	for _, node := range []uint32{1, 2} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, 2)
			first, second := w.list[0], w.list[1]
			w.group("g", "r1")
			w.store("r1", "IP Address", "Address", "192.0.2.80")
			first.startOn("g", 1)
			first.until(failover.GroupOnline, 1)
			w.group("h", "r2")
			w.store("r2", "ocf:heartbeat:IPaddr2", "ip", "192.0.2.80")
			first.startOn("h", node)
			first.untilRefused("r2", `the address 192.0.2.80 is already used by resource "r1"`)
			if first.touched("r2") || !slices.Contains(first.mon.Running(), "r1") || slices.Contains(second.mon.Running(), "r2") {
				t.Errorf("commands %+v; running %v and %v", first.mon.Done(), first.mon.Running(), second.mon.Running())
			}
			first.do(failover.Request{Kind: failover.RequestOfflineGroup, Object: "g"})
			first.until(failover.GroupOffline, 1)
			first.do(online("h"))
			first.eventually("r2 runs", func(*registry.Tx) bool { return slices.Contains(w.list[node-1].mon.Running(), "r2") })
		})
	}
}

// A service is one thing only on one node. The holder keeps the one that it started with.
func TestDuplicateServiceRunsElsewhere(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 2)
		first := w.list[0]
		w.group("h", "r2")
		w.store("r2", "Generic Service", "ServiceName", "web")
		first.startOn("h", 1)
		first.eventually("r2 runs", func(*registry.Tx) bool { return slices.Contains(first.mon.Running(), "r2") })
		w.store("r2", "Generic Service", "ServiceName", "other")
		w.group("g", "r1")
		w.store("r1", "Generic Service", "ServiceName", "web.service")
		first.startOn("g", 1)
		first.until(failover.GroupOnline, 2)
		if first.touched("r1") {
			t.Errorf("commands %+v", first.mon.Done())
		}
	})
}

// Of two duplicates that start in one plan on different nodes, exactly one runs.
func TestDuplicatesStartAtOnce(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 2)
		first := w.list[0]
		for i, id := range []string{"1", "2"} {
			w.group("g"+id, "r"+id)
			w.store("r"+id, "Storage Pool", "VolumeGroup", "vg0")
			first.do(failover.Request{Kind: failover.RequestMoveGroupTo, Object: "g" + id, Node: uint32(i + 1)})
		}
		first.do(online("g1"))
		first.do(online("g2"))
		first.eventually("one runs, and one has failed", func(tx *registry.Tx) bool {
			var states []uint32
			for _, id := range []string{"r1", "r2"} {
				if l, err := first.e.ViewResource(tx, id); err == nil && l != nil {
					states = append(states, l.State)
				}
			}
			return slices.Contains(states, failover.ResourceOnline) && slices.Contains(states, failover.ResourceFailed)
		})
	})
}

// An agent would take a node's address for its own, and remove it. Not even the sweep probes it.
func TestAddressOfNode(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 2)
		first, second := w.list[0], w.list[1]
		w.group("g", "r1")
		w.store("r1", "ocf:heartbeat:IPaddr2", "ip", second.host())
		first.startOn("g", 1)
		first.untilRefused("r1", "is already used by node NODE2")
		if second.touched("r1") {
			t.Errorf("the probe reached the monitor: %+v", second.mon.Done())
		}
		first.do(failover.Request{Kind: failover.RequestOfflineGroup, Object: "g"})
		second.die()
		w.must(second.mon.Stop(t.Context()))
		second.start()
		second.ready()
		if first.touched("r1") || second.touched("r1") {
			t.Errorf("commands %+v and %+v", first.mon.Done(), second.mon.Done())
		}
	})
}

// A start waits while the probe of a duplicate runs on its node, because that would find it.
func TestStartWaitsForProbeOfDuplicate(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		m := w.list[0]
		w.group("g", "r1", "r2")
		w.store("r1", "Generic Service", "ServiceName", "web")
		w.store("r2", "Generic Service", "ServiceName", "web")
		mon := fakemon.New(nil, nil)
		defer func() { w.must(mon.Stop(t.Context())) }()
		x := newExecutor(&Engine{db: m.db, mon: mon, node: 1})
		start := failover.Action{Kind: failover.ActionOnline, Resource: "r1", Number: 1}
		x.left["r2"] = &stray{asked: true}
		if !x.held(start) {
			t.Error("the start does not wait")
		}
		x.left["r2"].slow = true
		if x.held(start) || !x.refuseClaimed(start) || x.reports.queue[0].Event.Retry != failover.RetryElsewhere {
			t.Errorf("beside a stuck duplicate: %+v", x.reports.queue)
		}
	})
}
