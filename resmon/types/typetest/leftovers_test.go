//go:build system || long

package typetest

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/vishvananda/netlink"

	"clusd/resmon/guard"
	"clusd/resmon/scope"
)

// The leftover check sees an address and a node's cgroup.
func TestLeftovers(t *testing.T) {
	lo, err := netlink.LinkByName("lo")
	if err != nil {
		t.Fatal(err)
	}
	a, err := netlink.ParseAddr("192.0.2.1/32")
	if err != nil {
		t.Fatal(err)
	}
	if err = netlink.AddrAdd(lo, a); err != nil {
		t.Fatal(err)
	}
	if left := leftovers(t, t.TempDir()); !slices.Contains(left, "address 192.0.2.1/32 lo") {
		t.Errorf("an address is not in %q", left)
	}
	if err = netlink.AddrDel(lo, a); err != nil {
		t.Fatal(err)
	}

	dir := t.TempDir()
	root := scope.Root{Mark: "test-leftovers"}
	if root.Cgroup, err = scope.NewCgroup(root.Mark); err != nil {
		t.Fatal(err)
	}
	b, err := json.Marshal(root)
	if err == nil {
		err = os.WriteFile(filepath.Join(dir, guard.RootOf), b, 0o600)
	}
	if left := scopesOf(dir); err != nil || !slices.Equal(left, []string{root.Cgroup}) {
		t.Errorf("the control group is not all of %q: %v", left, err)
	}
	if err = root.RemoveAll(); err != nil {
		t.Fatal(err)
	}
}
