package docker

import (
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// OnNode reports whether the files of a volume in use are in the engine's own directory. A volume
// with the option device is a mount of another file system there.
func (v Volume) OnNode() bool {
	var own, parent unix.Statx_t
	// The mount may be that of a server that does not answer.
	device := func(path string, into *unix.Statx_t) error {
		return unix.Statx(unix.AT_FDCWD, path, unix.AT_STATX_DONT_SYNC, 0, into)
	}
	if device(v.Source, &own) != nil || device(filepath.Dir(v.Source), &parent) != nil {
		return false
	}
	return own.Dev_major == parent.Dev_major && own.Dev_minor == parent.Dev_minor
}

// HasFiles reports whether the volume is known not to be empty.
func (v Volume) HasFiles() bool {
	dir, err := os.Open(v.Source)
	if err != nil {
		return false
	}
	defer dir.Close() //nolint:errcheck // only read
	_, err = dir.Readdirnames(1)
	return err == nil
}
