//go:build unix

package atomicfile

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"
)

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

func wantContent(t *testing.T, path, want string) {
	t.Helper()
	if have, err := os.ReadFile(path); err != nil || string(have) != want {
		t.Errorf("%s has %q (%v), want %q", path, have, err, want)
	}
}

func wantNames(t *testing.T, dir string, want ...string) {
	t.Helper()
	have, err := fs.Glob(os.DirFS(dir), "*")
	if err != nil || !slices.Equal(have, want) {
		t.Errorf("the directory has %q (%v), want %q", have, err, want)
	}
}

func TestModeIsExact(t *testing.T) {
	defer syscall.Umask(syscall.Umask(0o077))
	path := filepath.Join(t.TempDir(), "file")
	for _, o := range []Options{{Mode: 0o644}, {Mode: 0o400, Volatile: true}, {Mode: 0o755, Concurrent: true}} {
		must(t, o.Write(path, []byte(o.Mode.String())))
		info, err := os.Stat(path)
		must(t, err)
		if info.Mode() != o.Mode {
			t.Errorf("the mode is %v, want %v", info.Mode(), o.Mode)
		}
		wantContent(t, path, o.Mode.String())
		wantNames(t, filepath.Dir(path), "file")
	}
}

func TestFailureKeepsTheOldFile(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "file")
	must(t, Write(path, []byte("old"), 0o600))
	err := Options{Mode: 0o600}.Stream(path, func(f *os.File) error {
		_, _ = f.WriteString("half")
		wantContent(t, path, "old")
		if !IsTemporary(f.Name()) {
			t.Errorf("%s does not count as temporary", f.Name())
		}
		return syscall.ENOSPC
	})
	if !errors.Is(err, syscall.ENOSPC) || !strings.Contains(err.Error(), path) {
		t.Errorf("the error is %v, want the path and the cause", err)
	}
	wantContent(t, path, "old")
	must(t, os.MkdirAll(filepath.Join(dir, "full", "child"), 0o700))
	if Write(filepath.Join(dir, "full"), nil, 0o600) == nil {
		t.Error("a directory was replaced")
	}
	wantNames(t, dir, "file", "full")
}

func TestLinksAreNotFollowed(t *testing.T) {
	dir := t.TempDir()
	other := filepath.Join(dir, "other")
	path := filepath.Join(dir, "file")
	must(t, os.WriteFile(other, []byte("other"), 0o600), os.Symlink("other", path))
	must(t, os.Symlink("other", filepath.Join(dir, ".file.new")), os.Link(other, filepath.Join(dir, "own")))
	must(t, Write(path, []byte("first"), 0o600))
	must(t, Options{Mode: 0o600, Temporary: "own"}.Write(path, []byte("second")))
	wantContent(t, other, "other")
	wantContent(t, path, "second")
	wantNames(t, dir, "file", "other")
}

func TestStreamInStaysInItsRoot(t *testing.T) {
	dir, outside := t.TempDir(), t.TempDir()
	must(t, os.Symlink(outside, filepath.Join(dir, "link")), os.Mkdir(filepath.Join(dir, "below"), 0o700))
	root, err := os.OpenRoot(dir)
	must(t, err)
	defer root.Close()
	empty := func(*os.File) error { return nil }
	must(t, Options{Mode: 0o600}.StreamIn(root, "below/file", empty))
	wantNames(t, filepath.Join(dir, "below"), "file")
	if (Options{Mode: 0o600}).StreamIn(root, "link/file", empty) == nil {
		t.Error("a link to the outside was followed")
	}
	wantNames(t, outside)
}

func TestExclusiveKeepsAFile(t *testing.T) {
	t.Chdir(t.TempDir())
	o := Options{Mode: 0o600, Exclusive: true}
	must(t, o.Write("file", []byte("first")))
	if err := o.Write("file", []byte("second")); !errors.Is(err, fs.ErrExist) {
		t.Errorf("the second write returned %v", err)
	}
	wantContent(t, "file", "first")
	wantNames(t, ".", "file")
}

func TestLongestName(t *testing.T) {
	dir := t.TempDir()
	for _, length := range []int{maxNameBytes, 255} {
		must(t, Options{Mode: 0o600, Concurrent: true}.Write(filepath.Join(dir, strings.Repeat("n", length)), nil))
	}
}

func TestConcurrentWriters(t *testing.T) {
	const size = 64 << 10
	dir := t.TempDir()
	path := filepath.Join(dir, "file")
	var writers sync.WaitGroup
	for id := range byte(4) {
		writers.Go(func() {
			for range 50 {
				err := Options{Mode: 0o600, Volatile: true, Concurrent: true}.Write(path, bytes.Repeat([]byte{id}, size))
				have, _ := os.ReadFile(path)
				if err != nil || len(have) != size || bytes.Count(have, have[:1]) != size {
					t.Errorf("the file is mixed or short: %d bytes, %v", len(have), err)
					return
				}
			}
		})
	}
	writers.Wait()
	wantNames(t, dir, "file")
}

func TestOnlyAbandonedFilesAreRemoved(t *testing.T) {
	dir := t.TempDir()
	old := time.Now().Add(-2 * abandonedAfter)
	for _, name := range []string{".file~OLD.new", ".file~backup", ".other~OLD.new"} {
		must(t, os.WriteFile(filepath.Join(dir, name), nil, 0o600), os.Chtimes(filepath.Join(dir, name), old, old))
	}
	must(t, os.WriteFile(filepath.Join(dir, ".file~BUSY.new"), nil, 0o600))
	must(t, Options{Mode: 0o600, Concurrent: true}.Write(filepath.Join(dir, "file"), nil))
	wantNames(t, dir, ".file~BUSY.new", ".file~backup", ".other~OLD.new", "file")
}
