package unitgate

import (
	"maps"
	"path/filepath"
	"strings"
	"testing"
)

func TestCompanions(t *testing.T) {
	reserved := gates{"web.service": "web.service", "report.timer": "report.timer", "lost.timer": "lost.timer"}
	have := gates{
		"unloaded.socket": "web.service", "moved.socket": "web.service", "former.service": "report.timer",
		"lost.service": "lost.timer", "deleted.service": "deleted.service", "deleted.socket": "deleted.service",
	}
	starts := map[string]string{"web.socket": "web.service", "moved.socket": "other.service", "report.timer": "job.service"}
	want := gates{"web.socket": "web.service", "unloaded.socket": "web.service", "job.service": "report.timer", "lost.service": "lost.timer"}
	maps.Copy(want, reserved)
	if got := reserved.withCompanions(starts, have); !maps.Equal(got, want) {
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
