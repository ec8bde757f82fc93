//go:build system || long

package accounts

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"clusd/internal/testkit/need"
)

// nss_wrapper stands in for SSSD: the C library knows accounts that are not in /etc/passwd.
func TestDirectoryWithNSSWrapper(t *testing.T) {
	need.Programs(t, "getent", "id")
	for variable, text := range map[string]string{
		"NSS_WRAPPER_PASSWD": "ann@corp:*:70001:70002:Ann:/home/ann:/bin/sh\n",
		"NSS_WRAPPER_GROUP":  "domain users:*:70002:\ndba:*:70003:ann@corp\n",
	} {
		path := filepath.Join(t.TempDir(), "entries")
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		t.Setenv(variable, path)
	}
	t.Setenv("LD_PRELOAD", "libnss_wrapper.so")
	ann, users := User{"ann@corp", "/home/ann", 70001, 70002}, Group{"domain users", 70002}
	if u, err := UserByName(t.Context(), ann.Name); u != ann {
		t.Error(u, err)
	}
	if u, err := UserByID(t.Context(), ann.UID); u != ann {
		t.Error(u, err)
	}
	if g, err := GroupByName(t.Context(), users.Name); g != users {
		t.Error(g, err)
	}
	if g, err := GroupByID(t.Context(), users.GID); g != users {
		t.Error(g, err)
	}
	if ids, err := ann.Groups(t.Context()); !slices.Equal(ids, []uint32{70002, 70003}) {
		t.Error(ids, err)
	}
}
