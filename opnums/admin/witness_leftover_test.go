package admin

import (
	"context"
	"slices"
	"testing"

	"github.com/rs/zerolog"

	"clusd/clusdb"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/internal/api/location"
	"clusd/internal/api/quorumsetup"
	"clusd/internal/testkit/testnode"
	"clusd/internal/testkit/witnesstest"
	"clusd/internal/witness"
)

// witnessCluster returns a cluster whose stores are all one in memory. It calls opening first.
func witnessCluster(t *testing.T, opening func()) *Cluster {
	t.Helper()
	var store witnesstest.Memory
	form := clusdb.FormOptions{Cluster: "DEMO", Node: "NODE1", Version: schema.Personas()[schema.DefaultPersona]}
	db, err := clusdb.Open(clusdb.Options{
		Dir: testnode.Form(t, form), Logger: zerolog.Nop(), Reserve: 1,
		OpenWitness: func(context.Context, string, []byte) (witness.Store, error) {
			opening()
			return store.Open(1), nil
		},
	})
	succeed(t, err)
	t.Cleanup(func() { succeed(t, db.Close()) })
	succeed(t, db.WaitReady(t.Context()))
	c, err := New(Config{DB: db, NodeName: form.Node, Logger: zerolog.Nop()})
	succeed(t, err)
	return c
}

// resourcesOfType returns the names of the resources of a type.
func resourcesOfType(t *testing.T, c *Cluster, kind string) (names []string) {
	t.Helper()
	s := sessionOf(t, c, administrators)
	err := s.View(func(tx *registry.Tx) error {
		resources, failed := s.catalog(tx, schema.ClassResource)
		if failed != nil {
			return failed
		}
		for _, r := range resources.ofType(kind) {
			names = append(names, r.name)
		}
		return nil
	})
	if err != nil {
		t.Error(err)
	}
	return names
}

var witnessRequests = []quorumsetup.Request{
	{Type: location.TypeShare, AdjustTiming: true, Properties: map[string]string{"SharePath": "/mnt/witness"}},
	{Type: location.TypeDisk, AdjustTiming: true, Properties: map[string]string{"Device": "/dev/disk/by-id/wwn-1"}},
	{Type: location.TypeCloud, AdjustTiming: true, Properties: map[string]string{"AccountName": "shop", "PrimaryKey": "a2V5"}},
}

// A client that gives up while the store is formatted leaves no resource behind.
func TestAbandonedWitnessIsDeleted(t *testing.T) {
	t.Parallel()
	for _, req := range witnessRequests {
		ctx, leave := context.WithCancel(t.Context())
		t.Cleanup(leave)
		var c *Cluster
		c = witnessCluster(t, func() {
			if resourcesOfType(t, c, req.Type) != nil {
				leave()
			}
		})
		s := sessionOf(t, c, administrators)
		s.ctx = ctx
		_, err := s.SetWitness(req)
		if err == nil || ctx.Err() == nil {
			t.Fatalf("%s: the request was not interrupted: %v", req.Type, err)
		}
		if left := resourcesOfType(t, c, req.Type); left != nil {
			t.Errorf("%q is left", left)
		}
	}
}

// The next request takes over the resource of one that could not clean up.
func TestLeftoverWitnessIsReused(t *testing.T) {
	t.Parallel()
	for _, req := range witnessRequests {
		s := sessionOf(t, witnessCluster(t, func() {}), administrators)
		l, err := location.FromProperties(req.Type, func(name string) string { return req.Properties[name] })
		succeed(t, err)
		want := []string{witnessName(l)}
		_, err = s.create(func(tx *registry.Tx) (Object, error) {
			return s.createWitness(tx, &entry{id: schema.NewID(), kind: req.Type}, want[0], l)
		})
		succeed(t, err)
		result, err := s.SetWitness(req)
		succeed(t, err)
		if got := resourcesOfType(t, s.Cluster, req.Type); !slices.Equal(got, want) || result.Resource != want[0] {
			t.Errorf("the witness is %q, and the resources are %q", result.Resource, got)
		}
	}
}
