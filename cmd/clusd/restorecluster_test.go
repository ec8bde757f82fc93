package main

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/rs/zerolog"

	"clusd/clusdb"
	"clusd/clusdb/archive"
	"clusd/cmd/clusd/internal/exit"
	"clusd/internal/testkit/testnode"
)

func tempArchive(t *testing.T, data []byte) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "c1.clusbak")
	if err := os.WriteFile(path, data, 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// clusd restore cluster names the cause of each refusal, and changes nothing until it is confirmed.
func TestRestoreClusterCommand(t *testing.T) {
	t.Parallel()
	address := testnode.Address(187)
	config, dir := formedNode(t, address)
	foreign, _ := formedNode(t, address)
	bare, bareDir := testNode(t, address)
	keyFile := filepath.Join(dir, "db.key")
	b, err := clusdb.BackupStopped(t.Context(), filepath.Join(dir, "db"), clusdb.BackupInfo{}, clusdb.BackupOptions{}, zerolog.Nop())
	if err != nil {
		t.Fatal(err)
	}
	a, err := archive.Read(bytes.NewReader(b.Data))
	if err != nil {
		t.Fatal(err)
	}
	a.Manifest.CommandVersion = archive.CommandVersion + 1
	newer, err := archive.Encode(&a.Manifest, []byte(testnode.ReadFile(t, keyFile)), []archive.Member{{Name: archive.MemberSnapshot, Data: a.Member(archive.MemberSnapshot)}})
	if err != nil {
		t.Fatal(err)
	}
	flipped := bytes.Clone(b.Data)
	flipped[len(flipped)/2] ^= 1
	good := tempArchive(t, b.Data)
	for _, c := range []struct {
		code    int
		message string
		args    []string
	}{
		{exit.Database, `.*: the backup is damaged: .*`, []string{tempArchive(t, flipped), "--config", config}},
		{exit.Database, `.*: the backup is cut short.*`, []string{tempArchive(t, b.Data[:len(b.Data)/2]), "--config", config}},
		{exit.Database, `.*: the backup needs a newer version .*`, []string{tempArchive(t, newer), "--config", config}},
		{exit.Database, `.*: not a cluster backup: .*`, []string{config, "--config", config}},
		{exit.Database, `the backup is of another cluster: .*`, []string{good, "--config", foreign}},
		{exit.Access, `.*db.key does not exist; give --identity .*`, []string{good, "--config", bare}},
		{exit.Access, `--key: .* is not a copy of db.key: .*`, []string{good, "--config", bare, "--key", config}},
		{exit.Usage, `.*cannot evict "n7".*`, []string{good, "--config", config, "--evict", "n7"}},
		{exit.Usage, `cluster not restored: "a password" is not the name of this node, \w+`, []string{good, "--config", config}},
		{exit.Usage, `cluster not restored: "n2" is not .*`, []string{good, "--config", bare, "--key", keyFile, "--confirm", "n2"}},
		{exit.Usage, `restore cluster takes one backup file; .*`, nil},
	} {
		wantFailure(t, c.code, c.message, append([]string{"restore", "cluster"}, c.args...)...)
	}
	succeeds := func(stdin, want string, args ...string) {
		t.Helper()
		out, stderr, code := clusd(t, stdin, append([]string{"restore", "cluster", good}, args...)...)
		if code != 0 || !strings.Contains(out, want) {
			t.Errorf("%q: exit code %d, want the output %q:\n%s%s", args, code, want, out, stderr)
		}
	}
	succeeds("", "has the same configuration", "--config", config, "--dry-run", "--confirm", "n1")
	succeeds("", b.Manifest.KeyFingerprint, "--config", bare, "--key", keyFile, "--dry-run")
	if left, _ := filepath.Glob(filepath.Join(dir, "db.*")); len(left) != 1 {
		t.Errorf("beside the database: %v", left)
	}
	if _, err = os.Stat(bareDir); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the bare machine was changed: %v", err)
	}
	succeeds("n1\n", "the old database is in "+filepath.Join(dir, "db.before-restore-1"), "--config", config)
	succeeds("", "NOT authenticated", "--config", bare, "--new-identity", "--confirm", "n1")
	wantFailure(t, exit.Database, `the backup is of another cluster: .*`, "restore", "cluster", good, "--config", bare)
}
