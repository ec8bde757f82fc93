package types

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestUsesContainer(t *testing.T) {
	for line, want := range map[string]bool{
		"/usr/bin/podman run --rm shop":                   true,
		"docker compose -f /srv/shop.yaml up":             true,
		"/usr/local/bin/docker-compose down":              true,
		"/bin/sh -c cd /srv;docker stop shop":             true,
		"/usr/bin/podman system service":                  false,
		"/usr/bin/docker-registry serve /etc/config.yml":  false,
		"/usr/bin/exporter --watch /var/lib/docker start": false,
	} {
		if got := (unitCommand{args: strings.Fields(line)}).usesContainer(); got != want {
			t.Errorf("%s: %t", line, got)
		}
	}
}

// Whatever the file of a record holds, the stop stays due and its progress can be saved.
func FuzzStopRecord(f *testing.F) {
	f.Add([]byte(`{"mustSucceed":true,"started":7,"done":["a"]}`))
	f.Add([]byte(`{"mustSucceed":false,"done":["a"`))
	f.Fuzz(func(t *testing.T, data []byte) {
		r := stopRecord{file: filepath.Join(t.TempDir(), "shop.service")}
		if err := os.WriteFile(r.file, data, 0o600); err != nil || !r.load() {
			t.Fatalf("the record is not loaded: %v", err)
		}
		r.Done = append(r.Done, "last")
		r.save()
		again := stopRecord{file: r.file}
		if !again.load() || again.MustSucceed != r.MustSucceed || !slices.Equal(again.Done, r.Done) {
			t.Errorf("saved %+v, loaded %+v", r, again)
		}
	})
}
