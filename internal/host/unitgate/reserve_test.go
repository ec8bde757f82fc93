package unitgate

import (
	"maps"
	"path/filepath"
	"strings"
	"testing"

	"clusd/internal/host/unittree"
)

func TestWantedGates(t *testing.T) {
	services := map[string]unittree.Service{
		"web.service": {Main: "httpd.service", Parts: []string{"worker.service", "both.service", OwnUnit}, Triggers: []string{"web.socket"}},
		"db.service":  {Main: "db.service", Parts: []string{"both.service", "../x.service"}, ClusterMounts: []string{"srv.mount"}},
	}
	have := gates{
		"former.service": "web.service", "silent.socket": "silent.service", "deleted.service": "deleted.service",
		"old.service": "old.service", "worker.service": "old.service",
	}
	want := gates{
		"web.service": "web.service", "httpd.service": "web.service", "worker.service": "web.service", "web.socket": "web.service",
		"db.service": "db.service", "srv.mount": "db.service",
		"silent.service": "silent.service", "silent.socket": "silent.service", "old.service": "old.service",
	}
	got := wantedGates([]string{"web.service", "db.service", "silent.service"}, []string{"old.service"}, services, have)
	if !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

// Whatever a ServiceName or a drop-in holds, a permit stays one file and one line.
func FuzzDropIn(f *testing.F) {
	for _, name := range []string{"web.service", `pg@a\x2db.service`, "../web.service", "a\nb.service", "a%n.service", ".lent"} {
		f.Add(preamble + name + "\n")
	}
	f.Fuzz(func(t *testing.T, text string) {
		owner := ownerIn(text, preamble)
		if owner != "" && (filepath.Dir(permit(owner)) != permitDir || permit(owner) == loanDir || strings.ContainsAny(owner, "\n% ")) {
			t.Errorf("%q is accepted", owner)
		}
	})
}
