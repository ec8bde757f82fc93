package clusdb

import (
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"clusd/clusdb/registry"
	"clusd/internal/api/timing"
)

// largeFrames counts the frames of at least a given size that are sent to replica 3.
type largeFrames struct {
	Wire
	size  int
	count *atomic.Int32
}

func (l largeFrames) Send(to uint64, urgent bool, frame []byte) bool {
	if to == 3 && len(frame) >= l.size {
		l.count.Add(1)
	}
	return l.Wire.Send(to, urgent, frame)
}

// A replica that answers heartbeats but is slow to store an append does not get it again and again.
func TestAppendIsNotRepeated(t *testing.T) {
	t.Parallel()
	bubble(t, 35, func(w *world) {
		const size = 16 << 10
		var sent atomic.Int32
		var d disks
		w.hook = d.hook
		w.options = func(_ uint64, o *Options) { o.Wire = largeFrames{o.Wire, size, &sent} }
		a, _, _ := w.three()
		w.lead(a)
		w.equal()
		thaw := d.stall(3)
		defer thaw()
		sent.Store(0)
		err := a.Commit(w.t.Context(), registry.Who{}, func(tx *registry.Tx) error {
			return tx.SetString(registry.Root, "large", strings.Repeat("x", size))
		})
		if err != nil {
			t.Fatal(err)
		}
		a.Unreachable(3) // raft probes from now on
		if w.keepRunning(3 * time.Second); sent.Load() < 1 || sent.Load() > 2 {
			t.Errorf("the entry was sent %d times", sent.Load())
		}
		thaw()
		w.equal()
	})
}

// delayedLane holds back the ordinary frames from replica 1 to replica 3, as a silent connection does.
type delayedLane struct {
	Wire
	silent *atomic.Bool
	held   chan []byte
}

func (d delayedLane) Send(to uint64, urgent bool, frame []byte) bool {
	if to != 3 || urgent || !d.silent.Load() {
		return d.Wire.Send(to, urgent, frame)
	}
	select {
	case d.held <- frame:
	default:
	}
	return true
}

// An append that arrives after its sender was elected again causes no snapshot.
func TestLateAppendNeedsNoSnapshot(t *testing.T) {
	t.Parallel()
	bubble(t, 38, func(w *world) {
		var silent atomic.Bool
		held := make(chan []byte, 1)
		w.options = func(id uint64, o *Options) {
			if id == 1 {
				o.Wire = delayedLane{o.Wire, &silent, held}
			}
		}
		a, b, c := w.three()
		w.lead(a)
		w.equal()
		before := w.streams.Load()
		silent.Store(true)
		a.Unreachable(3)
		late := <-held
		w.lead(b)
		w.lead(a)
		w.until("the replica follows", func() bool { return c.node.leader.Load() == 1 })
		c.Receive(1, late)
		time.Sleep(time.Second)
		silent.Store(false)
		w.equal()
		if sent := w.streams.Load() - before; sent != 0 {
			t.Errorf("the leader has sent %d snapshots", sent)
		}
	})
}

// Snapshots begin two at a time, and slow ones hold back the others only for their turn.
func TestSnapshotTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		turns, finish := make(snapshotTurns, maxSnapshotSends), make(chan error)
		var begun atomic.Int32
		var wg sync.WaitGroup
		defer wg.Wait()
		defer close(finish)
		for range 10 {
			wg.Go(func() { turns.run(t.Context(), func() error { begun.Add(1); return <-finish }) })
		}
		expect := func(want int32) {
			if synctest.Wait(); begun.Load() != want {
				t.Errorf("%d snapshots have begun, want %d", begun.Load(), want)
			}
		}
		expect(2)
		finish <- nil
		expect(3)
		time.Sleep(snapshotTurnTime)
		expect(5)
	})
}

// Slow rounds, as under overload, cause no more renewals and rounds than quick ones.
func TestSlowRoundsAddNoTraffic(t *testing.T) {
	t.Parallel()
	bubble(t, 36, func(w *world) {
		first := w.form()
		w.useProfile(first, timing.Standard)
		for i := 2; i <= 10; i++ {
			w.ready(w.join(first, fmt.Sprint("NODE", i), false))
		}
		w.until("the votes are settled", w.votesConverged)
		frames := func(delay time.Duration) int {
			w.mu.Lock()
			w.delay, w.frames = delay, map[uint64]int{}
			w.mu.Unlock()
			w.keepRunning(10 * time.Second)
			w.mu.Lock()
			defer w.mu.Unlock()
			return w.frames[first.node.leader.Load()]
		}
		quick := frames(2 * time.Millisecond)
		for _, delay := range []time.Duration{20 * time.Millisecond, 40 * time.Millisecond, 100 * time.Millisecond} {
			slow := frames(delay)
			if t.Logf("delay %v: %d frames to the leader, instead of %d", delay, slow, quick); slow > quick*11/10 {
				t.Fail()
			}
		}
	})
}

// A large cluster keeps a leader that is silent for longer than a small one allows. The loss of the
// leader still stops nothing.
func TestLargeClusterKeepsBusyLeader(t *testing.T) {
	t.Parallel()
	bubble(t, 37, func(w *world) {
		first := w.form()
		w.useProfile(first, timing.Standard)
		for i := 2; i <= 16; i++ {
			w.ready(w.join(first, fmt.Sprint("NODE", i), false))
		}
		w.until("the votes are settled", w.votesConverged)
		leader := w.node(first.node.leader.Load())
		before, _ := leader.Leads()
		for range 5 {
			w.on(leader, func(*raftNode) { <-time.After(600 * time.Millisecond) })
			w.keepRunning(time.Second)
		}
		if term, leads := leader.Leads(); !leads || term != before {
			t.Error("the busy leader was replaced")
		}
		w.crash(leader.copyID())
		w.keepRunning(6 * time.Second)
	})
}
