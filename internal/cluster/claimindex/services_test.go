package claimindex

import (
	"slices"
	"testing"

	"clusd/failover"
	"clusd/internal/api/claims"
	"clusd/internal/api/health"
	"clusd/internal/api/units"
)

func TestServiceFaults(t *testing.T) {
	f := newFixture(t)
	f.put("app", units.Type, "ServiceName", "app", "Units", []string{"app.service", "worker.service", "srv.mount", "app.socket"})
	f.put("login", units.Type, "ServiceName", "remote", "Units", []string{"ssh.service"})
	f.put("mail", units.Type, "ServiceName", "postfix", "Units", []string{"postfix.service", "srv.mount", "systemd-fsck@x.service"})
	f.put("sftp", units.Type, "ServiceName", "sshd")
	f.put("worker", units.Type, "ServiceName", "worker")
	f.put("www", units.Type, "ServiceName", "httpd", "Units", []string{"app.service"})
	want := []health.ServiceFault{
		{ID: "login", Name: "login", Needed: "ssh.service"},
		{ID: "sftp", Name: "sftp", Needed: "sshd.service"},
		{ID: "www", Name: "www", Shared: "the service app", Rival: `resource "app"`},
	}
	f.must(f.View(func(v *View) error {
		if got := v.ServiceFaults(); !slices.Equal(got, want) {
			t.Errorf("got %+v, want %+v", got, want)
		}
		return nil
	}))
	f.wantDuplicates(`www: the service app is already used by resource "app"`)
}

// The real name of a service is refused as a new resource, but a part is not. A stored duplicate
// still starts beside the service, and no probe of one finds the other.
func TestNamesOfAService(t *testing.T) {
	f := newFixture(t)
	f.put("app", units.Type, "ServiceName", "app", "Units", []string{"real.service", "worker.service"})
	f.must(f.View(func(v *View) error {
		verdicts, err := v.Check([]Change{
			{Name: "same", Type: units.Type, Set: map[string]string{"ServiceName": "real"}},
			{Name: "part", Type: units.Type, Set: map[string]string{"ServiceName": "worker"}},
		})
		if err == nil && (verdicts[0].Conflict == nil || verdicts[1].Conflict != nil) {
			t.Errorf("the real name gets %v, and the part %v", verdicts[0].Conflict, verdicts[1].Conflict)
		}
		return err
	}))

	f.put("real", units.Type, "ServiceName", "real")
	for id, running := range map[string]string{"app": "real", "real": "app"} {
		f.state = map[string]*failover.ResourceLive{running: {At: &failover.Place{Node: 1}}}
		site := Site{Node: 1, Started: &claims.Table{}, Runs: func(other string) bool { return other == running }}
		f.must(f.View(func(v *View) error {
			if c, err := v.BlocksStart(id, 1, site); c != nil || err != nil {
				t.Errorf("the start of %s is refused: %v, %v", id, c, err)
			}
			c, err := v.BlocksProbe(id, site)
			if c == nil {
				t.Errorf("the probe of %s would find %s", id, running)
			}
			return err
		}))
	}
}
