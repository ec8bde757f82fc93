package checkpoint

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"slices"

	"golang.org/x/sys/unix"

	"clusd/clusdb/registry"
)

// This file reads and writes symbolic links. A link's target is only text: it is never opened.

// linksVersion is the first command version whose nodes restore links. An older node would write a
// link as a file that everybody may change.
const linksVersion = registry.RoutineVersion

func (f file) isLink() bool { return f.Mode.Type() == fs.ModeSymlink }

// storable reads the files at a path like scan, and also fails if some node could not restore them.
func (m *Monitor) storable(at string, whole bool) ([]file, stamp, error) {
	files, is, err := scan(at, whole)
	if i := slices.IndexFunc(files, file.isLink); err == nil && i >= 0 && !m.allKnow(linksVersion) {
		err = fmt.Errorf("%s is a symbolic link, which a node with an earlier release of clusd cannot restore: upgrade all nodes first",
			path.Join(at, files[i].Name))
	}
	return files, is, err
}

// readLink returns the target of a link from openPath.
func readLink(link *os.File) ([]byte, error) {
	target := make([]byte, unix.PathMax)
	n, err := unix.Readlinkat(int(link.Fd()), "", target)
	if err != nil {
		return nil, &fs.PathError{Op: "read", Path: link.Name(), Err: err}
	}
	return slices.Clone(target[:n]), nil
}

// createLink creates the link under an unused name beside the path at.
func (f *file) createLink(p place, at, name string) error {
	if err := p.Symlink(string(f.Data), name); err != nil {
		return err
	}
	link, err := openPath(nil, path.Join(path.Dir(at), name), 0)
	if err != nil {
		return err
	}
	defer link.Close() //nolint:errcheck // nothing was written
	// An application that owns the directory may have put another's file there.
	if info, bad := link.Stat(); bad != nil || info.Mode().Type() != fs.ModeSymlink {
		return errors.Join(errors.New("the new link was replaced"), bad)
	}
	f.setLabel(link)
	return unix.Fchownat(int(link.Fd()), "", f.UID, f.GID, unix.AT_EMPTY_PATH)
}
