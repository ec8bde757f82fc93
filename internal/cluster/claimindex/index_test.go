package claimindex

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"clusd/clusdb"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover"
	"clusd/internal/api/claims"
	"clusd/internal/testkit/testnode"
)

type fixture struct {
	*testing.T
	*Index
	db    *clusdb.DB
	state map[string]*failover.ResourceLive
}

func newFixture(t *testing.T) *fixture {
	t.Helper()
	f := &fixture{T: t, state: map[string]*failover.ResourceLive{}}
	f.db = testnode.OpenNode(t, clusdb.FormOptions{Cluster: "DEMO", Node: "NODE1", Version: schema.Personas()[schema.DefaultPersona]})
	f.Index = New(f.db, func(_ *registry.Tx, id string) (*failover.ResourceLive, error) { return f.state[id], nil })
	return f
}

func (f *fixture) must(err error) {
	f.Helper()
	if err != nil {
		f.Fatal(err)
	}
}

func (f *fixture) update(fn func(tx *registry.Tx) error) {
	f.Helper()
	f.must(f.db.Update(f.Context(), registry.Who{}, fn))
}

// put stores a resource, whose name is its ID, with private properties.
func (f *fixture) put(id, kind string, private ...any) {
	f.Helper()
	f.update(func(tx *registry.Tx) error {
		return errors.Join(
			schema.CreateObject(tx, schema.KeyResources, id, schema.ValName, id, schema.ValType, kind),
			schema.CreateObject(tx, schema.KeyResources, id+`\`+schema.KeyParameters, private...),
		)
	})
}

func (f *fixture) wantDuplicates(want ...string) {
	f.Helper()
	var got []string
	f.must(f.View(func(v *View) error {
		_, list := v.Duplicates()
		for _, d := range list {
			got = append(got, d.Resource.Name+": "+d.String())
		}
		return nil
	}))
	if !slices.Equal(got, want) {
		f.Errorf("duplicates %q, want %q", got, want)
	}
}

// The index follows direct writes to resources, to their groups and to their types.
func TestFollowsRegistry(t *testing.T) {
	f := newFixture(t)
	f.put("a", "Storage Pool", "Devices", []string{"/x"})
	f.wantDuplicates()
	f.put("b", "Storage Pool", "Devices", []string{"/y", "/x"})
	f.wantDuplicates(`b: the disk /x is already used by resource "a"`)
	f.update(func(tx *registry.Tx) error {
		return schema.CreateObject(tx, schema.KeyGroups, "g", schema.ValContains, []string{"A", "b"})
	})
	f.wantDuplicates()

	f.put("c", "ocf:x:y", "port", uint32(80))
	f.put("d", "ocf:x:y", "PORT", "80")
	f.put("e", "Network Name", "Name", "node1")
	const ofNode = "e: the name node1 is already used by node NODE1"
	f.wantDuplicates(ofNode)
	f.update(func(tx *registry.Tx) error {
		key, _, err := tx.CreateKey(registry.Root, schema.KeyResourceTypes+`\ocf:x:y`, nil)
		return errors.Join(err, SetUnique(tx, key, [][]string{{"port", "name"}}, false))
	})
	f.wantDuplicates(`d: the instance of ocf:x:y with this port is already used by resource "c"`, ofNode)
	f.update(func(tx *registry.Tx) error { return tx.DeleteTree(registry.Root, schema.KeyResources+`\c`) })
	f.wantDuplicates(ofNode)
}

// A share name conflicts only on one server.
func TestShares(t *testing.T) {
	f := newFixture(t)
	for i, server := range []string{"s1", "s2", "s1"} {
		id := fmt.Sprint("share", i)
		f.put(server, "File Server")
		f.put(id, "File Share", "ShareName", "data")
		f.update(func(tx *registry.Tx) error {
			return schema.CreateObject(tx, schema.KeyResources, id, schema.ValDependencies, "([disk]) and (["+server+"])")
		})
	}
	f.wantDuplicates(`share2: the share data is already used by resource "share0"`)
}

// A watcher's changes keep the index from reading unchanged resources, although the database has
// dropped those changes.
func TestReadsOnlyChanges(t *testing.T) {
	f := newFixture(t)
	watcher := f.db.WatchCommitted(0)
	defer watcher.Close()
	follow := func() {
		c, err := watcher.Next(t.Context())
		f.must(err)
		for f.Follow(c); !slices.ContainsFunc(c.Ops, func(o registry.ChangeOp) bool { return o.Key != 0 }); f.Follow(c) {
			c, err = watcher.Next(t.Context())
			f.must(err)
		}
	}
	holder := func() (h *claims.Holder) {
		f.must(f.View(func(v *View) error { h = v.Holder("a"); return nil }))
		return h
	}
	f.put("a", "Generic Service", "ServiceName", "x")
	follow()
	before := holder()
	for i := range 8 {
		f.put("b", "Generic Service", "ServiceName", "x", "Padding", fmt.Sprintf("%100000d", i))
		follow()
	}
	if holder() != before {
		t.Error("an unchanged resource was read again")
	}
	f.wantDuplicates(`b: the service x is already used by resource "a"`)
}

// Of two updates that have both found an address free, the second runs again and is refused.
func TestGuard(t *testing.T) {
	f := newFixture(t)
	f.put("a", "IP Address")
	f.put("b", "IP Address")
	errRefused := errors.New("refused")
	take := func(id string, meanwhile func()) error {
		return f.db.Update(t.Context(), registry.Who{}, func(tx *registry.Tx) error {
			var verdicts []Verdict
			f.must(f.View(func(v *View) (err error) {
				verdicts, err = v.Check([]Change{{ID: id, Set: map[string]string{"Address": "192.0.2.80"}}})
				return err
			}))
			if verdicts[0].Conflict != nil {
				return errRefused
			}
			meanwhile()
			return errors.Join(verdicts[0].Guard(tx), schema.CreateObject(tx, schema.KeyResources, id+`\`+schema.KeyParameters, "Address", "192.0.2.80"))
		})
	}
	if err := take("a", func() { f.must(take("b", func() {})) }); !errors.Is(err, errRefused) {
		t.Errorf("the slower update: %v", err)
	}
}

// Resources can swap their addresses only while they are stopped. A stored duplicate prevents no
// other edit.
func TestCheck(t *testing.T) {
	f := newFixture(t)
	f.put("a", "IP Address", "Address", "198.51.100.1")
	f.put("b", "IP Address", "Address", "198.51.100.2")
	check := func(changes ...Change) (verdicts []Verdict) {
		f.must(f.View(func(v *View) (err error) { verdicts, err = v.Check(changes); return err }))
		return verdicts
	}
	set := func(id, address string) Change { return Change{ID: id, Set: map[string]string{"Address": address}} }
	if v := check(set("a", "198.51.100.2"), set("b", "198.51.100.1")); v[0].Conflict != nil || v[1].Conflict != nil || !v[0].Yields || !v[1].Yields {
		t.Errorf("stopped: %+v", v)
	}
	f.state["b"] = &failover.ResourceLive{At: &failover.Place{Node: 1}}
	if v := check(set("a", "198.51.100.2"), set("b", "198.51.100.1")); v[0].Conflict == nil || !v[0].Conflict.Running {
		t.Errorf("running: %+v", v)
	}
	f.put("c", "IP Address", "Address", "198.51.100.1")
	if v := check(set("c", "198.51.100.1")); v[0].Conflict != nil {
		t.Errorf("unchanged: %v", v[0].Conflict)
	}
}

// The lower number wins among starts on different nodes. A resource that is online always wins.
func TestBlocksStart(t *testing.T) {
	f := newFixture(t)
	f.put("a", "IP Address", "Address", "198.51.100.1")
	f.put("b", "IP Address", "Address", "198.51.100.1")
	elsewhere := &failover.Place{Node: 2}
	for want, states := range map[bool][]*failover.ResourceLive{
		true:  {{At: elsewhere, Run: 4, State: failover.ResourceOnlinePending}, {At: elsewhere, Run: 6, State: failover.ResourceOnline}, {Writer: 2}},
		false: {nil, {State: failover.ResourceFailed}, {At: elsewhere, Run: 6, State: failover.ResourceOnlinePending}},
	} {
		for _, f.state["b"] = range states {
			f.must(f.View(func(v *View) error {
				c, err := v.BlocksStart("a", 5, Site{Node: 1, Started: new(claims.Table), Runs: func(string) bool { return false }})
				if (c != nil) != want {
					t.Errorf("beside %+v: %v", f.state["b"], c)
				}
				return err
			}))
		}
	}
}

func FuzzParseRunsWith(f *testing.F) {
	f.Add("7 /dev/mapper/vg-a")
	f.Add(`7 [{"key":"address 198.51.100.1"}]`)
	f.Fuzz(func(t *testing.T, value string) {
		if run, list := parseRunsWith(value); len(list) > len(value) || value == "7 /dev/mapper/vg-a" && (run != 7 || list[0].Key != value[2:]) {
			t.Errorf("run %d, claims %+v", run, list)
		}
	})
}

// The device names follow the private properties of resources of any type.
func TestDevices(t *testing.T) {
	f := newFixture(t)
	want := func(text string) {
		t.Helper()
		if got, err := f.Devices(); err != nil || fmt.Sprint(got) != text {
			t.Errorf("devices %v, %v; want %s", got, err, text)
		}
	}
	f.put("A", "Generic Application", "CommandLine", "serve /dev/sdx")
	want("map[a:[/dev/sdx]]")
	f.put("A", "Generic Application", "CommandLine", "serve")
	f.put("b", "ocf:x:y", "device", "/dev/sdy")
	want("map[b:[/dev/sdy]]")
	f.update(func(tx *registry.Tx) error { return tx.DeleteTree(registry.Root, schema.KeyResources+`\b`) })
	want("map[]")
}
