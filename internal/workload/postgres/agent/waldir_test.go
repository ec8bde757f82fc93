package agent

import (
	"os"
	"slices"
	"testing"
)

const firstSegment = "000000010000000000000001"

// linkNewWAL gives a directory a link to some WAL in a home.
func linkNewWAL(t *testing.T, d, home directory, link string) directory {
	t.Helper()
	wal, err := newWAL(home, "shop")
	succeed(t, err)
	succeed(t, wal.write(firstSegment, "wal"), wal.below("archive_status").make(), os.Symlink(wal.path, d.below(link).path))
	return wal
}

func TestWALLastsAsLongAsItsDirectory(t *testing.T) {
	d, home := ownDirectory(t), ownDirectory(t)
	var all []directory
	for _, superseded := range []bool{false, false, true, true} {
		staged := d.beside(stagedEnding)
		succeed(t, staged.renew())
		all = append(all, linkNewWAL(t, staged, home, walLink))
		succeed(t, d.install(superseded))
	}
	all = append(all, linkNewWAL(t, d, home, spareLink)) // a move that was interrupted
	twin := d.beside(stagedEnding)
	succeed(t, d.removeSpareWAL(), twin.renew(), os.Symlink(d.linked(walLink), twin.below(walLink).path), twin.discard())
	for i, want := range []bool{true, false, true, true, false} {
		if got := all[i].has(firstSegment); got != want {
			t.Errorf("WAL %d exists: %v, want %v", i, got, want)
		}
	}
	succeed(t, os.RemoveAll(d.kept()))
	if got := d.strayWAL("shop"); !slices.Equal(got, []string{all[0].path}) {
		t.Errorf("the stray WAL is %q, want %s", got, all[0].path)
	}
}

func TestAdoptedLinkLosesOnlyItsWAL(t *testing.T) {
	d, home := ownDirectory(t), ownDirectory(t)
	succeed(t, d.renew(), home.renew(), home.write(firstSegment, "wal"), home.write("notes", "mine"),
		os.Symlink(home.path, d.below(walLink).path), d.discard())
	if got, err := home.names(); !slices.Equal(got, []string{"notes"}) {
		t.Errorf("%q remain (%v)", got, err)
	}
}
