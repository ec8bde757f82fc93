package atomicfile

import (
	"os"
	"path/filepath"

	"github.com/rogpeppe/go-internal/robustio"
)

// rename tries again for a short time, because Windows refuses while a reader has the file open.
func rename(root *os.Root, from, to string) error {
	return robustio.Rename(filepath.Join(root.Name(), from), filepath.Join(root.Name(), to))
}

// cannotSyncDir is always true, because Windows syncs no directory that is open for reading.
func cannotSyncDir(error) bool { return true }
