package pgdata

import (
	"os"
	"path/filepath"
	"testing"
)

// A reserve never makes a disk full, and a small disk gets a small one or none.
func TestReserveLeavesRoom(t *testing.T) {
	for _, c := range []struct{ size, room, want uint64 }{
		{100_000, 50_000, 128}, {700, 600, 87}, {200, 73, 25}, {200, 72, 0}, {64, 40, 0},
	} {
		d := Disk{Reserve: "file", HasWAL: true, size: c.size << 20, Room: c.room << 20, Unit: 16 << 20}
		var got uint64
		if d.LacksReserve() {
			got = d.ReserveSize()
		}
		if d.Room -= got; got>>20 != c.want || d.Full() {
			t.Errorf("%+v: the reserve has %d MiB, and %d MiB stay free", c, got>>20, d.Room>>20)
		}
	}
}

func TestReserveIsNoLink(t *testing.T) {
	dir := t.TempDir()
	other := filepath.Join(dir, "other")
	succeed(t, os.WriteFile(other, []byte("kept"), 0o600))
	for name, link := range map[string]func(string, string) error{"soft": os.Symlink, "hard": os.Link} {
		d := Disk{Reserve: filepath.Join(dir, name), size: 1 << 30, Unit: 1 << 20}
		succeed(t, link(other, d.Reserve+".new"))
		if d.Allocate() == nil {
			t.Errorf("a %s link is taken for a new reserve", name)
		}
		succeed(t, link(other, d.Reserve))
		d.Reserved = 4 // as disks measures it
		if d.Release() == nil || d.Allocate() == nil {
			t.Errorf("a %s link is taken for a reserve", name)
		}
	}
	if text, err := os.ReadFile(other); string(text) != "kept" {
		t.Errorf("the target has %d bytes: %v", len(text), err)
	}
}
