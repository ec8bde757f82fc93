//go:build system || long

package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"clusd/internal/testkit/need"
	"clusd/internal/testkit/testnode"
)

// systemd simulates, below $ROOT, the systemd commands that the recipe in docs/explanations/security.md uses.
// $FAILS names a step that fails.
const systemd = `
systemd-creds() {
	[ "$FAILS" != "$1" ] || return 1
	case $1 in
	encrypt) tr a-z n-za-m < "$4" > "$5" ;;
	decrypt) if [ "$4" = - ]; then tr a-z n-za-m < "$3"; else tr a-z n-za-m < "$3" > "$4"; fi ;;
	esac
}
systemctl() {
	[ "$1" = restart ] || return 0
	rm -rf "$ROOT/run/credentials"
	[ "$FAILS" != restart ] || return 1
	from=$(sed -n 's/^LoadCredentialEncrypted=db.key://p' "$ROOT"/etc/systemd/system/clusd.service.d/*.conf)
	[ "$FAILS" != credential ] || return 0
	mkdir -p "$ROOT/run/credentials/clusd.service" && tr a-z n-za-m < "$from" > "$ROOT/run/credentials/clusd.service/db.key"
}
`

// TestKeyPutAway runs the recipe that protects the database key with a TPM. No failure loses the
// key.
func TestKeyPutAway(t *testing.T) {
	need.Programs(t, "bash", "cmp", "sed")
	blocks := regexp.MustCompile("(?ms)^```sh # takes a TPM\n(.*?)^```$").FindAllStringSubmatch(testnode.ReadFile(t, "../../docs/explanations/security.md"), -1)
	if len(blocks) != 2 {
		t.Fatalf("docs/explanations/security.md has %d blocks for a TPM", len(blocks))
	}
	putAway, putBack := blocks[0][1], blocks[1][1]
	for _, fails := range []string{"", "encrypt", "decrypt", "restart", "credential"} {
		t.Run("fails="+fails, func(t *testing.T) {
			root := t.TempDir()
			key := filepath.Join(root, "var/lib/clusd/db.key")
			for _, dir := range []string{filepath.Dir(key), filepath.Join(root, "etc"), filepath.Join(root, "run")} { // and no /etc/credstore.encrypted
				if err := os.MkdirAll(dir, 0o700); err != nil {
					t.Fatal(err)
				}
			}
			if err := os.WriteFile(key, []byte("the key"), 0o600); err != nil {
				t.Fatal(err)
			}
			paste := func(block, fails string, away bool) {
				t.Helper()
				cmd := exec.CommandContext(t.Context(), "bash")
				cmd.Env = append(os.Environ(), "ROOT="+root, "FAILS="+fails)
				cmd.Stdin = strings.NewReader(systemd + strings.NewReplacer(" /", " "+root+"/", ":/", ":"+root+"/").Replace(block))
				out, _ := cmd.CombinedOutput()
				_, err := os.Readlink(key)
				if testnode.ReadFile(t, key) != "the key" || away != (err == nil) {
					t.Errorf("the key is %q, and away: %t\n%s", testnode.ReadFile(t, key), err == nil, out)
				}
			}
			paste(putBack, fails, false) // it has not been put away
			paste(putAway, fails, fails == "")
			paste(putAway, "", true)
			paste(putBack, "decrypt", true)
			paste(putBack, "", false)
		})
	}
}
