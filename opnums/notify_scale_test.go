package opnums

import (
	"fmt"
	"os"
	"runtime"
	"slices"
	"sync"
	"testing"
	"time"

	"clusd/clusdb/registry"
	"clusd/opnums/notify"
	"clusd/opnums/wire"
)

// TestManyPorts has many ports with many filters each, whose clients block in GetNotify. Each
// change concerns ten ports, and every port must receive exactly its own events. SOAK=1 uses 1,000
// ports and 10,000 changes at up to 1,000 a second. It then limits the time from the start of a
// commit to the client's response to 20 ms.
func TestManyPorts(t *testing.T) {
	t.Parallel()
	ports, filters, changes, pace := 100, 16, 200, time.Microsecond
	soak := os.Getenv("SOAK") != ""
	if soak {
		ports, filters, changes, pace = 1000, 64, 10000, time.Millisecond
	}
	s := newServer(t)
	c := s.client(administrator())
	groups := make([]registry.KeyID, ports/10) // each watched by ten ports
	handles := make([]wire.HGroup, len(groups))
	for i := range groups {
		handles[i] = c.newGroup(t, fmt.Sprintf("g%d", i))
		obj, _ := c.assoc.Handle([20]byte(handles[i]), c.iface)
		groups[i] = obj.(*group).Key
	}
	before := heap()
	var all []wire.HNotify
	for i := range ports {
		h := c.port1(t)
		for f := range filters {
			in := wire.AddNotifyGroupIn{Notify: h, Group: handles[(i+f)%len(groups)], Filter: notify.ChangeGroupDeleted, NotifyKey: uint32(f)}
			if f == 0 {
				in.Filter = notify.ChangeGroupProperty
			}
			if out := must[wire.AddNotifyGroupOut](t, c, 59, in); out.Status != 0 {
				t.Fatalf("add: %+v", out)
			}
		}
		all = append(all, h)
	}
	t.Logf("%d bytes for each port with %d filters", (heap()-before)/ports, filters)

	began := make([]time.Time, changes)
	late := make([][]time.Duration, ports)
	var wg sync.WaitGroup
	for i, h := range all {
		wg.Go(func() {
			group := i % len(groups)
			for n := group; n < changes; n += len(groups) {
				out, err := invoke[wire.GetNotifyIn, wire.GetNotifyOut](c, 65, wire.GetNotifyIn{Notify: h})
				if err != nil || out.Status != 0 || out.Name != fmt.Sprint("g", group) || out.Filter != notify.ChangeGroupProperty {
					t.Errorf("port %d: %+v, %v", i, out, err)
					return
				}
				late[i] = append(late[i], time.Since(began[n]))
			}
		})
	}
	tick := time.NewTicker(pace)
	defer tick.Stop()
	var writing sync.WaitGroup
	atOnce := make(chan bool, 8) // fewer than the groups, so that one group's changes rarely overlap and skew the times
	for i := range changes {
		<-tick.C
		atOnce <- true
		began[i] = time.Now()
		writing.Go(func() {
			defer func() { <-atOnce }()
			err := s.db.Update(t.Context(), registry.Who{}, func(tx *registry.Tx) error {
				return tx.SetDWord(groups[i%len(groups)], "Priority", uint32(i))
			})
			if err != nil {
				t.Error(err)
			}
		})
	}
	writing.Wait()
	t.Logf("%.0f changes per second", float64(changes-1)/time.Since(began[0]).Seconds())
	wg.Wait()
	took := slices.Concat(late...)
	if len(took) != changes*10 {
		t.Fatalf("%d answers", len(took))
	}
	slices.Sort(took)
	p99 := took[len(took)*99/100]
	t.Logf("%d answers, p50 %v, p99 %v", len(took), took[len(took)/2], p99)
	if soak && p99 > 20*time.Millisecond {
		t.Errorf("p99 is %v", p99)
	}
}

// An account that has the maximum number of filters and never fetches events does not delay other
// accounts' events, because the hub spends no work on a port that has overflowed.
func TestFloodOfFilters(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	c := s.client(administrator())
	below := mustCreate(t, c, rootKey(t, c), "App")
	var flooded []*notify.Port
	for _, deep := range []bool{true, false} {
		for range notify.MaxHeldBytes / 2 / notify.MaxFilters / 256 {
			p := &notify.Port{Version: 1, Owner: reader().Account()}
			if err := s.hub().Add(t.Context(), p); err != nil {
				t.Fatal(err)
			}
			defer p.Close()
			if deep { // the other ports do not watch the key that changes
				flooded = append(flooded, p)
			}
			for range notify.MaxFilters {
				if err := s.hub().Watch(&notify.Filter{Port: p, Slots: notify.SlotsOf(notify.Slot{Version: 1, Key: registry.Root, Subtree: deep}, notify.ChangeRegValue)}); err != nil {
					t.Fatal(err)
				}
			}
		}
	}
	h := c.port1(t)
	must[wire.AddNotifyClusterOut](t, c, 57, wire.AddNotifyClusterIn{Notify: h, Cluster: c.cluster(t), Filter: notify.ChangeGroupAdded})
	var batch []BatchCommand
	for i := range 1000 {
		batch = append(batch, setCommand(fmt.Sprint(i), ""))
	}
	wantStatus(t, "batch", execute(t, c, below, batch...).Status, 0)
	c.newGroup(t, "g")
	c.get1(t, h) // the hub has delivered the batch before this event
	// The hub fills a queue, and finishes the event that overflows it.
	const maxPushes = notify.MaxQueued + notify.MaxFilters
	for i, p := range flooded {
		if n := p.Stats().Pushes; n == 0 || n > maxPushes {
			t.Errorf("port %d was offered %d events, want 1 to %d", i, n, maxPushes)
		}
	}
	c.assoc.Close()
}

// BenchmarkClosePorts closes 16 ports whose filters all wait for the same event. No events are
// delivered meanwhile.
func BenchmarkClosePorts(b *testing.B) {
	c := newServer(b).client(administrator())
	for b.Loop() {
		b.StopTimer()
		var ports []*notify.Port
		for range 16 {
			p := c.portOf(b, c.port1(b))
			ports = append(ports, p)
			for range notify.MaxFilters {
				if err := c.hub().Watch(&notify.Filter{Port: p, Slots: notify.SlotsOf(notify.Slot{Version: 1}, 1)}); err != nil {
					b.Fatal(err)
				}
			}
		}
		b.StartTimer()
		for _, p := range ports {
			p.Close()
		}
	}
	c.assoc.Close()
}

func heap() int {
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int(m.HeapAlloc)
}
