//go:build long

package faults

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"clusd/conformance/internal/beats"
	"clusd/conformance/nodes"
)

// No content of a node's small files makes it panic: it runs, waits or exits with a reason.
// TestBitFlips covers the log and the store.
func TestOddStateFiles(t *testing.T) {
	c := nodes.StartForFaults(t, nodes.FaultOptions{Nodes: 1, Timing: "standard"})
	n := c.Nodes[0]
	check := func(errs ...error) {
		t.Helper()
		if err := errors.Join(errs...); err != nil {
			t.Fatal(err)
		}
	}
	_, err := beats.NewLightGroup(t, c, "App").AwaitOnline(t.Context(), n)
	dir, saved := n.StateDir(), filepath.Join(n.Dir, "saved")
	check(err, n.KillAll(), nodes.Command("", "cp", "-a", "--sparse=always", dir, saved))
	files := []string{"succession.json", "db/frozen", "db/peers.json"}
	check(fs.WalkDir(os.DirFS(saved), ".", func(path string, d fs.DirEntry, err error) error {
		if path == "db/log" || path == "db/tree" {
			return fs.SkipDir
		}
		if err == nil && d.Type().IsRegular() {
			files = append(files, path)
		}
		return err
	}))
	for _, file := range files {
		for _, content := range []string{"", "null", "{}", "[null]"} {
			check(os.RemoveAll(dir), nodes.Command("", "cp", "-a", "--sparse=always", saved, dir))
			check(os.WriteFile(filepath.Join(dir, file), []byte(content), 0o600), os.Truncate(n.LogFile(), 0), n.Start())
			nodes.Wait(t, func() error {
				exited := !n.Running()
				log, err := os.ReadFile(n.LogFile())
				if strings.Contains(string(log), "goroutine ") {
					t.Fatalf("%q in %s:\n%s", content, file, log)
				}
				if err == nil && !exited && !strings.Contains(string(log), "waiting for confirmation") {
					_, err = n.Clusd("", "status", "--active")
				}
				return err
			})
			t.Logf("%q in %s: runs or waits: %t", content, file, n.Running())
			check(n.KillAll())
		}
	}
}
