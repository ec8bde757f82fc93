//go:build system || long

package backrest

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"clusd/internal/api/postgres"
	"clusd/internal/testkit/need"
	"clusd/internal/workload/postgres/pgdata"
)

// repositoryWith returns a repository with an owner file, unless that is "", and empty stanzas.
func repositoryWith(t *testing.T, ownerText string, epochs ...string) Tool {
	t.Helper()
	need.Programs(t, "pgbackrest")
	owner, err := pgdata.FindAccount(postgres.DefaultUser)
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	b := Tool{Work: pgdata.NewDirectory(dir+"/work", owner), Repository: postgres.Repository{Location: dir + "/repository"}}
	errs := []error{os.Chmod(filepath.Dir(dir), 0o755), pgdata.EnsureDirectories(pgdata.NewDirectory(b.Repository.Location, owner)), b.Prepare(t.Context(), 0)}
	if ownerText != "" {
		errs = append(errs, b.Write(t.Context(), ownerFile, ownerText))
	}
	for _, epoch := range epochs {
		errs = append(errs, b.Write(t.Context(), "backup/"+postgres.StanzaOf(epoch)+"/file", ""))
	}
	if err = errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
	return b
}

func TestRepositoryAdmitsOnlyItsDatabase(t *testing.T) {
	const released = `{"clone":"shop","system":"1","epoch":"a"}`
	withFile, withoutFile, empty := repositoryWith(t, released, "a"), repositoryWith(t, "", "a"), repositoryWith(t, "")
	for name, c := range map[string]struct {
		b        Tool
		self     Identity
		wasSetUp bool
		want     string
	}{
		"same epoch":       {withFile, Identity{RepositoryOwner: RepositoryOwner{"shop", "1", "", "a"}}, true, "<nil>"},
		"forced promotion": {withFile, Identity{RepositoryOwner: RepositoryOwner{"shop", "1", "", "b"}}, true, "<nil>"},
		"upgrade":          {withFile, Identity{RepositoryOwner{"shop", "2", "x", "b"}, []string{"a"}}, true, "<nil>"},
		"restored copy":    {withFile, Identity{RepositoryOwner: RepositoryOwner{"shop", "1", "x", "b"}}, false, "another database"},
		"other database":   {withFile, Identity{RepositoryOwner{"shop", "2", "", "b"}, []string{"c"}}, false, "another database"},
		"lost file":        {withoutFile, Identity{RepositoryOwner: RepositoryOwner{"shop", "1", "", "a"}}, true, "<nil>"},
		"foreign stanza":   {withoutFile, Identity{RepositoryOwner: RepositoryOwner{"shop", "1", "x", "b"}}, false, "another database"},
		"new":              {empty, Identity{RepositoryOwner: RepositoryOwner{"shop", "1", "", "a"}}, false, "<nil>"},
		"emptied":          {empty, Identity{RepositoryOwner: RepositoryOwner{"shop", "1", "", "a"}}, true, "mount it"},
	} {
		if _, err := c.b.Admit(t.Context(), c.self, c.wasSetUp); !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%s: got %v, want %s", name, err, c.want)
		}
	}
}

// A stanza without backups still tells which epoch has written last.
func TestLastWriterWithoutOwnerFile(t *testing.T) {
	b := repositoryWith(t, "")
	found, err := pgdata.FindPrograms(b.Work.Owner(), "", 0)
	if err != nil {
		t.Fatal(err)
	}
	run := func(words ...string) {
		t.Helper()
		if _, failed := b.output(t.Context(), "", words...); failed != nil {
			t.Fatal(failed)
		}
	}
	data := b.Work.Path() + "/data"
	run(found.Path("initdb"), "--no-sync", "--auth=reject", "--wal-segsize=1", data)
	for epoch, created := range map[string]string{"a": "@1000", "b": "@3000", "c": "@2000"} {
		run(b.Command("stanza-create", "--no-online", "--stanza="+postgres.StanzaOf(epoch), "--pg1-path="+data)...)
		run("/usr/bin/touch", "--date="+created, b.Repository.Location+"/archive/"+postgres.StanzaOf(epoch)+"/archive.info")
	}
	if writer, failed := b.ReadOwner(t.Context()); writer.Epoch != "b" {
		t.Errorf("got %+v, %v", writer, failed)
	}
}

// A power cut can leave any of these files, and pgBackRest then refuses to create the stanza.
func TestHalfMadeStanza(t *testing.T) {
	b := repositoryWith(t, "")
	for files, want := range map[string]bool{
		"":                                    false,
		"archive/archive.info.pgbackrest.tmp": true,
		"archive/archive.info":                true,
		"archive/archive.info backup/backup.info.pgbackrest.tmp": true,
		"archive/archive.info backup/backup.info":                false,
		"archive/15-1/segment":                                   false,
		"backup/20300101-000000F/file":                           false,
	} {
		b.Stanza = postgres.StanzaOf(pgdata.NewID())
		for file := range strings.FieldsSeq(files) {
			if err := b.Write(t.Context(), strings.Replace(file, "/", "/"+b.Stanza+"/", 1), "text"); err != nil {
				t.Fatal(err)
			}
		}
		removed, err := b.removeHalfMadeStanza(t.Context())
		left, _ := filepath.Glob(b.Repository.Location + "/*/" + b.Stanza + "/*") // the pattern is valid
		if err != nil || removed != want || (left == nil) != (want || files == "") {
			t.Errorf("%q: removed is %t, and %q is left: %v", files, removed, left, err)
		}
	}
}
