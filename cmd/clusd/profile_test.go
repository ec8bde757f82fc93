//go:build system || long

package main

import (
	"compress/gzip"
	"io"
	"path/filepath"
	"strings"
	"testing"

	"clusd/cmd/clusd/internal/exit"
	"clusd/internal/testkit/testnode"
)

// clusd profile saves a gzip-compressed profile of a running node, and explains bad arguments.
func TestProfileCommand(t *testing.T) {
	m := newMachine(t, "n1", testnode.Address(54))
	m.do("form", "--name", "c1", "--timing", "fast")
	out := filepath.Join(t.TempDir(), "profile")
	args := func(more ...string) []string {
		return append([]string{"profile", "--config", m.config, "--out", out}, more...)
	}
	wantFailure(t, exit.Usage, `unknown profile "disk"; allowed: cpu, heap, allocs, goroutine`, args("disk")...)
	wantFailure(t, exit.Usage, `duration 1h0m0s is not allowed; .*`, args("cpu", "--duration", "1h")...)
	wantFailure(t, exit.Access, `the node .* is not running: .*`, args("heap")...)
	m.start("run")
	m.until(`N1: active`)
	for kind, want := range map[string]string{"goroutine": "internal/node.runNode", "cpu": "nanoseconds"} {
		if got := m.do(args(kind, "--duration", "50ms")...); got != "wrote "+out+"\n" {
			t.Errorf("%s: printed %q", kind, got)
		}
		r, err := gzip.NewReader(strings.NewReader(testnode.ReadFile(t, out)))
		if err != nil {
			t.Fatal(err)
		}
		if data, err := io.ReadAll(r); err != nil || !strings.Contains(string(data), want) {
			t.Errorf("%s profile lacks %q: %v", kind, want, err)
		}
	}
}
