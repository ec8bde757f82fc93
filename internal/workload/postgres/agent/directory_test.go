package agent

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

func ownDirectory(t *testing.T) directory {
	t.Helper()
	me := &account{Credential: syscall.Credential{Uid: uint32(os.Getuid()), Gid: uint32(os.Getgid())}}
	return directory{filepath.Join(t.TempDir(), "parent", "shop"), me}
}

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
		os.Symlink(outside, filepath.Join(d.path, settingsFile))); err != nil {
		t.Fatal(err)
	}
	if err := d.edit("pg_hba.conf", withBlock("")); err == nil {
		t.Error("a file outside was read")
	}
	if err := d.write(settingsFile, "settings"); err != nil {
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
