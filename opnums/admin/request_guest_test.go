package admin

import (
	"testing"

	"clusd/clusdb/pb"
	"clusd/clusdb/registry"
	"clusd/failover"
	"clusd/internal/api/migration"
	"clusd/opnums/proplist"
	"clusd/opnums/win32"
)

// runningEngine says that every resource is online.
type runningEngine struct{ NoEngine }

func (runningEngine) ViewResource(*registry.Tx, string) (*failover.ResourceLive, error) {
	return &failover.ResourceLive{State: failover.ResourceOnline}, nil
}

// A leader of an earlier release would drop the kind, and reboot the guest.
func TestMigrationWaitsForUpgrade(t *testing.T) {
	t.Parallel()
	s := sessionOf(t, newCluster(t), administrators)
	g := newGroup(t, s, "web")
	_, err := s.CreateResource(g, "vm", "Virtual Machine", 0)
	succeed(t, err)
	s.engine = runningEngine{}
	check := func(kind failover.RequestKind, a Action) (migration.Kind, error) {
		r := a.request(kind)
		failed := s.View(func(tx *registry.Tx) error { return s.checkInput(tx, &r, g) })
		return r.Migration, failed
	}
	input := func(action uint32) Action {
		return Action{Input: proplist.Append(nil, []proplist.Property{proplist.One("Virtual Machine", proplist.SyntaxDWord, registry.EncodeDWord(action))})}
	}
	for action, want := range []migration.Kind{migration.None, migration.Quick, migration.None, migration.None, migration.Live} {
		if got, failed := check(failover.RequestMoveGroup, input(uint32(action))); got != want || failed != nil {
			t.Errorf("the input %d asks for %q: %v", action, got, failed)
		}
	}

	succeed(t, s.Update(func(tx *registry.Tx) error {
		return tx.SetMember(&pb.Member{Copy: 99, Node: 2, Version: registry.RoutineVersion - 1})
	}))
	for _, a := range []Action{input(saveGuest), input(migrateGuest), {Migration: migration.Live}} {
		_, err = check(failover.RequestMoveGroupTo, a)
		wantError(t, "a move", err, win32.ErrClusterUpgradeIncompatible)
	}
	_, err = check(failover.RequestOfflineGroup, input(saveGuest))
	wantError(t, "a save", err, win32.ErrClusterUpgradeIncompatible)
	for _, a := range []Action{{}, input(2), {Migration: migration.None}} {
		_, err = check(failover.RequestMoveGroup, a)
		succeed(t, err)
	}
}
