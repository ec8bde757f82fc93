package logins

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"slices"

	"github.com/rogpeppe/go-internal/lockedfile"

	"clusd/internal/frontend/exit"
	"clusd/internal/host/atomicfile"
	"clusd/internal/text/usertext"
	"clusd/internal/text/yamltext"
)

// Suffix turns the path of a profile into that of the file of all logins.
const Suffix = ".logins"

// Load reads the profile at path, and the logins beside it. Both may be missing.
func Load(path string) (*Set, error) {
	profiles, err := read(path, false)
	if err != nil {
		return nil, err
	}
	s := &Set{}
	if s.All, err = read(path+Suffix, true); err != nil {
		return nil, err
	}
	if len(profiles) == 0 {
		return s, nil
	}
	if i := slices.IndexFunc(s.All, profiles[0].sameProfile); i >= 0 {
		s.Current = s.All[i]
		return s, nil
	}
	s.Current = profiles[0]
	s.Current.Name = s.freeName(unnamed)
	s.All = slices.Insert(s.All, 0, s.Current)
	return s, nil
}

// read reads one file. It holds passwords, so read refuses it if other users have access to it.
func read(path string, named bool) ([]*Login, error) {
	info, err := os.Stat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("profile: %w", err)
	}
	if runtime.GOOS != "windows" && info.Mode().Perm()&0o077 != 0 { // Windows has no mode bits
		return nil, exit.Usagef("profile %s may be read by others: chmod 600 it", path)
	}
	data, err := usertext.Load(nil, path, usertext.MaxSettings)
	if err != nil {
		return nil, fmt.Errorf("profile: %w", err)
	}
	list, err := parse(data, named)
	if err != nil {
		return nil, exit.Usagef("profile %w", usertext.InFile(path, err))
	}
	return list, nil
}

// Update changes the logins under a lock. It writes the profile last, so the former one is among
// the saved logins before it is replaced.
func Update(path string, change func(*Set) error) error {
	if err := atomicfile.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return fmt.Errorf("profile: %w", err)
	}
	lock, err := lockedfile.OpenFile(path+".lock", os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return fmt.Errorf("lock the profile: %w", err)
	}
	defer lock.Close() //nolint:errcheck // it has no content
	s, err := Load(path)
	if err != nil {
		return err
	}
	before := s.profile()
	if err = change(s); err != nil {
		return err
	}
	if i := slices.Index(s.All, s.Current); i > 0 { // Load takes the first of two equal logins
		s.All[0], s.All[i] = s.All[i], s.All[0]
	}
	if err = write(path+Suffix, s.All); err != nil {
		return err
	}
	if slices.EqualFunc(before, s.profile(), (*Login).sameProfile) {
		return nil
	}
	return write(path, s.profile())
}

// profile returns the documents of the profile: one or none.
func (s *Set) profile() []*Login {
	if s.Current == nil {
		return nil
	}
	return []*Login{s.Current.profile()}
}

func write(path string, list []*Login) error {
	var docs [][]byte
	for _, l := range list {
		doc, err := yamltext.Marshal(l)
		if err != nil {
			return err
		}
		docs = append(docs, doc)
	}
	text := bytes.Join(docs, []byte("---\n"))
	if len(text) > usertext.MaxSettings {
		return exit.Usagef("the logins need more than %d MiB: remove some with clusctl login rm", usertext.MaxSettings>>20)
	}
	if err := replace(path, text); err != nil {
		return fmt.Errorf("write the profile: %w", err)
	}
	return nil
}

// replace writes a file atomically and durably. It keeps a symbolic link. The caller has the lock.
func replace(path string, text []byte) error {
	if target, err := filepath.EvalSymlinks(path); err == nil {
		path = target
	}
	// With a fixed name, the passwords of an interrupted write do not outlast the next one.
	return atomicfile.Options{Mode: 0o600, Temporary: filepath.Base(path) + ".writing"}.Write(path, text)
}
