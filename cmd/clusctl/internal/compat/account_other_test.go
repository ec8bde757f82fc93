//go:build !windows

package compat

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"clusd/opnums/client"
)

func TestDomainAccounts(t *testing.T) {
	dir := t.TempDir()
	const script = "#!/bin/sh\n[ \"$*\" = '--name-to-sid=DEV\\ann lee' ] && echo 'S-1-5-21-1-2-3-1104 SID_USER (1)'\n"
	if err := os.WriteFile(filepath.Join(dir, "wbinfo"), []byte(script), 0o700); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", dir)
	if got, err := applied(t, "D:", `DEV\ann lee,grant,F`, false); got != "D:(A;;FA;;;S-1-5-21-1-2-3-1104)" {
		t.Errorf("got %s, %v", got, err)
	}
	if _, err := applied(t, "D:", `DEV\bob,grant,F`, false); !errors.Is(err, client.Status(1332)) {
		t.Errorf("unknown account: %v", err)
	}
}
