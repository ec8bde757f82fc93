package admin

import (
	"testing"

	"clusd/clusdb/pb"
	"clusd/clusdb/registry"
	"clusd/opnums/property"
	"clusd/opnums/win32"
)

// An older node would run the resource without its check.
func TestHealthCheckWaitsForUpgrade(t *testing.T) {
	t.Parallel()
	s := sessionOf(t, newCluster(t), administrators)
	r := newResource(t, s, newGroup(t, s, "web"), "app")
	succeed(t, s.SetProperties(r, property.Private, textProperties("HealthCheck", "80")))
	succeed(t, s.Update(func(tx *registry.Tx) error {
		return tx.SetMember(&pb.Member{Copy: 99, Node: 2, Version: registry.RoutineVersion - 1})
	}))
	wantError(t, "a check", s.SetProperties(r, property.Private, textProperties("HealthCheck", "81")), win32.ErrClusterUpgradeIncompatible)
	succeed(t, s.SetProperties(r, property.Private, textProperties("HealthCheck", "")))
}
