package fileserver

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"
)

// exportsDir has the files that "exportfs -r" reads besides /etc/exports.
const exportsDir = "/etc/exports.d"

// exportFile keeps an export across a restart of the NFS server, but not across a boot. Its text is
// in /run, and is mounted over an empty file in exportsDir. A link would dangle after a crash, and
// exportfs would then fail.
type exportFile struct{ text, point string }

func exportFileOf(id string) exportFile {
	return exportFile{text: filepath.Join(exports, id+".exports"), point: filepath.Join(exportsDir, "clusd-"+id+".exports")}
}

// write makes the file list a directory for clients.
func (f exportFile) write(path string, clients []string, options string) error {
	if err := f.remove(); err != nil {
		return err
	}
	var text strings.Builder
	for _, c := range clients {
		fmt.Fprintf(&text, "%s %s(%s)\n", escape(path), c, options)
	}
	if err := os.WriteFile(f.text, []byte(text.String()), 0o644); err != nil {
		return err
	}
	if err := os.MkdirAll(exportsDir, 0o755); err != nil {
		return err
	}
	if err := os.WriteFile(f.point, nil, 0o644); err != nil {
		return err
	}
	if err := unix.Mount(f.text, f.point, "", unix.MS_BIND, ""); err != nil {
		return fmt.Errorf("mount %s: %w", f.point, err)
	}
	return nil
}

// remove empties the file in every mount namespace. What may remain of it then exports nothing.
func (f exportFile) remove() error {
	err := os.Truncate(f.text, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	_ = unix.Unmount(f.point, unix.MNT_DETACH|unix.UMOUNT_NOFOLLOW) // the start may not have got this far
	_ = os.Remove(f.point)                                          // /etc may be read-only
	return os.Remove(f.text)
}

// escape writes the bytes of a path that have a meaning in exports(5) as octal escapes.
func escape(path string) string {
	var out strings.Builder
	for _, c := range []byte(path) {
		if c <= ' ' || c > '~' || strings.IndexByte(`"#\`, c) >= 0 {
			fmt.Fprintf(&out, `\%03o`, c)
		} else {
			out.WriteByte(c)
		}
	}
	return out.String()
}
