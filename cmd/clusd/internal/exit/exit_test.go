package exit

import (
	"io/fs"
	"syscall"
	"testing"

	"clusd/clusdb"
)

// A full disk always produces an exit code after which systemd restarts the service.
func TestFullDisk(t *testing.T) {
	for _, full := range []error{clusdb.ErrNoSpace, &fs.PathError{Op: "write", Path: "clusd.pid", Err: syscall.ENOSPC}} {
		for _, code := range []int{Database, Access} {
			if got := Code(Errorf(code, "%w: make space", full)); got != Failure {
				t.Errorf("%v ends with exit code %d", full, got)
			}
		}
	}
}
