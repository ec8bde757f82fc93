//go:build system || long

package resmon

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
)

func TestDeletedResourcesLeaveNoCgroup(t *testing.T) {
	n := newNode(t, nil)
	want := func(ids ...string) {
		t.Helper()
		if got, err := n.scopeRoot().Cgroups(); err != nil || !slices.Equal(got, ids) {
			t.Fatalf("cgroups %q, %v; want %q", got, err, ids)
		}
	}
	r := shellApp("exec sleep 1000")
	n.run(Online, r, Onlined)
	for _, id := range []string{"deleted/child", "offline"} {
		if err := os.MkdirAll(filepath.Join(n.scopeRoot().Cgroup, id), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	if err := n.PruneScopes(func([]string) ([]string, error) { return []string{r.ID, "deleted"}, nil }); err != nil {
		t.Fatal(err)
	}
	want(r.ID, "offline") // a cgroup with processes stays
	n.run(Offline, r, Stopped)
	n.run(Close, r, Closed)
	want("offline")
}
