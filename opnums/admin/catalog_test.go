package admin

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/opnums/win32"
)

// describeCatalog returns the entries of a catalog and all links to them as text.
func describeCatalog(cat *catalog) string {
	var b strings.Builder
	for e := range cat.entries() {
		fmt.Fprintln(&b, e.id, e.key, e.name, e.members, e.providers)
	}
	cat.links.Ascend(func(l link) bool {
		fmt.Fprintln(&b, l.role, l.folded, l.entry.key, l.entry.name, l.entry.members)
		return true
	})
	return b.String()
}

// editGroupKey makes a random change as a client of the registry would. Names and members collide.
func editGroupKey(r *rand.Rand, s *Session, tx *registry.Tx) error {
	pick := func() string { return fmt.Sprint([]string{"g", "G", "_"}[r.IntN(3)], r.IntN(12)) }
	path := schema.KeyGroups + `\` + pick()
	if r.IntN(5) == 0 {
		return tx.DeleteTree(registry.Root, path)
	}
	key, _, err := tx.CreateKey(registry.Root, path, nil)
	if err != nil {
		return err
	}
	value := []string{schema.ValName, schema.ValName, schema.ValContains, schema.ValDependsOn, "Description"}[r.IntN(5)]
	if err = s.PrepareValueWrite(tx, key, value, nil); value == schema.ValName {
		return errors.Join(err, tx.SetString(key, value, pick()))
	}
	return errors.Join(err, tx.SetStrings(key, value, []string{pick(), pick()}))
}

// A catalog that is derived from an older or a newer one equals one that is read from scratch, and
// the one that it is derived from stays as it was.
func TestCatalogFollowsChanges(t *testing.T) {
	c := newCluster(t)
	s := sessionOf(t, c, administrators)
	r := rand.New(rand.NewPCG(1, 2))
	derived := 0
	check := func(tx *registry.Tx) error {
		_, top, err := s.current(tx, schema.ClassGroup)
		succeed(t, err)
		want, err := readCatalog(tx, schema.ClassGroup, top, nil)
		succeed(t, err)
		if cat, _ := updateCatalog(tx, schema.ClassGroup, top, c.catalogs[schema.ClassGroup].Load()); cat != nil {
			derived++
		}
		got, err := s.catalog(tx, schema.ClassGroup)
		succeed(t, err)
		if a, b := describeCatalog(got), describeCatalog(want); a != b {
			t.Fatalf("at index %d:\n%s\nwant\n%s", tx.Index(), a, b)
		}
		at := 0
		listed, err := schema.Objects(tx, schema.ClassGroup)
		for e := range got.entries() {
			for listed[at].Name == "" {
				at++
			}
			if at++; listed[at-1].ID != e.id {
				t.Fatalf("%s is listed in place of %s", e.id, listed[at-1].ID)
			}
		}
		return err
	}
	for range 150 {
		succeed(t, c.db.Local(func(older *registry.Tx) error {
			succeed(t, check(older))
			kept := c.catalogs[schema.ClassGroup].Load()
			was := describeCatalog(kept)
			for range 1 + r.IntN(2) {
				succeed(t, s.Update(func(tx *registry.Tx) error { return errors.Join(editGroupKey(r, s, tx), editGroupKey(r, s, tx)) }))
			}
			succeed(t, c.db.Local(check))
			if describeCatalog(kept) != was {
				t.Fatal("a sealed catalog has changed")
			}
			return check(older)
		}))
	}
	if derived < 300 {
		t.Errorf("only %d catalogs were derived", derived)
	}
}

// Deleting a group removes it from the providers of other groups.
func TestDeleteProvider(t *testing.T) {
	s := sessionOf(t, newCluster(t), administrators)
	app, db, dns := newGroup(t, s, "app"), newGroup(t, s, "db"), newGroup(t, s, "dns")
	succeed(t, errors.Join(s.SetProviders(app, "[db] and [dns]"), s.DeleteGroup(db, false)))
	succeed(t, s.View(func(tx *registry.Tx) error {
		left, err := tx.Strings(app.Key, schema.ValDependsOn)
		if len(left) != 1 || left[0] != dns.ID {
			t.Errorf("providers %v, want %s", left, dns.ID)
		}
		return err
	}))
}

// A set stays in use although an older node wrote the dependency, which invalidated no catalog.
func TestDependencyFromOlderNode(t *testing.T) {
	c := newCluster(t)
	s := sessionOf(t, c, administrators)
	app := newGroup(t, s, "app")
	set, err := s.CreateGroupSet("set")
	succeed(t, err)
	c.catalogs[schema.ClassGroup].Load().upgraded = false
	succeed(t, s.Update(func(tx *registry.Tx) error { return tx.SetString(app.Key, schema.ValDependsOnSet, set.ID) }))
	if err = s.DeleteGroupSet(set); !errors.Is(err, win32.ErrDirNotEmpty) {
		t.Fatalf("deleting a provider: %v", err)
	}
	succeed(t, errors.Join(s.RemoveGroupDependencyOnSet(app, set), s.DeleteGroupSet(set)))
}

// Of concurrent dependencies that form a ring, exactly one is refused.
func TestConcurrentCycle(t *testing.T) {
	c := newCluster(t)
	for round := range 10 {
		var ring [3]Object
		for i := range ring {
			ring[i] = newGroup(t, sessionOf(t, c, administrators), fmt.Sprint(round, "-", i))
		}
		results := make(chan error)
		for i := range ring {
			s := sessionOf(t, c, administrators)
			go func() { results <- s.AddGroupDependency(ring[i], ring[(i+1)%len(ring)]) }()
		}
		var refused []error
		for range ring {
			if err := <-results; err != nil {
				refused = append(refused, err)
			}
		}
		if len(refused) != 1 || !errors.Is(refused[0], win32.ErrInvalidParameter) {
			t.Fatalf("refused: %v", refused)
		}
	}
}
