package refusal

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/oiweiwei/go-msrpc/midl/uuid"
	"github.com/oiweiwei/go-msrpc/msrpc/well_known"
)

// go-msrpc assigns each interface to the same specification.
func TestInterfaceNames(t *testing.T) {
	for id, name := range interfaceNames {
		specification, _, _ := strings.Cut(name, ":")
		if theirs := well_known.UUID(*uuid.MustParse(id)).Describe(); !strings.HasPrefix(theirs, specification+":") {
			t.Errorf("%s is %q here, and %q in go-msrpc", id, name, theirs)
		}
		for _, what := range []string{id + " v1.0", strings.ToUpper(id)} {
			if e := (Entry{Kind: Interface, What: what}); e.Name() != name {
				t.Errorf("%s has the name %q, want %q", what, e.Name(), name)
			}
		}
	}
}

func TestProbeIsNoLack(t *testing.T) {
	const probe = "9f6c78ef-fce5-42fa-abea-3e7df91921dc"
	path := filepath.Join(t.TempDir(), "refused.json")
	if err := os.WriteFile(path, []byte(`[{"kind": "interface", "what": "`+probe+`", "count": 3}]`), 0o600); err != nil {
		t.Fatal(err)
	}
	l, err := Load(path)
	if err != nil {
		t.Fatal(err)
	}
	l.Add(Interface, probe, client)
	l.Add(Interface, probe+" v0.0", client) // a client that binds to it needs it
	if list := l.Entries(); len(list) != 1 || list[0].What != probe+" v0.0" || list[0].Name() != "WMI: IWbemLoginClientIDEx" {
		t.Errorf("entries = %+v", list)
	}
}
