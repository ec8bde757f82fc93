package agent

import (
	"encoding/binary"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"clusd/internal/api/postgres"
)

// A reserve never makes a disk full, and a small disk gets a small one or none.
func TestReserveLeavesRoom(t *testing.T) {
	for _, c := range []struct{ size, room, want uint64 }{
		{100_000, 50_000, 128}, {700, 600, 87}, {200, 73, 25}, {200, 72, 0}, {64, 40, 0},
	} {
		d := disk{reserve: "file", hasWAL: true, size: c.size << 20, room: c.room << 20, unit: 16 << 20}
		var got uint64
		if d.lacksReserve() {
			got = d.reserveSize()
		}
		if d.room -= got; got>>20 != c.want || d.full() {
			t.Errorf("%+v: the reserve has %d MiB, and %d MiB stay free", c, got>>20, d.room>>20)
		}
	}
}

func TestReserveIsNoLink(t *testing.T) {
	dir := t.TempDir()
	other := filepath.Join(dir, "other")
	succeed(t, os.WriteFile(other, []byte("kept"), 0o600))
	for name, link := range map[string]func(string, string) error{"soft": os.Symlink, "hard": os.Link} {
		d := disk{reserve: filepath.Join(dir, name), size: 1 << 30, unit: 1 << 20}
		succeed(t, link(other, d.reserve+".new"))
		if d.allocate() == nil {
			t.Errorf("a %s link is taken for a new reserve", name)
		}
		succeed(t, link(other, d.reserve))
		d.reserved = 4 // as disks measures it
		if d.release() == nil || d.allocate() == nil {
			t.Errorf("a %s link is taken for a reserve", name)
		}
	}
	if text, err := os.ReadFile(other); string(text) != "kept" {
		t.Errorf("the target has %d bytes: %v", len(text), err)
	}
}

// Only the renamed files after the last one with WAL count as recycled.
func TestRecycledSegments(t *testing.T) {
	w := &walListing{dir: ownDirectory(t), size: 16 << 20, files: segmentsNamed("1.03 1.04 1.05 1.06 1.07 1.08")}
	succeed(t, w.dir.renew())
	for i, written := range []uint64{1, 4, 5, 0, 2, 3} {
		succeed(t, w.dir.write(w.files[i], string(binary.NativeEndian.AppendUint64(make([]byte, 8), written*w.size))))
	}
	if got := w.recycled(); !slices.Equal(got, segmentsNamed("1.08 1.07")) {
		t.Errorf("got %v", got)
	}
}

func TestDelayOfArchive(t *testing.T) {
	const prefix = "the archive falls behind: the oldest segment of WAL has waited for more than "
	w := &walListing{dir: ownDirectory(t), size: 16 << 20}
	succeed(t, w.dir.renew(), w.statuses().make())
	for index := range uint64(100) {
		w.ready = append(w.ready, segmentFile(1, index, w.size))
	}
	succeed(t, w.mark(w.ready[0], true))
	for waited, want := range map[time.Duration]string{0: "", 30 * time.Second: "", 2 * time.Minute: prefix + "a minute", 2 * time.Hour: prefix + "an hour"} { //nolint:exhaustive // the keys are ages, not units
		if got := describeDelay(w.longestWait(time.Now().Add(waited))); got != want {
			t.Errorf("after %v: got %q", waited, got)
		}
	}
}

func TestBacklogLimit(t *testing.T) {
	waiting := segmentsNamed("1.03 1.04 1.05 1.06 1.07")
	for _, c := range []struct {
		mib      uint64
		segments int
		want     bool
	}{{0, 5, false}, {80, 5, false}, {79, 5, true}, {1, 4, false}} {
		a := &archivist{s: &supervisor{output: func(string) {}}}
		now := &situation{config: &config{storage: storageConfig{backlogLimit: c.mib << 20}}}
		got := a.limitBacklog(now, waiting[:c.segments], 16<<20)
		if got != c.want || got != (a.ledger.Unbroken == boundAfter(waiting[4])) || a.ledger.Hole.has(waiting[0]) {
			t.Errorf("%+v: got %t and %+v", c, got, a.ledger)
		}
	}
}

func FuzzSlotFile(f *testing.F) {
	f.Add(append(binary.NativeEndian.AppendUint32(nil, 0x1051CA1), make([]byte, 196)...))
	f.Fuzz(func(t *testing.T, state []byte) {
		start, ok := parseSlotStart(string(state))
		if ok && start != postgres.LSN(binary.NativeEndian.Uint64(state[96:])) || !ok && start != 0 {
			t.Errorf("got %d, %t", start, ok)
		}
	})
}
