//go:build system || long

package clients

import (
	"bytes"
	"encoding/base64"
	"encoding/hex"
	"os"
	"path/filepath"
	"regexp"
	"testing"
)

// noSecrets checks that the nodes' logs of logons, changes and a join contain no password, password
// hash, key or token, in any encoding.
func noSecrets(t *testing.T, members []*member) {
	t.Helper()
	secrets := map[string][]byte{"the password": []byte(password)}
	read := func(path string) []byte {
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		return text
	}
	joined := false
	for _, m := range members {
		key := read(filepath.Join(m.dir, "db.key"))
		hash := regexp.MustCompile(`"nt_hash": "([0-9a-f]{32})"`).FindSubmatch(read(filepath.Join(m.dir, "users.json")))
		if len(key) < 16 || hash == nil {
			t.Fatalf("%s has a key of %d bytes, and the hash %q", m.dir, len(key), hash)
		}
		secrets["the key of "+m.dir], secrets["the hash of "+m.dir] = key, hash[1]
		if m.token != "" {
			secrets["the token"], joined = []byte(m.token), true
		}
	}
	for _, m := range members {
		log := read(filepath.Join(m.dir, "clusd.log"))
		if !joined || !bytes.Contains(log, []byte("logged on")) {
			t.Fatalf("no node has joined, or %s has no logon in its log", m.dir)
		}
		log = bytes.ToLower(append(log, read(filepath.Join(m.dir, "run", "guardian.log"))...))
		for what, secret := range secrets {
			for _, form := range []string{string(secret), hex.EncodeToString(secret), base64.StdEncoding.EncodeToString(secret)} {
				if bytes.Contains(log, bytes.ToLower([]byte(form))) {
					t.Errorf("the log of %s has %s", m.dir, what)
				}
			}
		}
	}
}
