package admin

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/internal/api/bulk"
	"clusd/opnums/proplist"
	"clusd/opnums/win32"
)

func plannedGroup(name string) bulk.Object {
	return bulk.Object{Ref: bulk.Ref{Class: bulk.ClassGroup, Name: name}}
}

func plannedApp(group, name string, providers ...string) bulk.Object {
	o := bulk.Object{Ref: bulk.Ref{Class: bulk.ClassResource, Name: name}, Group: group, Type: "generic application"}
	for _, p := range providers {
		o.Dependencies = append(o.Dependencies, []string{p})
	}
	return o
}

func plannedDisk(group, name, device string) bulk.Object {
	o := plannedApp(group, name)
	o.Type, o.Properties = TypePhysicalDisk, []bulk.Property{
		plannedText("Device", proplist.SyntaxSZ, device), plannedText("MountPoint", proplist.SyntaxSZ, "/mnt/"+name),
	}
	return o
}

func plannedSet(name, group string, providers ...string) bulk.Object {
	return bulk.Object{Ref: bulk.Ref{Class: bulk.ClassSet, Name: name}, Groups: []string{group}, Dependencies: plannedApp("", "", providers...).Dependencies}
}

func plannedText(name string, syntax proplist.Syntax, value string) bulk.Property {
	return bulk.Property{Name: name, Private: true, Syntax: syntax, Data: registry.EncodeSZ(value)}
}

// changeCount returns the number of changes in the history.
func changeCount(t *testing.T, s *Session) int {
	t.Helper()
	events, err := s.db.History(t.Context(), registry.HistoryFilter{}, 1000)
	succeed(t, err)
	return len(events)
}

func TestCreateObjects(t *testing.T) {
	t.Parallel()
	s := sessionOf(t, newCluster(t), administrators)
	newResource(t, s, newGroup(t, s, "old"), "base")
	newGroup(t, s, "back")
	_, err := s.CreateObjects([]bulk.Object{plannedSet("first", "back")})
	succeed(t, err)
	group, app := plannedGroup("web"), plannedApp("WEB", "app", "DB")
	group.Owners, app.Owners = []string{"node1"}, []string{"NODE1", "1"}
	app.Properties = []bulk.Property{plannedText(variable, proplist.SyntaxSecret, "planted")}
	before := changeCount(t, s)
	created, err := s.CreateObjects([]bulk.Object{
		group, app, plannedApp("web", "db"), plannedApp("old", "top", "base"), plannedSet("second", "old", "first"),
	})
	succeed(t, err)
	if n := changeCount(t, s) - before; n != 1 {
		t.Errorf("it took %d changes", n)
	}
	for i, want := range map[int]string{1: "[db] [NODE1]", 2: "[] [NODE1]", 3: "[base] [NODE1]"} {
		providers, owners, failed := s.Links(created[i].Object)
		if got := fmt.Sprint(providers, owners); failed != nil || got != want || created[i].Type != "Generic Application" {
			t.Errorf("%+v has the links %s, %v", created[i], got, failed)
		}
	}
	wantSecret(t, s, created[1].Object, "planted")
	if strings.Contains(s.Asked(), "planted") {
		t.Errorf("the audit has the secret: %s", s.Asked())
	}
	succeed(t, s.View(func(tx *registry.Tx) error {
		for value, i := range map[string]int{schema.ValPreferredOwners: 0, schema.ValPossibleOwners: 1, schema.ValGroups: 4, schema.ValDependsOn: 4} {
			if list, failed := tx.Strings(created[i].Key, value); failed != nil || len(list) != 1 {
				t.Errorf("%s of %s is %q, %v", value, created[i].Name, list, failed)
			}
		}
		return nil
	}))
}

