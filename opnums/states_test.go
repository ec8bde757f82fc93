package opnums

import (
	"strings"
	"testing"

	"github.com/rs/zerolog"

	"clusd/clusdb"
	"clusd/clusdb/schema"
	"clusd/opnums/admin"
	"clusd/opnums/win32"
	"clusd/opnums/wire"
)

// An inactive node lists its last known nodes, and refuses changes.
func TestReadOnlyNode(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	if err := s.db.Close(); err != nil {
		t.Fatal(err)
	}
	db, err := clusdb.Open(clusdb.Options{Dir: s.dir, Logger: zerolog.Nop(), Guarded: true}) // no guardian reports, so it stays inactive
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = db.Close() })
	s.db = db
	ifaces, err := New(Config{DB: db, NodeName: testNode, Logger: zerolog.Nop()})
	if err != nil {
		t.Fatal(err)
	}
	s.iface = ifaces[0]
	if got := db.State(); got != clusdb.StateReadOnly {
		t.Fatalf("state %v", got)
	}
	c := s.client(administrator())
	list := must[wire.CreateEnumOut](t, c, 7, wire.CreateEnumIn{Type: admin.EnumNode})
	if list.Status != 0 || len(names(list.Enum)) != 1 {
		t.Errorf("nodes: %+v", list)
	}
	wantStatus(t, "groups", must[wire.CreateEnumOut](t, c, 7, wire.CreateEnumIn{Type: admin.EnumGroup}).Status, win32.ErrSharingPaused)
	o := &object{admin.LevelAll, schema.ClassGroup, 1, "x"}
	eachMethod(t, func(t *testing.T, m *op) {
		t.Helper()
		if m.access.rule().state != clusdb.StateReadWrite {
			return
		}
		got, err := c.send(t, m, stubObjects(t, m, allClasses(o), admin.LevelAll))
		if err != nil || got != win32.ErrSharingPaused {
			t.Errorf("%v, %v", got, err)
		}
	})
}

// A node whose database has stopped is leaving. It sends clients to another node, but still lets
// them close their handles.
func TestLeavingNode(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	c := s.client(administrator())
	if err := s.db.Close(); err != nil {
		t.Fatal(err)
	}
	o := &object{admin.LevelAll, schema.ClassGroup, 1, "x"}
	eachMethod(t, func(t *testing.T, m *op) {
		t.Helper()
		if m.access == free || strings.Contains(m.name, "Notif") || strings.Contains(m.name, "BatchPort") { // their ports closed with the database
			return
		}
		want := win32.ErrClusterNodeShuttingDown
		if m.access == release {
			want = 0
		}
		got, err := c.send(t, m, stubObjects(t, m, allClasses(o), admin.LevelAll))
		if err != nil || got != want {
			t.Errorf("%v, %v", got, err)
		}
	})
}

// allClasses returns a copy of o for each class that has handles.
func allClasses(o *object) []object {
	var list []object
	for _, class := range []schema.Class{
		schema.ClassNode, schema.ClassGroup, schema.ClassResource, schema.ClassNetwork, schema.ClassNetInterface, schema.ClassGroupSet,
	} {
		x := *o
		x.Class = class
		list = append(list, x)
	}
	return list
}
