package agent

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
		staged := d.beside(stagedEnding)
		err := staged.renew()
		writeErr := staged.write("data", text)
		if err = errors.Join(err, writeErr, d.install(superseded)); err != nil {
			t.Fatal(err)
		}
	}
	install("first", false)
	if d.kept() != "" {
		t.Errorf("%s is kept, although there was no directory", d.kept())
	}
	install("second", false)
	install("third", true)
	install("fourth", true)
	for path, want := range map[string]string{d.kept(): "first", d.path + oldEnding: "third", d.path: "fourth"} {
		if got, err := (directory{path, d.owner}).read("data"); got != want {
			t.Errorf("%s has %q (%v), want %q", path, got, err, want)
		}
	}
}

func TestLinksDoNotLeadOutside(t *testing.T) {
	d, outside := ownDirectory(t), filepath.Join(t.TempDir(), "private")
	if err := errors.Join(d.renew(), os.WriteFile(outside, []byte("private"), 0o600), os.Symlink(outside, filepath.Join(d.path, "pg_hba.conf")),
		os.Symlink(outside, filepath.Join(d.path, "clusd.conf"))); err != nil {
		t.Fatal(err)
	}
	if err := d.edit("pg_hba.conf", strings.ToUpper); err == nil {
		t.Error("a file outside was read")
	}
	if err := d.write("clusd.conf", "settings"); err != nil {
		t.Error(err)
	}
	if got, err := os.ReadFile(outside); string(got) != "private" {
		t.Errorf("the file outside has %q (%v)", got, err)
	}
}

func TestLockOfAnotherProcessIsNoServer(t *testing.T) {
	d := ownDirectory(t)
	if err := d.renew(); err != nil {
		t.Fatal(err)
	}
	if err := d.write("postmaster.pid", fmt.Sprintln(os.Getpid())); err != nil {
		t.Fatal(err)
	}
	if err := checkUnused(d); err != nil {
		t.Error(err)
	}
	t.Chdir(d.path)
	if checkUnused(d) == nil {
		t.Error("the directory counts as unused, although the process of its lock works there")
	}
}

func TestInterruptedRewindReturnsOwnFiles(t *testing.T) {
	d := ownDirectory(t)
	succeed(t, d.renew(), d.below("certs").make())
	files := map[string]string{
		"server.key": "own", "certs/a.crt": "own", markerFile: "own", "pg_hba.conf": "own",
		"postgresql.conf": "source", "clusd.origin": "source", "backup_label": "source",
	}
	for name := range files {
		succeed(t, d.write(name, "own"))
	}
	succeed(t, os.Chmod(d.below("pg_hba.conf").path, 0o400), d.setOwnFilesAside(), d.below("certs").make())
	files["certs/b.crt"] = "source"
	for name := range files {
		succeed(t, d.write(name, "source"))
	}
	// The first attempt to take them back is interrupted too.
	succeed(t, between(d.beside(ownEnding), d, []string{"certs"}, overlay), d.takeOwnFilesBack())
	for name, want := range files {
		if got, err := d.read(name); got != want {
			t.Errorf("%s has %q (%v), want %q", name, got, err, want)
		}
	}
}