// Whichever part of a request is refused, the valid objects before it are not created either.
func TestRefusedCreationLeavesNothing(t *testing.T) {
	t.Parallel()
	s := sessionOf(t, newCluster(t), administrators)
	_, err := s.CreateObjects([]bulk.Object{plannedGroup("old"), plannedDisk("old", "disk", "LABEL=old"), plannedGroup("held"), plannedGroup("free")})
	succeed(t, err)
	_, err = s.CreateObjects([]bulk.Object{plannedSet("set", "held")})
	succeed(t, err)
	held, err := s.Open(schema.ClassGroup, "held", LevelAll)
	succeed(t, err)
	succeed(t, s.SetProviders(held, "[free]"))
	with := func(change func(*bulk.Object)) bulk.Object {
		o := plannedApp("web", "bad")
		change(&o)
		return o
	}
	having := func(p bulk.Property) bulk.Object {
		return with(func(o *bulk.Object) { o.Properties = []bulk.Property{p} })
	}
	first := plannedApp("web", "app")
	first.Properties = []bulk.Property{plannedText(variable, proplist.SyntaxSecret, "planted")}
	valid, before := []bulk.Object{plannedGroup("web"), first, plannedDisk("web", "data", "LABEL=new")}, changeCount(t, s)
	for _, c := range []struct {
		want win32.Status
		text string
		last []bulk.Object
	}{
		{win32.ErrInvalidName, "line break", []bulk.Object{plannedApp("web", "a\nb")}},
		{win32.ErrObjectAlreadyExists, `resource "APP"`, []bulk.Object{plannedApp("web", "APP")}},
		{win32.ErrObjectAlreadyExists, `group "Old"`, []bulk.Object{plannedGroup("Old")}},
		{win32.ErrGroupNotFound, `group "none"`, []bulk.Object{plannedApp("none", "bad")}},
		{win32.ErrClusterResourceTypeNotFound, `type "none"`, []bulk.Object{with(func(o *bulk.Object) { o.Type = "none" })}},
		{win32.ErrClusterNodeNotFound, `node "N9"`, []bulk.Object{with(func(o *bulk.Object) { o.Owners = []string{"N9"} })}},
		{win32.ErrResourceNotFound, `dependency on "none"`, []bulk.Object{plannedApp("web", "bad", "none")}},
		{win32.ErrInvalidParameter, "same group", []bulk.Object{plannedApp("web", "bad", "disk")}},
		{win32.ErrInvalidParameter, "same group", []bulk.Object{plannedApp("old", "bad", "app")}},
		{win32.ErrDependencyAlreadyExists, `"APP"`, []bulk.Object{plannedApp("web", "bad", "app", "APP")}},
		{win32.ErrCircularDependency, `resource "b"`, []bulk.Object{plannedApp("web", "a", "b"), plannedApp("web", "b", "a")}},
		{win32.ErrInvalidParameter, "Colour", []bulk.Object{having(bulk.Property{Name: "Colour", Syntax: proplist.SyntaxDWord})}},
		{win32.ErrInvalidParameter, "cannot be a secret", []bulk.Object{having(plannedText("CommandLine", proplist.SyntaxSecret, "x"))}},
		{win32.ErrInvalidParameter, `used by resource "disk"`, []bulk.Object{plannedDisk("web", "bad", "LABEL=old")}},
		{win32.ErrInvalidParameter, `used by resource "data"`, []bulk.Object{plannedDisk("old", "bad", "LABEL=new")}},
		{win32.ErrInvalidState, "in a set already", []bulk.Object{plannedSet("bad", "held")}},
		{win32.ErrInvalidParameter, "wait for each other", []bulk.Object{plannedSet("bad", "free", "set")}},
	} {
		_, err = s.CreateObjects(slices.Concat(valid, c.last))
		if wantError(t, c.text, err, c.want); !strings.Contains(fmt.Sprint(err), c.text) {
			t.Errorf("%v lacks %s", err, c.text)
		}
	}
	if n := changeCount(t, s) - before; n != 0 {
		t.Errorf("%d changes were stored", n)
	}
	wantNoRecords(t, s)
	_, err = s.CreateObjects(valid)
	succeed(t, err)
}

func TestOneCreationGetsAClaim(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	errs := make([]error, 4)
	var wg sync.WaitGroup
	for i := range errs {
		s, name := sessionOf(t, c, administrators), fmt.Sprint("g", i)
		wg.Go(func() {
			_, errs[i] = s.CreateObjects([]bulk.Object{plannedGroup(name), plannedDisk(name, name, "LABEL=x")})
		})
	}
	wg.Wait()
	groups, err := sessionOf(t, c, administrators).List(schema.ClassGroup)
	succeed(t, err)
	if groups = slices.DeleteFunc(groups, func(g Named) bool { return len(g.Name) != 2 }); len(groups) != 1 {
		t.Errorf("created %v, with the errors %v", groups, errs)
	}
}
