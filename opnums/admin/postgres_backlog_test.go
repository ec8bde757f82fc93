package admin

import (
	"testing"

	"clusd/clusdb/pb"
	"clusd/clusdb/registry"
	"clusd/internal/api/postgres"
	"clusd/opnums/proplist"
)

func TestBacklogLimitWaitsForUpgrade(t *testing.T) {
	t.Parallel()
	s, _ := newDatabaseCluster(t)
	createShop(t, s)
	setLimit := func(mib uint32) error {
		return updateShop(s, privateProperty(postgres.PropArchiveBacklogLimit, proplist.SyntaxDWord, registry.EncodeDWord(mib)))
	}
	succeed(t, setLimit(1024))
	succeed(t, s.Update(func(tx *registry.Tx) error {
		return tx.SetMember(&pb.Member{Copy: 99, Node: 2, Version: registry.RoutineVersion - 1})
	}))
	wantRefusal(t, setLimit(2048), "would ignore the property "+postgres.PropArchiveBacklogLimit)
	succeed(t, setLimit(0))
}
