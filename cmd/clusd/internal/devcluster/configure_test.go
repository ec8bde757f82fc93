package devcluster

import (
	"net/netip"
	"os"
	"path/filepath"
	"testing"

	"clusd/internal/testkit/testnode"
)

// An edited configuration is used at the next start, and is never lost.
func TestEditsAreKept(t *testing.T) {
	path, addr := filepath.Join(t.TempDir(), "clusd.yaml"), netip.MustParseAddr(testnode.Address(1))
	typesDir := func(d *Cluster, want string, notes int) {
		t.Helper()
		c, err := d.configure(path, 1, addr)
		if err != nil || c.ResourceDirs.Plugin != want || len(d.notes) != notes {
			t.Fatalf("%+v, %v, notes %q; want %s", c, err, d.notes, want)
		}
	}
	typesDir(&Cluster{}, "/usr/lib/clusd/types", 0)
	edited := testnode.ReadFile(t, path) + "resources: {types_dir: /opt/edited} # mine\n"
	if err := os.WriteFile(path, []byte(edited), 0o600); err != nil {
		t.Fatal(err)
	}
	typesDir(&Cluster{}, "/opt/edited", 0)
	typesDir(&Cluster{TypesDir: "/opt/flag"}, "/opt/flag", 1)
	typesDir(&Cluster{}, "/opt/flag", 0)
	if got := testnode.ReadFile(t, path+".old"); got != edited {
		t.Errorf("the edited file has become %q", got)
	}
}
