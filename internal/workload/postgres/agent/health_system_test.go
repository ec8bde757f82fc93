//go:build system || long

package agent

import (
	"errors"
	"testing"

	"golang.org/x/sys/unix"
)

// The check spares the WAL's directory only if that is on the file system of the data.
func TestFailedDiskOfWALIsNoticed(t *testing.T) {
	s := &supervisor{dir: ownDirectory(t)}
	wal := s.dir.Below("pg_wal")
	succeed(t, s.dir.Renew(), wal.Make(), s.touchDisks(), unix.Mount("tmpfs", wal.Path(), "tmpfs", unix.MS_RDONLY, ""))
	defer func() { succeed(t, unix.Unmount(wal.Path(), unix.MNT_DETACH)) }()
	if err := s.touchDisks(); !errors.Is(err, unix.EROFS) {
		t.Errorf("with a read-only disk for the WAL, the check returns %v", err)
	}
}
