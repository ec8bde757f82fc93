package admin

import (
	"slices"
	"testing"

	"clusd/internal/api/postgres"
	"clusd/internal/api/removal"
)

func TestReadersGoWithTheirDatabase(t *testing.T) {
	t.Parallel()
	s, _ := newDatabaseCluster(t)
	_, err := s.CreatePostgreSQL(postgres.CreateRequest{Name: "shop", Address: "192.0.2.100"})
	succeed(t, err)
	add := func(address string) error {
		return s.AddDatabaseReaders(postgres.ReadersRequest{Name: "shop", Address: address})
	}
	wantRefusal(t, add("198.51.100.1"), "no network of the cluster")
	wantRefusal(t, add("192.0.2.100"), "shop-address")
	succeed(t, add("192.0.2.101"))
	wantRefusal(t, add("192.0.2.102"), "shop-readers")
	plan, err := s.Remove(removal.Request{Kind: removal.Database, Name: "shop"})
	if err != nil || !slices.Equal(plan.Groups, []string{"shop-readers", "shop-primary"}) {
		t.Errorf("the removal gives %+v: %v", plan, err)
	}
}
