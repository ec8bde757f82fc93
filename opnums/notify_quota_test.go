package opnums

import (
	"fmt"
	"testing"

	"clusd/clusdb/registry"
	"clusd/opnums/notify"
	"clusd/opnums/win32"
	"clusd/opnums/wire"
)

// The number of notification ports is limited per account, and does not affect other accounts.
func TestQuotaOfPorts(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	adm, reader := s.client(administrator()), s.client(backupOperator())
	for i := range notify.MaxPorts {
		if out := must[wire.CreateNotifyOut](t, adm, 55, wire.CreateNotifyIn{}); out.Status != 0 {
			t.Fatalf("port %d: %v", i, win32.Status(out.Status))
		}
	}
	last := must[wire.CreateNotifyV2Out](t, adm, 137, wire.CreateNotifyV2In{})
	wantStatus(t, "one more", last.Status, win32.ErrNotEnoughMemory)
	other := must[wire.CreateNotifyOut](t, reader, 55, wire.CreateNotifyIn{})
	wantStatus(t, "another account", other.Status, 0)
	adm.assoc.Close()
	again := s.client(administrator())
	wantStatus(t, "after they were closed", must[wire.CreateNotifyOut](t, again, 55, wire.CreateNotifyIn{}).Status, 0)
	again.assoc.Close()
	reader.assoc.Close()
}

// Unfetched events are limited for all ports of an account together. A port that is read still
// receives small events, and other accounts receive everything.
func TestQuotaOfEvents(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	adm, reader := s.client(administrator()), s.client(backupOperator())
	large, small := &notify.Event{Buffer: make([]byte, 1<<20)}, &notify.Event{Name: "x"}
	queued := func(p *notify.Port, e *notify.Event) bool {
		before := p.Stats().Bytes
		p.Push(notify.Item{Event: e})
		return p.Stats().Bytes-before == e.Size()
	}
	var ports []*notify.Port
	for p := adm.portOf(t, adm.port1(t)); queued(p, large); p = adm.portOf(t, adm.port1(t)) {
		for queued(p, large) {
		}
		if ports = append(ports, p); len(ports) > notify.MaxHeldBytes>>20 {
			t.Fatalf("%d ports hold %d bytes", len(ports), p.Stats().AccountBytes)
		}
	}
	fetched := adm.portOf(t, adm.port1(t))
	if !queued(fetched, small) || queued(fetched, large) {
		t.Error("an empty port refused a small event, or accepted a large one")
	}
	if other := reader.portOf(t, reader.port1(t)); !queued(other, large) {
		t.Error("the port of another account refused an event")
	}
	filters := &notify.Filter{Port: fetched, Slots: make([]notify.Slot, 10_000)} // more than the quota that the large events leave
	if err := s.hub().Watch(filters); err == nil {
		t.Error("a filter was accepted beyond the quota")
	}
	if _, err := ports[0].Next(t.Context(), 1, 0); err != nil {
		t.Fatal(err)
	}
	ports[1].Close()
	if err := s.hub().Watch(filters); err != nil || !queued(fetched, large) {
		t.Errorf("no room after events were fetched: %v", err)
	}
	adm.assoc.Close()
	if n := fetched.Stats().AccountBytes; n != 0 {
		t.Errorf("%d bytes are still counted", n)
	}
	reader.assoc.Close()
}

// A batch that deletes more data than nodes retain for ports does not cause the loss of other
// events. A batch port reports that such a batch occurred.
func TestBatchOfLargeValues(t *testing.T) {
	t.Parallel()
	c := newServer(t).client(administrator())
	k := c.createKey(t, c.rootKey(t), "App")
	var batch []BatchCommand
	for i := range 16 {
		large := BatchCommand{Type: BatchSetValue, ValueType: 3, Name: fmt.Sprint(i), Data: make([]byte, registry.MaxValueSize)}
		wantStatus(t, "set", execute(t, c, k, large).Status, 0)
		batch = append(batch, BatchCommand{Type: BatchDeleteValue, Name: large.Name})
	}
	h := c.port1(t)
	must[wire.AddNotifyKeyOut](t, c, 61, wire.AddNotifyKeyIn{Notify: h, Key: k, Filter: notify.ChangeRegValue})
	port := must[wire.CreateBatchPortOut](t, c, 114, wire.CreateBatchPortIn{Key: k}).BatchPort
	wantStatus(t, "delete", execute(t, c, k, batch...).Status, 0)
	for range batch {
		if out := c.get1(t, h); out.Filter != notify.ChangeRegValue {
			t.Fatalf("got %+v", out)
		}
	}
	const errNotifyEnumDir = 1022
	wantStatus(t, "batch", soon(t, later[wire.GetBatchNotificationOut](t, c, 115, wire.GetBatchNotificationIn{BatchPort: port})).Status, errNotifyEnumDir)
	c.assoc.Close()
}

// If a port closes while a filter is added, the filter's quota is released once.
func TestFilterOfClosedPort(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	c := s.client(administrator())
	other, p := c.portOf(t, c.port1(t)), c.portOf(t, c.port1(t))
	f := &notify.Filter{Port: p, Slots: notify.SlotsOf(notify.Slot{Version: 1}, 1)}
	if err := s.hub().Watch(f); err != nil {
		t.Fatal(err)
	}
	p.Close()
	s.hub().Unwatch(f)
	if n := other.Stats().AccountBytes; n != 0 {
		t.Errorf("%d bytes are counted", n)
	}
	c.assoc.Close()
}
