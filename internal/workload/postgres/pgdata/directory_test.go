package pgdata

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestInstallDeletesOnlyWhatIsSuperseded(t *testing.T) {
	d := ownDirectory(t)
	install := func(text string, superseded bool) {
		t.Helper()
		staged := d.Beside(StagedEnding)
		err := staged.Renew()
		writeErr := staged.Write("data", text)
		if err = errors.Join(err, writeErr, d.Install(superseded)); err != nil {
			t.Fatal(err)
		}
	}
	install("first", false)
	if d.NewestKept() != "" {
		t.Errorf("%s is kept, although there was no directory", d.NewestKept())
	}
	install("second", false)
	install("third", true)
	install("fourth", true)
	for path, want := range map[string]string{d.NewestKept(): "first", d.path + OldEnding: "third", d.path: "fourth"} {
		if got, err := (Directory{path, d.owner}).Read("data"); got != want {
			t.Errorf("%s has %q (%v), want %q", path, got, err, want)
		}
	}
}

func TestLinksDoNotLeadOutside(t *testing.T) {
	d, outside := ownDirectory(t), filepath.Join(t.TempDir(), "private")
	if err := errors.Join(d.Renew(), os.WriteFile(outside, []byte("private"), 0o600), os.Symlink(outside, filepath.Join(d.path, "pg_hba.conf")),
		os.Symlink(outside, filepath.Join(d.path, "clusd.conf"))); err != nil {
		t.Fatal(err)
	}
	if err := d.Edit("pg_hba.conf", strings.ToUpper); err == nil {
		t.Error("a file outside was read")
	}
	if err := d.Write("clusd.conf", "settings"); err != nil {
		t.Error(err)
	}
	if got, err := os.ReadFile(outside); string(got) != "private" {
		t.Errorf("the file outside has %q (%v)", got, err)
	}
}

func TestLockOfAnotherProcessIsNoServer(t *testing.T) {
	d := ownDirectory(t)
	if err := d.Renew(); err != nil {
		t.Fatal(err)
	}
	if err := d.Write("postmaster.pid", fmt.Sprintln(os.Getpid())); err != nil {
		t.Fatal(err)
	}
	if err := CheckUnused(d); err != nil {
		t.Error(err)
	}
	t.Chdir(d.path)
	if CheckUnused(d) == nil {
		t.Error("the directory counts as unused, although the process of its lock works there")
	}
}

func TestInterruptedRewindReturnsOwnFiles(t *testing.T) {
	d := ownDirectory(t)
	succeed(t, d.Renew(), d.Below("certs").Make())
	files := map[string]string{
		"server.key": "own", "certs/a.crt": "own", MarkerFile: "own", "pg_hba.conf": "own",
		"postgresql.conf": "source", "clusd.origin": "source", "backup_label": "source",
	}
	for name := range files {
		succeed(t, d.Write(name, "own"))
	}
	succeed(t, os.Chmod(d.Below("pg_hba.conf").path, 0o400), d.SetOwnFilesAside(), d.Below("certs").Make())
	files["certs/b.crt"] = "source"
	for name := range files {
		succeed(t, d.Write(name, "source"))
	}
	// The first attempt to take them back is interrupted too.
	succeed(t, between(d.Beside(OwnEnding), d, []string{"certs"}, overlay), d.TakeOwnFilesBack())
	for name, want := range files {
		if got, err := d.Read(name); got != want {
			t.Errorf("%s has %q (%v), want %q", name, got, err, want)
		}
	}
}
