package admin

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/internal/api/bulk"
	"clusd/internal/api/clones"
	"clusd/internal/api/fileserver"
	"clusd/internal/api/postgres"
	"clusd/internal/api/removal"
)

const filesServer = `File Server (\\Files)`

// inventory returns the names of the groups, and then those of the resources, without the cluster's own.
func inventory(t *testing.T, s *Session) string {
	t.Helper()
	var lists [2][]string
	succeed(t, s.View(func(tx *registry.Tx) error {
		for i, class := range []schema.Class{schema.ClassGroup, schema.ClassResource} {
			all, err := s.catalog(tx, class)
			if err != nil {
				return err
			}
			for e := range all.entries() {
				if !strings.HasPrefix(e.name, "Cluster ") && e.name != "Available Storage" {
					lists[i] = append(lists[i], e.name)
				}
			}
			slices.Sort(lists[i])
		}
		return nil
	}))
	return fmt.Sprint(lists[0], lists[1])
}

func resourceIn(group, name, kind string, providers ...string) bulk.Object {
	return bulk.Object{
		Ref: bulk.Ref{Class: bulk.ClassResource, Name: name}, Group: group, Type: kind, Dependencies: slices.Collect(slices.Chunk(providers, 1)),
	}
}

func TestRemoveFileServer(t *testing.T) {
	t.Parallel()
	const address, app = "IP Address 192.0.2.80", "Generic Application"
	for name, c := range map[string]struct {
		groupType uint32
		disk      string
		other     bulk.Object
		want      string // what is left, or the refusal
	}{
		"on a shared device":           {fileserver.GroupType, "Files-disk", bulk.Object{}, "[] []"},
		"on a disk that was there":     {fileserver.GroupType, "spare", bulk.Object{}, "[Files] [spare]"},
		"in a group that was there":    {schema.GroupTypeUnknown, "Files-disk", bulk.Object{}, "[Files] [Files-disk]"},
		"beside a program":             {fileserver.GroupType, "Files-disk", resourceIn("Files", "web", app), "[Files] [Files-disk web]"},
		"with a user of its address":   {fileserver.GroupType, "spare", resourceIn("Files", "web", app, address), "[Files] [" + address + " spare web]"},
		"with a user of its name":      {fileserver.GroupType, "spare", resourceIn("Files", "web", app, "Files"), "[Files] [Files " + address + " spare web]"},
		"with a second share":          {fileserver.GroupType, "Files-disk", resourceIn("Files", "more", fileserver.ShareType, filesServer), "[] []"},
		"with a dependent of a share":  {fileserver.GroupType, "spare", resourceIn("Files", "web", app, "Files-docs"), `"web" depends on "Files-docs"`},
		"with a dependent of a server": {fileserver.GroupType, "spare", resourceIn("Files", "web", app, filesServer), `"web" depends on "File Server`},
	} {
		t.Run(name, func(t *testing.T) {
			s := sessionOf(t, newCluster(t), administrators)
			objects := []bulk.Object{
				{Ref: bulk.Ref{Class: bulk.ClassGroup, Name: "Files"}, GroupType: c.groupType},
				resourceIn("Files", c.disk, TypePhysicalDisk), resourceIn("Files", address, "IP Address"), resourceIn("Files", "Files", TypeNetworkName, address),
				resourceIn("Files", filesServer, fileserver.Type, "Files", c.disk), resourceIn("Files", "Files-docs", fileserver.ShareType, filesServer),
			}
			if c.other.Name != "" {
				objects = append(objects, c.other)
			}
			_, err := s.CreateObjects(objects)
			succeed(t, err)
			before := inventory(t, s)
			_, err = s.Remove(removal.Request{Kind: removal.FileServer, Name: "files"})
			got := inventory(t, s)
			if err == nil && got != c.want || err != nil && (got != before || !strings.Contains(err.Error(), c.want)) {
				t.Errorf("got %s and %v, want %s", got, err, c.want)
			}
		})
	}
}

func TestRemoveDatabase(t *testing.T) {
	t.Parallel()
	s, _ := newDatabaseCluster(t)
	create := func() {
		t.Helper()
		_, err := s.CreatePostgreSQL(postgres.CreateRequest{Name: "shop", Address: "192.0.2.100/24"})
		succeed(t, err)
	}
	remove := func(only []string) (removal.Plan, error) {
		return s.Remove(removal.Request{Kind: removal.Database, Name: "SHOP", Only: only})
	}
	create()
	wantRefusal(t, s.ChangeClone(clones.Change{Verb: clones.Delete, Name: "shop"}),
		`resource "shop-address" depends on "shop-primary", which belongs to clone "shop": remove the dependency first, or delete both with clusctl postgres rm shop`)
	_, err := remove([]string{"shop-primary"})
	wantRefusal(t, err, `"shop-address" would be deleted too`)
	plan, err := remove(nil)
	succeed(t, err)
	if left := inventory(t, s); left != "[] []" || !strings.Contains(fmt.Sprint(plan.Notes), "stays in /var/lib/postgresql/clusd/shop ") {
		t.Errorf("%s is left, with the notes %q", left, plan.Notes)
	}

	create() // the names, the port and the address are free
	_, err = s.CreateObjects([]bulk.Object{
		resourceIn("shop-primary", "pool", "Generic Application", "shop-address"), resourceIn("shop-primary", "report", "Generic Application"),
	})
	succeed(t, err)
	_, err = remove(nil)
	wantRefusal(t, err, `resource "pool" depends on "shop-address"`)
	pool, err := s.Open(schema.ClassResource, "pool", LevelAll)
	succeed(t, err)
	succeed(t, s.DeleteResource(pool))
	plan, err = remove(nil)
	succeed(t, err)
	if left := inventory(t, s); left != "[shop-primary] [report]" || !slices.Contains(plan.Notes, `Group "shop-primary" stays, with "report".`) {
		t.Errorf("%s is left, with the notes %q", left, plan.Notes)
	}
}
