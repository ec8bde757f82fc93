package checkpoint

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"sync"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"clusd/internal/testkit/need"
)

// lay creates files under dir: "name" is a file, "name/" a directory and "name@" a symbolic link.
func lay(t *testing.T, dir string, files map[string]string) {
	t.Helper()
	for name, text := range files {
		at := filepath.Join(dir, strings.TrimRight(name, "/@"))
		err := os.MkdirAll(filepath.Dir(at), 0o755)
		switch {
		case strings.HasSuffix(name, "/"):
			err = errors.Join(err, os.MkdirAll(at, 0o755))
		case strings.HasSuffix(name, "@"):
			err = errors.Join(err, os.Symlink(text, at))
		default:
			err = errors.Join(err, os.WriteFile(at, []byte(text), 0o640))
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}

// tree lists the files under dir with their modes, owners and contents.
func tree(t *testing.T, dir string) (list []string) {
	t.Helper()
	err := filepath.WalkDir(dir, func(at string, d fs.DirEntry, err error) error {
		if err != nil || at == dir {
			return err
		}
		info, err := d.Info()
		if err != nil {
			return err
		}
		text := ""
		if info.Mode().IsRegular() {
			b, rerr := os.ReadFile(at)
			text, err = string(b), rerr
		} else if info.Mode().Type() == fs.ModeSymlink {
			text, err = os.Readlink(at)
		}
		s := info.Sys().(*syscall.Stat_t)
		list = append(list, fmt.Sprintf("%s %s %d:%d %q", strings.TrimPrefix(at, dir), info.Mode(), s.Uid, s.Gid, text))
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return list
}

func take(t *testing.T, path string) []file {
	t.Helper()
	list, _, err := scan(path, true)
	if err != nil {
		t.Fatal(err)
	}
	return list
}

func TestRestore(t *testing.T) { testRestore(t, os.Getuid(), os.Getgid()) }

// testRestore checks that files, owners and modes are restored, and that nothing else changes. Some
// of the files belong to the given user and group.
func testRestore(t *testing.T, uid, gid int) {
	t.Helper()
	one, two := t.TempDir(), t.TempDir()
	lay(t, one, map[string]string{"app/conf": "first", "app/empty": "", "app/sub/deep": "x", "app/none/": "", "app/way@": "../beside", "app.conf": "single"})
	if err := errors.Join(os.Chown(one+"/app/conf", uid, gid), os.Chown(one+"/app/sub", uid, -1), os.Lchown(one+"/app/way", uid, gid)); err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(os.Chmod(one+"/app/conf", 0o600|fs.ModeSetuid), os.Chmod(one+"/app/sub", 0o710)); err != nil {
		t.Fatal(err)
	}
	outside := map[string]string{"beside": "mine", "app.conf.old": "old"}
	lay(t, one, outside)
	lay(t, two, outside)
	// Obstacles: different contents, different types, links, and leftovers of a killed restore.
	lay(t, two, map[string]string{
		"app/conf/was/a": "directory", "app/sub": "was a file", "app/more/a": "x", "app/link@": "../beside", "app/empty@": "../beside",
		"app.conf/": "", "app/" + temporary(two+"/app/conf"): "left", temporary(two + "/app.conf"): "left",
	})
	for _, path := range []string{"/app", "/app.conf"} {
		if err := restore(t.Context(), two+path, take(t, one+path)); err != nil {
			t.Fatal(err)
		}
	}
	if want, got := tree(t, one), tree(t, two); !reflect.DeepEqual(got, want) {
		t.Errorf("restored\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
	// Files that already match are not rewritten.
	_, before, err := scan(two+"/app", false)
	if err = errors.Join(err, restore(t.Context(), two+"/app", take(t, one+"/app"))); err != nil {
		t.Fatal(err)
	}
	if _, after, again := scan(two+"/app", false); again != nil || after != before {
		t.Errorf("files that were correct were rewritten: %v", again)
	}
	lay(t, two, map[string]string{"app/conf": "changed"})
	right, err := os.Stat(two + "/app/sub/deep")
	if err = errors.Join(err, restore(t.Context(), two+"/app", take(t, one+"/app"))); err != nil {
		t.Fatal(err)
	}
	if now, gone := os.Stat(two + "/app/sub/deep"); gone != nil || !os.SameFile(right, now) {
		t.Errorf("a file was rewritten because another one was wrong: %v", gone)
	}
	if want, got := tree(t, one), tree(t, two); !reflect.DeepEqual(got, want) {
		t.Errorf("restored again\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

// TestRestoredWhole checks that a missing directory appears with all its files or not at all.
func TestRestoredWhole(t *testing.T) {
	dir := t.TempDir()
	want := []file{{Name: ".", Mode: fs.ModeDir | 0o700}, {Name: "a", Mode: 0o600}, {Name: strings.Repeat("x", 300), Mode: 0o600}}
	for i := range want {
		want[i].UID, want[i].GID = os.Getuid(), os.Getgid()
	}
	if err := restore(t.Context(), dir+"/app", want); !errors.Is(err, unix.ENAMETOOLONG) {
		t.Error(err)
	}
	if left := tree(t, dir); len(left) != 0 {
		t.Errorf("there is %q", left)
	}
}

// TestGivenUp checks that an abandoned restore changes nothing when its file system recovers.
func TestGivenUp(t *testing.T) {
	dir := t.TempDir()
	lay(t, dir, map[string]string{"app/conf": "x"})
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := prune(ctx, dir+"/app", nil); !errors.Is(err, errStopped) {
		t.Error(err)
	}
	if _, err := setAside(ctx, dir+"/app", nil); !errors.Is(err, errStopped) {
		t.Error(err)
	}
	if b, err := os.ReadFile(dir + "/app/conf"); string(b) != "x" {
		t.Errorf("the file has %q: %v", b, err)
	}
}

// TestRestoreAtOnce restores two resources' files concurrently in one directory.
func TestRestoreAtOnce(t *testing.T) {
	dir := t.TempDir()
	for round := range 50 {
		var wg sync.WaitGroup
		for _, name := range []string{"a.key", "b.key"} {
			at, text := filepath.Join(dir, name), fmt.Sprint(name, round)
			wg.Go(func() {
				err := restore(t.Context(), at, []file{{Name: ".", Mode: 0o600, UID: os.Getuid(), GID: os.Getgid(), Data: []byte(text)}})
				if b, bad := os.ReadFile(at); string(b) != text || err != nil || bad != nil {
					t.Errorf("%s has %q, want %q: %v, %v", at, b, text, err, bad)
				}
			})
		}
		wg.Wait()
	}
}

// TestRefused checks that the error for an unsupported path names the limit or the file.
func TestRefused(t *testing.T) {
	dir := t.TempDir()
	lay(t, dir, map[string]string{
		"real/conf": "x", "alias@": "real", "file@": "real/conf", "large/a": strings.Repeat("x", maxBytes),
		"fits": strings.Repeat("x", maxBytes-1),
	})
	if err := syscall.Mkfifo(dir+"/real/pipe", 0o600); err != nil {
		t.Fatal(err)
	}
	for i := range maxFiles {
		lay(t, dir, map[string]string{fmt.Sprintf("many/%d", i): ""})
	}
	for path, want := range map[string]string{
		"/alias/conf": "symbolic link leads to", "/file": "is a symbolic link: use the path of its target",
		"/real": "pipe is neither file nor directory", "/large": "more than 1000000 bytes", "/many": "more than 1000 files",
		"/none/../real": "plain absolute path", "/gone/conf": "the directory of",
	} {
		if _, _, err := scan(dir+path, true); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", path, err, want)
		}
	}
	if got := take(t, dir+"/fits"); len(got) != 1 || len(got[0].Data) != maxBytes-1 {
		t.Errorf("a file at the limit was refused")
	}
	// A link in a parent directory is not followed.
	if err := restore(t.Context(), dir+"/alias/conf", take(t, dir+"/fits")); err == nil {
		t.Error("restored through a symbolic link")
	}
	if b, err := os.ReadFile(dir + "/real/conf"); err != nil || string(b) != "x" {
		t.Errorf("the file behind the link is %q, %v", b, err)
	}
}

// TestLinksNotFollowed replaces a file with a link during a walk. The link must not be followed,
// and the original file must be read.
func TestLinksNotFollowed(t *testing.T) {
	dir := t.TempDir()
	lay(t, dir, map[string]string{"secret": "root's", "app/own": "mine", "app/way@": ".."})
	top, name, err := parent(dir + "/app/own")
	if err != nil {
		t.Fatal(err)
	}
	defer top.Close()
	err = walk(top, name, func(found *os.File, info fs.FileInfo) error {
		swapped := errors.Join(os.Remove(found.Name()), os.Symlink("../secret", found.Name()))
		b, bad := read(found, info.Size())
		if string(b) != "mine" {
			t.Errorf("read %q", b)
		}
		return errors.Join(swapped, bad)
	})
	if err != nil {
		t.Error(err)
	}
	before := tree(t, dir)
	for _, f := range []file{{Name: "way/secret", Mode: 0o666}, {Name: "way/new", Mode: fs.ModeDir | 0o777}, {Name: "way", Mode: fs.ModeDir | 0o777}} {
		if err := put(dir+"/app/"+f.Name, f); err == nil {
			t.Errorf("%s was written through a link", f.Name)
		}
	}
	if after := tree(t, dir); !reflect.DeepEqual(after, before) {
		t.Errorf("files beside the checkpoint are now %q", after)
	}
}

// TestAccessControlLists checks that ACLs are rejected, and are not inherited by restored files.
func TestAccessControlLists(t *testing.T) {
	dir := t.TempDir()
	lay(t, dir, map[string]string{"plain/sub/a": "x", "listed/a": "x", "down/b": "x"})
	// user::rw-, user:1234:r--, group::---, mask::r--, other::---
	acl := []byte{2, 0, 0, 0}
	for _, e := range [][3]uint32{{1, 6, ^uint32(0)}, {2, 4, 1234}, {4, 0, ^uint32(0)}, {16, 4, ^uint32(0)}, {32, 0, ^uint32(0)}} {
		acl = binary.LittleEndian.AppendUint16(acl, uint16(e[0]))
		acl = binary.LittleEndian.AppendUint16(acl, uint16(e[1]))
		acl = binary.LittleEndian.AppendUint32(acl, e[2])
	}
	err := errors.Join(unix.Setxattr(dir+"/listed/a", acls[0], acl, 0), unix.Setxattr(dir+"/down", acls[1], acl, 0))
	if errors.Is(err, unix.ENOTSUP) {
		need.Kernel(t, "access control lists on this file system", err)
	}
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"/listed", "/down"} {
		if _, _, err := scan(dir+name, true); err == nil || !strings.Contains(err.Error(), "access control list") {
			t.Errorf("%s: %v", name, err)
		}
	}
	want := take(t, dir+"/plain")
	if err := restore(t.Context(), dir+"/down/plain", want); err != nil {
		t.Fatal(err)
	}
	if got := take(t, dir+"/down/plain"); !reflect.DeepEqual(got, want) {
		t.Errorf("%+v, want %+v", got, want)
	}
}
