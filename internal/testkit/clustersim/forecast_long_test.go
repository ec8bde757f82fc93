//go:build long

package clustersim

import (
	"syscall"
	"testing"
	"time"

	"clusd/internal/testkit/sequence"
	"clusd/opnums/admin"
)

// TestLargeForecast makes dry runs beside 10,000 running groups. It logs their real duration.
func TestLargeForecast(t *testing.T) {
	const groups = 10_000
	runLarge(t, 3, 3, groups, func(w *largeWorld) error {
		return w.asAdministrator(func(s *admin.Session, _ *process) error {
			measure := func(name string, least int, act func() error) {
				for range 3 {
					began := realTime(t)
					f, err := s.DryRun(act)
					if err != nil || len(f.Groups) < least {
						t.Errorf("%s: the forecast lacks groups: %v", name, err)
					}
					t.Logf("%s: %v", name, realTime(t)-began)
				}
			}
			measure("stop a group", 1, func() error { return actOnGroup(s, sequence.Action{Verb: sequence.Offline, Group: 1}) })
			measure("drain a node", groups/4, func() error { return actOnNode(s, sequence.Action{Verb: sequence.Drain}, w.machines[1].name) })
			return nil
		})
	})
}

// realTime reads the system's clock, because package time is virtual in the simulation.
func realTime(t *testing.T) time.Duration {
	t.Helper()
	var now syscall.Timeval
	if err := syscall.Gettimeofday(&now); err != nil {
		t.Error(err)
	}
	return time.Duration(now.Nano())
}
