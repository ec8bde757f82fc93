package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"clusd/internal/api/postgres"
)

// A replacement is checked first, needs a confirmation, and is then sent once with the same token.
func TestReplaceCommands(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		command, fault, want string
		orders               int
	}{
		{command: "restore shop --in-place --time 2030-01-31T14:05Z --yes", want: "the outcome\nnote: the nodes keep", orders: 1},
		{command: "upgrade shop --to 18 --yes", want: "vacuumdb --all", orders: 1},
		{command: "upgrade shop --to 18 --yes", fault: "no room", want: `"shop" is unchanged: no room`, orders: 1},
		{command: "upgrade shop --to 18", want: "--yes"},
		{command: "upgrade shop --yes", want: "takes --to"},
		{command: "discard shop", want: "--yes"},
		{command: "cancel shop", want: "Cancel the operation"},
		{command: "undo shop --yes --state=", want: "--state is empty"},
		{command: "undo shop --yes --state 0a1b2c3d", want: "the outcome", orders: 1},
		{command: "restore shop --in-place --yes --lsn 0/16B3748", want: "the outcome", orders: 1},
		{command: "restore shop --in-place --yes --lsn 16B3748", want: "is not an LSN"},
		{command: "restore shop --in-place --yes --lsn 0/1 --time 2030-01-31T14:05Z", want: "either a time or an LSN"},
		{command: "restore shop --yes", want: "takes --in-place"},
		{command: "restore shop --in-place --yes --time=", want: "--time is empty"},
		{command: "restore shop --in-place --yes --repository /b", want: "takes no --repository"},
		{command: "restore shop --in-place --yes Port=1", want: "keeps the properties"},
		{command: "restore copy --from shop --address 192.0.2.9/24 --force", want: "--force needs --in-place"},
		{command: "backup test shop", want: "B has restored the backup 1F in 2.0 s\nskipped: it is damaged"},
	} {
		d := newFakeDatabase()
		d.fault = c.fault
		out, err := clusctl(t, d.server().start(t), strings.Fields("postgres "+c.command)...)
		if err != nil {
			out += err.Error()
		}
		var orders []postgres.ReplaceRequest
		for _, r := range d.replaced {
			if !r.Check {
				orders = append(orders, r)
			}
			if !r.Check && r.Basis != "the basis" {
				t.Errorf("%s has sent the basis %q", c.command, r.Basis)
			}
		}
		if !strings.Contains(out, c.want) || len(orders) != c.orders || c.orders > 0 && (!d.replaced[0].Check || d.replaced[0].Token != orders[0].Token) {
			t.Errorf("%s has sent %+v, and printed:\n%s", c.command, d.replaced, out)
		}
	}
}

// A passphrase must not depend on the editor that has saved its file, or a restore would fail.
func TestPassphraseFile(t *testing.T) {
	t.Parallel()
	for _, content := range []string{"päss", "päss\n", "\xef\xbb\xbfpäss\r\n", "\xff\xfep\x00\xe4\x00s\x00s\x00\r\x00\n\x00"} {
		d, file := newFakeDatabase(), filepath.Join(t.TempDir(), "passphrase")
		if err := os.WriteFile(file, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		out, err := clusctl(t, d.server().start(t), "postgres", "backup", "set", "shop", "--repository", "/b", "--passphrase-file", file)
		if err != nil || len(d.requests) != 1 || !strings.Contains(d.requests[0], `"passphrase":"päss"`) {
			t.Errorf("%q has sent %q: %v\n%s", content, d.requests, err, out)
		}
	}
}
