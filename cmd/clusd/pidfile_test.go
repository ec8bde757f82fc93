//go:build system || long

package main

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"clusd/clusdb/registry"
	"clusd/internal/testkit/testnode"
)

// A script takes the end of clusd.pid for the end of the node, and may start it again at once.
func TestPIDFileOutlastsTheDatabase(t *testing.T) {
	m := newMachine(t, "N1", testnode.Address(199))
	m.do("form", "--name", "c1", "--timing", "fast")
	m.notified("run")("READY=1")
	m.signal(m.cmd.Process.Pid, syscall.SIGTERM)
	for end := time.Now().Add(time.Minute); ; time.Sleep(100 * time.Microsecond) { // a slower poll would miss the moment
		if _, err := os.Stat(filepath.Join(m.dir, "clusd.pid")); err != nil {
			break
		}
		if time.Now().After(end) {
			t.Fatal("clusd.pid stays")
		}
	}
	m.change(func(*registry.Tx) error { return nil }) // it opens the database
	m.wantSuccessfulExit()
}
