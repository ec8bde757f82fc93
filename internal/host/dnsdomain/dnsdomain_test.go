package dnsdomain

import (
	"os"
	"path/filepath"
	"testing"
)

func TestFind(t *testing.T) {
	for _, c := range []struct{ title, host, resolver, want string }{
		{"the host name comes first", "node1.Lab.Example.", "search other.example\n", "lab.example"},
		{"a search list", "node1", "nameserver 192.0.2.1\nsearch lan other.example\n", "lan"},
		{"the old keyword", "node1", "domain lab.example\n", "lab.example"},
		{"systemd's empty list", "node1", "search .\n", Fallback},
		{"an installer's placeholder", "localhost.localdomain", "search localdomain lab.example\n", "lab.example"},
		{"control characters", "node1.a\x1bb", "", Fallback},
	} {
		file := filepath.Join(t.TempDir(), "resolv.conf")
		if err := os.WriteFile(file, []byte(c.resolver), 0o600); err != nil {
			t.Fatal(err)
		}
		if got := find(c.host, file); got != c.want {
			t.Errorf("%s: got %q, want %q", c.title, got, c.want)
		}
	}
	if got := find("node1", filepath.Join(t.TempDir(), "missing")); got != Fallback {
		t.Errorf("without a file: got %q", got)
	}
}
