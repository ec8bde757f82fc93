package guard

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"clusd/resmon/scope"
)

// Without cgroups, an earlier guardian's leftovers are found by its tag. A guardian that leaves
// nothing removes the tag.
func TestMarkKept(t *testing.T) {
	for _, entries := range []map[string]*Entry{{"left": {}}, {}} {
		g := &guardian{Settings: Settings{Dir: t.TempDir()}, reaper: &reaper{}, entries: entries}
		root := filepath.Join(g.Dir, RootOf)
		err := errors.Join(os.WriteFile(root, []byte(`{"Cgroup":"","Mark":"1-abc"}`), 0o600), os.WriteFile(filepath.Join(g.Dir, SocketOf), nil, 0o600))
		if err != nil {
			t.Fatal(err)
		}
		if err := g.openRoot(len(entries) > 0); err != nil || g.root.Mark != "1-abc" {
			t.Errorf("%+v, %v", g.root, err)
		}
		if err := g.finish(); err != nil {
			t.Error(err)
		}
		if _, err := os.Stat(root); (err == nil) != (len(entries) > 0) {
			t.Errorf("%d resources are left, the mark: %v", len(entries), err)
		}
	}
}

// An earlier guardian's root cgroup is reused only if there may be leftovers, because it may be in
// an administrator's session.
func TestPlaceKept(t *testing.T) {
	for _, c := range []struct {
		name              string
		there, left, kept bool
	}{{"it ended in order", false, false, false}, {"it left a resource", false, true, true}, {"it was killed", true, false, true}} {
		t.Run(c.name, func(t *testing.T) {
			g := &guardian{Settings: Settings{Dir: t.TempDir()}}
			old := scope.Root{Cgroup: filepath.Join(g.Dir, "session", "clusd-1-abc"), Mark: "1-abc"}
			b, err := json.Marshal(old)
			err = errors.Join(err, os.WriteFile(filepath.Join(g.Dir, RootOf), b, 0o600), os.Mkdir(filepath.Dir(old.Cgroup), 0o700))
			if c.there {
				err = errors.Join(err, os.Mkdir(old.Cgroup, 0o700))
			}
			if err = errors.Join(err, g.openRoot(c.left)); err != nil || (g.root == old) != c.kept {
				t.Errorf("%+v, %v", g.root, err)
			}
			if err = g.root.RemoveAll(); err != nil {
				t.Error(err)
			}
		})
	}
}
