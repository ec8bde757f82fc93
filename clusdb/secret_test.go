package clusdb

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"clusd/clusdb/registry"
)

// The CA's key and the nodes' secrets never appear in clear in the database files. Only the key
// file beside the database decrypts them.
func TestSecretsAtRest(t *testing.T) {
	t.Parallel()
	const secret = "a secret that nobody finds on a disk"
	dir := filepath.Join(t.TempDir(), "db")
	if err := Form(dir, FormOptions{Cluster: "C", Node: "N"}); err != nil {
		t.Fatal(err)
	}
	db, err := Open(Options{Dir: dir, Logger: zerolog.Nop()})
	if err != nil {
		t.Fatal(err)
	}
	if err = db.WaitReady(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err = db.Update(t.Context(), registry.Who{}, func(tx *registry.Tx) error { return tx.SetSecret("s", []byte(secret)) }); err != nil {
		t.Fatal(err)
	}
	var authority []byte
	var got []byte
	read := func() error {
		got = nil
		return db.View(t.Context(), func(tx *registry.Tx) (err error) {
			if authority, err = tx.Sealed(registry.HiddenAuthority); err == nil {
				got, err = tx.Secret("s")
			}
			return err
		})
	}
	if err = read(); err != nil || string(got) != secret || !bytes.Contains(authority, []byte("PRIVATE KEY")) {
		t.Fatalf("%q, %v", got, err)
	}
	line := bytes.Split(authority, []byte("\n"))[1] // a line of the PEM key
	away := filepath.Join(t.TempDir(), "key")       // as on a separate disk or a tmpfs
	if err = os.Rename(registry.SecretsFile(dir), away); err != nil {
		t.Fatal(err)
	}
	if err = os.Symlink(away, registry.SecretsFile(dir)); err != nil {
		t.Fatal(err)
	}
	if err = read(); err != nil || string(got) != secret {
		t.Errorf("with a link to the key: %q, %v", got, err)
	}
	if _, err = loadCredentials(dir); err != nil {
		t.Errorf("key of the node, with a link: %v", err)
	}
	if err = os.Remove(registry.SecretsFile(dir)); err != nil {
		t.Fatal(err)
	}
	if _, err = loadCredentials(dir); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("key of the node, without the secrets key: %v", err)
	}
	if err = read(); err == nil {
		t.Errorf("read %q without the key", got)
	}
	if err = newSecretsKey(dir); err != nil {
		t.Fatal(err)
	}
	if err = read(); err == nil {
		t.Errorf("read %q with the key of another cluster", got)
	}
	if _, err = loadCredentials(dir); !errors.Is(err, registry.ErrNoKey) || !strings.Contains(err.Error(), "never the last copy") {
		t.Errorf("key of the node, with the key of another cluster: %v", err)
	}
	if err = db.Close(); err != nil {
		t.Fatal(err)
	}
	files := 0
	err = filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		text, err := os.ReadFile(path)
		if files++; bytes.Contains(text, []byte(secret)) || bytes.Contains(text, line) || bytes.Contains(text, []byte("PRIVATE KEY")) {
			t.Errorf("%s has a secret", path)
		}
		return err
	})
	if err != nil || files < 3 {
		t.Errorf("%d files: %v", files, err)
	}
}

// A node that rejoins keeps a symbolic link to the correct key. It replaces any other link, and
// reports that.
func TestPlaceSecretsKey(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name, there string // contents of the link's target; "": no target
		link        bool
		unlinked    bool
	}{
		{"no file", "", false, false},
		{"link to the key", "the key", true, false},
		{"link to the key of another cluster", "another", true, true},
		{"link to nothing", "", true, true},
	} {
		dir, away := filepath.Join(t.TempDir(), "db"), filepath.Join(t.TempDir(), "key")
		if tt.there != "" {
			if err := os.WriteFile(away, []byte(tt.there), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		if tt.link {
			if err := os.Symlink(away, registry.SecretsFile(dir)); err != nil {
				t.Fatal(err)
			}
		}
		unlinked, err := placeSecretsKey(dir, []byte("the key"))
		key, readErr := os.ReadFile(registry.SecretsFile(dir))
		if err = errors.Join(err, readErr); err != nil || unlinked != tt.unlinked || string(key) != "the key" {
			t.Errorf("%s: unlinked %t, the key is %q, %v", tt.name, unlinked, key, err)
		}
		if _, err = os.Readlink(registry.SecretsFile(dir)); (err == nil) != (tt.link && !tt.unlinked) {
			t.Errorf("%s: link: %v", tt.name, err)
		}
	}
}

// The registry and its history, which clients with Read access can see, contain no key and no
// token.
func TestRegistryHasNoSecrets(t *testing.T) {
	t.Parallel()
	const secret = "a secret that no client sees"
	db := opened(t, formed(t))
	root := registry.Who{User: "root"}
	token, err := db.CreateToken(t.Context(), root, time.Hour, "127.0.0.1:3344")
	err = errors.Join(err, db.Update(t.Context(), root, func(tx *registry.Tx) error { return tx.SetSecret("s", []byte(secret)) }))
	if err != nil {
		t.Fatal(err)
	}
	var seen, authority []byte
	var look func(tx *registry.Tx, id registry.KeyID) error
	look = func(tx *registry.Tx, id registry.KeyID) error {
		for v, err := range tx.Values(id) {
			if err != nil {
				return err
			}
			seen = append(append(append(seen, v.Name...), v.Data...), registry.DecodeSZ(v.Data)...)
		}
		for k, err := range tx.SubKeys(id) {
			if err != nil {
				return err
			}
			seen = append(seen, k.Name...)
			if err = look(tx, k.ID); err != nil {
				return err
			}
		}
		return nil
	}
	err = db.View(t.Context(), func(tx *registry.Tx) (err error) {
		if authority, err = tx.Sealed(registry.HiddenAuthority); err != nil {
			return err
		}
		return look(tx, registry.Root)
	})
	if err != nil || !bytes.Contains(seen, []byte("ClusterInstanceID")) {
		t.Fatalf("%d bytes of registry: %v", len(seen), err)
	}
	events, err := db.History(t.Context(), registry.HistoryFilter{}, 1000)
	if err != nil || len(events) == 0 {
		t.Fatalf("%d events: %v", len(events), err)
	}
	seen = fmt.Appendf(seen, "%+v", events)
	for _, s := range []string{secret, token[len(token)/2:], string(bytes.Split(authority, []byte("\n"))[1])} {
		if bytes.Contains(seen, []byte(s)) {
			t.Errorf("%q is readable", s)
		}
	}
}
