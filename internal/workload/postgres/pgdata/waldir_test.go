package pgdata

import (
	"os"
	"slices"
	"testing"
)

const firstSegment = "000000010000000000000001"

// linkNewWAL gives a directory a link to some WAL in a home.
func linkNewWAL(t *testing.T, d, home Directory, link string) Directory {
	t.Helper()
	wal, err := NewWAL(home, "shop")
	succeed(t, err)
	succeed(t, wal.Write(firstSegment, "wal"), wal.Below("archive_status").Make(), os.Symlink(wal.path, d.Below(link).path))
	return wal
}

func TestWALLastsAsLongAsItsDirectory(t *testing.T) {
	d, home := ownDirectory(t), ownDirectory(t)
	var all []Directory
	for _, superseded := range []bool{false, false, true, true} {
		staged := d.Beside(StagedEnding)
		succeed(t, staged.Renew())
		all = append(all, linkNewWAL(t, staged, home, WALLink))
		succeed(t, d.Install(superseded))
	}
	all = append(all, linkNewWAL(t, d, home, SpareLink)) // a move that was interrupted
	twin := d.Beside(StagedEnding)
	succeed(t, d.RemoveSpareWAL(), twin.Renew(), os.Symlink(d.LinkTarget(WALLink), twin.Below(WALLink).path), twin.Discard())
	for i, want := range []bool{true, false, true, true, false} {
		if got := all[i].Has(firstSegment); got != want {
			t.Errorf("WAL %d exists: %v, want %v", i, got, want)
		}
	}
	succeed(t, os.RemoveAll(d.NewestKept()))
	if got := d.StrayWAL("shop"); !slices.Equal(got, []string{all[0].path}) {
		t.Errorf("the stray WAL is %q, want %s", got, all[0].path)
	}
}

func TestAdoptedLinkLosesOnlyItsWAL(t *testing.T) {
	d, home := ownDirectory(t), ownDirectory(t)
	succeed(t, d.Renew(), home.Renew(), home.Write(firstSegment, "wal"), home.Write("notes", "mine"),
		os.Symlink(home.path, d.Below(WALLink).path), d.Discard())
	if got, err := home.Names(); !slices.Equal(got, []string{"notes"}) {
		t.Errorf("%q remain (%v)", got, err)
	}
}
