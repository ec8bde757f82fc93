package checkpoint

import (
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"clusd/clusdb/registry"
	"clusd/resmon"
)

// shapes are the things that the name app/x can be. OUT stands for a directory beside the checkpoint.
var shapes = map[string]map[string]string{
	"nothing":                   {"app/": ""},
	"a file":                    {"app/x": "../out/key"},
	"an empty file":             {"app/x": ""},
	"a directory":               {"app/x/key": "mine", "app/x/sub/new": "mine"},
	"a relative link":           {"app/x@": "../out/key"},
	"an absolute link":          {"app/x@": "OUT/key"},
	"a dangling link":           {"app/x@": "OUT/none"},
	"a link to a directory":     {"app/x@": "OUT"},
	"a link to a sibling":       {"app/x@": "y", "app/y/key": "sibling"},
	"a loop":                    {"app/x@": "x"},
	"a link with a wayward end": {"app/x@": "./a//b/../\xff\n/"},
}

// Every shape replaces every other, and nothing outside of the checkpoint changes.
func TestLinksReplaceAndAreReplaced(t *testing.T) {
	out := t.TempDir()
	lay(t, out, map[string]string{"key": "theirs", "sub/": ""})
	outside := tree(t, out)
	build := func(shape string) string {
		dir, files := t.TempDir(), maps.Clone(shapes[shape])
		for name, text := range files {
			files[name] = strings.Replace(text, "OUT", out, 1)
		}
		files["out/key"] = "beside"
		lay(t, dir, files)
		return dir
	}
	for stored := range shapes {
		one := build(stored)
		files := take(t, one+"/app")
		for local := range shapes {
			two := build(local)
			if here := take(t, two+"/app"); stored != local && strings.Contains(local, "link") && !loses(here, files) {
				t.Errorf("%s would replace %s without a backup", stored, local)
			}
			err := restore(t.Context(), two+"/app", files)
			if want, got := tree(t, one), tree(t, two); err != nil || !slices.Equal(got, want) {
				t.Errorf("%s over %s: %v\n got %q\nwant %q", stored, local, err, got, want)
			}
			if got := tree(t, out); !slices.Equal(got, outside) {
				t.Fatalf("%s over %s has changed other files: %q", stored, local, got)
			}
		}
	}
}

// A damaged list of files cannot make a restore write elsewhere.
func TestRestoreStaysInside(t *testing.T) {
	dir := t.TempDir()
	lay(t, dir, map[string]string{"app/": "", "out/key": "theirs"})
	before := tree(t, dir+"/out")
	entry := func(name string, mode fs.FileMode, data string) file {
		return file{Name: name, Mode: mode, UID: os.Getuid(), GID: os.Getgid(), Data: []byte(data)}
	}
	top, link := entry(".", fs.ModeDir|0o700, ""), entry("./x", fs.ModeSymlink|0o777, "../out")
	for _, files := range [][]file{{top, link, entry("./x/key", 0o600, "mine")}, {top, entry("./../out/key", 0o600, "mine")}} {
		if err := restore(t.Context(), dir+"/app", files); err == nil || !slices.Equal(tree(t, dir+"/out"), before) {
			t.Errorf("%+v: %v, and outside is %q", files, err, tree(t, dir+"/out"))
		}
	}
}

// A renewal of a certificate changes only a link. It reaches the next start and an export.
func TestLinksFollow(t *testing.T) {
	n := newNode(t)
	dir := filepath.Dir(n.file)
	lay(t, dir, map[string]string{"archive/cert1.pem": "one", "archive/cert2.pem": "two", "conf@": "archive/cert1.pem"})
	n.name(dir)
	n.do(resmon.Online)
	n.must(errors.Join(os.Remove(n.file), os.Symlink("archive/cert2.pem", n.file)))
	n.do(resmon.Offline)
	want := tree(t, dir)
	n.must(os.RemoveAll(dir))
	n.do(resmon.Online)
	if !slices.Equal(n.began, []string{"one", "two"}) || !slices.Equal(tree(t, dir), want) {
		t.Errorf("it began with %q, and has %q", n.began, tree(t, dir))
	}
	n.must(n.db.View(t.Context(), func(tx *registry.Tx) error {
		written, _, err := Export(t.Context(), tx, id, t.TempDir()+"/export")
		if err == nil && !slices.Equal(tree(t, written[0]), want) {
			t.Errorf("the export has %q", tree(t, written[0]))
		}
		return err
	}))
}

// A link that became an empty file or a directory is no trace of a power cut.
func TestReplacedLinkIsNotEmptied(t *testing.T) {
	stored := []file{{Name: "./x", Mode: fs.ModeSymlink, Data: []byte("y")}}
	if emptied([]file{{Name: "./x"}}, stored) || emptied([]file{{Name: "./x", Mode: fs.ModeDir}}, stored) {
		t.Error("the newer files would be replaced")
	}
}

// No link is stored while a node could not restore it. The upgrade ends the refusal by itself.
func TestLinksWaitForUpgrade(t *testing.T) {
	n := newNode(t)
	var upgraded atomic.Bool
	n.m.allKnow = func(version uint32) bool { return upgraded.Load() || version < registry.RoutineVersion }
	dir := filepath.Dir(n.file)
	lay(t, dir, map[string]string{"conf@": "elsewhere"})
	why, _, err := n.m.Control(t.Context(), resmon.ControlRequest{Code: CheckCode, In: registry.EncodeSZ(dir)})
	if err != nil || !strings.Contains(registry.DecodeSZ(why), n.file+" is a symbolic link, which a node with an earlier release") {
		t.Errorf("the check says %q: %v", registry.DecodeSZ(why), err)
	}
	stored := func() bool {
		list, _, bad := n.m.load(id, []string{dir})
		n.must(bad)
		return len(list) > 0
	}
	n.do(resmon.Online)
	n.name(dir)
	n.ask(resmon.Configure)
	n.status(func(e resmon.Event) bool { return strings.HasSuffix(e.Text, "upgrade all nodes first") })
	if stored() {
		t.Error("the link was stored")
	}
	upgraded.Store(true)
	n.until("the link is stored", stored)
}
