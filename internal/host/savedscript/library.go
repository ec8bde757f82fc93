package savedscript

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// libraryFiles returns the regular files directly in the library.
func (s Script) libraryFiles() (files []os.FileInfo) {
	if s.Library == "" {
		return nil
	}
	entries, _ := os.ReadDir(s.Library) // it may not be installed
	for _, e := range entries {
		if info, err := os.Stat(filepath.Join(s.Library, e.Name())); err == nil && info.Mode().IsRegular() {
			files = append(files, info)
		}
	}
	return files
}

// libraryCopy returns the directory for the present version of the library, or "" if that has no
// files. All resources share the directory, and it stays until the next boot.
func (s Script) libraryCopy() string {
	var version strings.Builder
	for _, f := range s.libraryFiles() {
		fmt.Fprintln(&version, s.Library, f.Name(), f.Size(), f.ModTime().UnixNano())
	}
	if version.Len() == 0 {
		return ""
	}
	return filepath.Join(filepath.Dir(s.dir), "lib."+hash(version.String()))
}

func (s Script) saveLibrary() error {
	shared := s.libraryCopy()
	if shared == "" {
		return nil
	}
	if _, missing := os.Stat(shared); missing != nil {
		if err := s.copyLibrary(shared); err != nil {
			return err
		}
	}
	return os.Symlink(shared, s.libraryLink())
}

// copyLibrary creates the directory shared with all its files, or not at all.
func (s Script) copyLibrary(shared string) error {
	draft := filepath.Join(s.dir, "draft")
	if err := os.Mkdir(draft, 0o700); err != nil {
		return err
	}
	defer os.RemoveAll(draft) //nolint:errcheck // Discard removes it too
	for _, f := range s.libraryFiles() {
		text, err := os.ReadFile(filepath.Join(s.Library, f.Name()))
		if err != nil {
			return err
		}
		if err = os.WriteFile(filepath.Join(draft, f.Name()), text, f.Mode().Perm()); err != nil {
			return err
		}
	}
	if err := os.Rename(draft, shared); !os.IsExist(err) { // another start may have been first
		return err
	}
	return nil
}
