package engine

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover"
	"clusd/resmon"
)

// shelf is a TypeSource.
type shelf struct {
	list []resmon.TypeInfo
	err  error
}

func (s *shelf) Types(context.Context) ([]resmon.TypeInfo, error) { return s.list, s.err }

func TestPublishTypes(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		db := w.list[0].db
		first := &shelf{list: []resmon.TypeInfo{
			{Name: "Generic Script"},
			{Name: "Physical Disk", Unavailable: "not here"},
			{Name: "Bell Tower", Unavailable: "not here"},
			{Name: "Acme Choir", File: "/usr/lib/clusd/types/choir", Unavailable: "sings on many nodes at once"},
			{Name: "Acme Box", File: "/usr/lib/clusd/types/box", LooksAlive: time.Second, IsAlive: time.Minute, PendingTimeout: 3 * time.Minute},
		}}
		second := &shelf{list: []resmon.TypeInfo{{Name: "Generic Script"}, {Name: "DHCP Service"}}}
		one, two := TypePublisher{DB: db, Node: 1, Source: first}, TypePublisher{DB: db, Node: 2, Source: second}
		publish := func(p *TypePublisher) {
			t.Helper()
			if err := p.Publish(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		nodes := func(name string) string { // "all", "none" or numbers
			text := ""
			err := db.Local(func(tx *registry.Tx) error {
				key, err := tx.OpenKey(registry.Root, schema.KeyResourceTypes+`\`+name)
				if errors.Is(err, registry.ErrNotFound) {
					text = "deleted"
					return nil
				}
				if err != nil {
					return err
				}
				list, err := tx.Strings(key, schema.ValPossibleNodes)
				if _, missing := tx.Value(key, schema.ValPossibleNodes); errors.Is(missing, registry.ErrNotFound) {
					list = []string{"all"}
				}
				text = strings.Join(list, " ")
				return err
			})
			if err != nil {
				t.Fatal(name, err)
			}
			return text
		}
		want := func(pairs ...string) {
			t.Helper()
			for p := range slices.Chunk(pairs, 2) {
				if got := nodes(p[0]); got != p[1] {
					t.Errorf("nodes of %s: %q, want %q", p[0], got, p[1])
				}
			}
		}
		publish(&one)
		want("Generic Script", "all", "Physical Disk", "", "DHCP Service", "", "Acme Box", "1")
		want("Bell Tower", "deleted", "Acme Choir", "") // an unusable type is listed, so that clients can ask why
		publish(&two)
		want("Generic Script", "all", "Physical Disk", "", "DHCP Service", "2", "Acme Box", "1")
		first.list = append(first.list, resmon.TypeInfo{Name: "dhcp service"})
		second.list = append(second.list, resmon.TypeInfo{Name: "ACME BOX", File: "/opt/box"})
		publish(&one)
		publish(&two)
		want("DHCP Service", "1 2", "Acme Box", "1 2")
		first.list = first.list[:2]
		first.err = errors.New("box: does not start")
		if err := one.Publish(t.Context()); err == nil || !strings.Contains(err.Error(), "box") {
			t.Errorf("what cannot be used is not told: %v", err)
		}
		want("DHCP Service", "2", "Acme Box", "2")

		err := db.Update(t.Context(), registry.Who{}, func(tx *registry.Tx) error {
			return tx.DeleteKey(registry.Root, schema.KeyResourceTypes+`\Acme Box\`+schema.KeyParameters)
		})
		if err == nil {
			err = db.Update(t.Context(), registry.Who{}, func(tx *registry.Tx) error {
				return tx.DeleteKey(registry.Root, schema.KeyResourceTypes+`\Acme Box`)
			})
		}
		if err != nil {
			t.Fatal(err)
		}
		publish(&two)
		want("Acme Box", "deleted")
		two = TypePublisher{DB: db, Node: 2, Source: second}
		publish(&two)
		want("Acme Box", "2")

		// The built-in types need no scan, and the others keep their nodes meanwhile.
		find := func(name string) (resmon.TypeInfo, error) {
			if name != "Replicated Disk" && name != "OCF Promotion" {
				return resmon.TypeInfo{Name: name, Unavailable: "not here"}, nil
			}
			return resmon.TypeInfo{Name: name}, nil
		}
		w.must(one.PublishBuiltIn(t.Context(), find))
		w.must(two.PublishBuiltIn(t.Context(), find))
		want("Replicated Disk", "1 2", "OCF Promotion", "1 2", "PostgreSQL", "deleted", "Acme Box", "2", "Generic Script", "all")
	})
}

// A node that starts corrects the display name of a release, but not one that a user has chosen.
func TestReleasedDisplayNames(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		db := w.list[0].db
		for stored, want := range map[string]string{"File Share Witness": "File Share Quorum Witness", "Zeuge": "Zeuge"} {
			var key registry.KeyID
			w.must(db.Update(t.Context(), w.who, func(tx *registry.Tx) (err error) {
				key, err = tx.OpenKey(registry.Root, schema.KeyResourceTypes+`\File Share Witness`)
				return errors.Join(err, tx.SetString(key, schema.ValName, stored))
			}))
			w.must((&TypePublisher{DB: db, Node: 1, Source: &shelf{}}).Publish(t.Context()))
			w.must(db.Local(func(tx *registry.Tx) error {
				got, err := tx.String(key, schema.ValName)
				if got != want {
					t.Errorf("%q became %q, want %q", stored, got, want)
				}
				return err
			}))
		}
	})
}

// A type that no node has can run nowhere.
func TestIntersect(t *testing.T) {
	for _, c := range []struct{ a, b, want []uint32 }{
		{nil, nil, nil},
		{nil, []uint32{}, []uint32{}},
		{[]uint32{1, 2}, nil, []uint32{1, 2}},
		{[]uint32{1, 2}, []uint32{2, 3}, []uint32{2}},
		{[]uint32{1}, []uint32{}, []uint32{}},
	} {
		if got := intersect(c.a, c.b); !slices.Equal(got, c.want) || (got == nil) != (c.want == nil) {
			t.Errorf("%v and %v: %v, want %v", c.a, c.b, got, c.want)
		}
	}
}

// A group that is brought online moves to a node with its resource type if its owner lacks the type
// or has not published it yet.
func TestOnlineBeforeTypes(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 2)
		w.group("g", "r1")
		a := w.list[0]
		a.until(failover.GroupOffline, 1)
		lamps := &TypePublisher{DB: w.list[1].db, Node: 2, Source: &shelf{list: []resmon.TypeInfo{{Name: "Lamp", File: "lamp"}}}}
		w.must(lamps.Publish(t.Context()))
		w.must(a.db.Update(t.Context(), w.who, func(tx *registry.Tx) error {
			key, err := tx.OpenKey(registry.Root, schema.KeyResources+`\r1`)
			return errors.Join(err, tx.SetString(key, schema.ValType, "Lamp"))
		}))
		a.do(failover.Request{Kind: failover.RequestOnlineGroup, Object: "g"})
		a.until(failover.GroupOnline, 2)
	})
}

// dark is the monitor of a node that lacks the lamp type.
type dark struct{ Monitor }

func (dark) FindType(name string) (TypeInfo, error) {
	return TypeInfo{Name: name, Unavailable: "no lamp burns here: use a candle"}, nil
}

// If no node has a resource's type, why quotes the type's reason.
func TestWhyNowhere(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 2)
		w.group("g", "r1")
		m := w.list[0]
		lamps := &TypePublisher{DB: m.db, Node: 1, Source: &shelf{list: []resmon.TypeInfo{{Name: "Lamp", File: "lamp", Unavailable: "dark"}}}}
		w.must(lamps.Publish(t.Context()))
		w.must(m.db.Update(t.Context(), w.who, func(tx *registry.Tx) error {
			key, err := tx.OpenKey(registry.Root, schema.KeyResources+`\r1`)
			return errors.Join(err, tx.SetString(key, schema.ValType, "Lamp"))
		}))
		code, err := m.e.Do(t.Context(), w.who, failover.Request{Kind: failover.RequestOnlineGroup, Object: "g"})
		if err != nil || code != failover.CodeNotResourceOwner {
			t.Errorf("code %d, %v", code, err)
		}
		e, err := New(Config{DB: m.db, Monitor: dark{m.mon}, NodeID: 1})
		w.must(err)
		answer, err := e.Ask(t.Context(), []byte(`{"kind":"why","group":"g"}`))
		if err != nil || !strings.Contains(string(answer), `"waits":"no node can run r1: no lamp burns here: use a candle"`) {
			t.Errorf("%s, %v", answer, err)
		}
	})
}
