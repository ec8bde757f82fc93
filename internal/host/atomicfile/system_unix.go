//go:build unix

package atomicfile

import (
	"errors"
	"os"
	"syscall"
)

func rename(root *os.Root, from, to string) error { return root.Rename(from, to) }

// cannotSyncDir recognizes the answer of some network file systems to the sync of a directory.
func cannotSyncDir(err error) bool {
	return errors.Is(err, syscall.EINVAL) || errors.Is(err, errors.ErrUnsupported)
}
