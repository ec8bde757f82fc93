package svcctl

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
)

func TestInstalledServices(t *testing.T) {
	root := t.TempDir()
	create := func(mode os.FileMode, paths ...string) {
		for _, p := range paths {
			p = filepath.Join(root, p)
			if err := os.MkdirAll(filepath.Dir(p), 0o755); err != nil {
				t.Fatal(err)
			}
			if err := os.WriteFile(p, nil, mode); err != nil {
				t.Fatal(err)
			}
		}
	}
	check := func(want ...installed) {
		t.Helper()
		if got := installedServices(root); !slices.Equal(got, want) {
			t.Errorf("got %v, want %v", got, want)
		}
	}
	create(0o755, "etc/init.d/web", "etc/init.d/mail", "etc/init.d/clussvc")
	create(0o644, "etc/init.d/README", "run/mail.pid")
	check(installed{"mail", "/etc/init.d/mail", true}, installed{"web", "/etc/init.d/web", false})

	create(0o644, "run/systemd/system/x.socket", "run/systemd/units/invocation:db.service", "etc/systemd/system/db.service",
		"lib/systemd/system/db.service", "lib/systemd/system/getty@.service", "lib/systemd/system/masked.service", "lib/systemd/system/web.service")
	if err := os.Symlink(os.DevNull, filepath.Join(root, "etc/systemd/system/masked.service")); err != nil {
		t.Fatal(err)
	}
	check(installed{"db", "/etc/systemd/system/db.service", true}, installed{"web", "/lib/systemd/system/web.service", false})
}
