//go:build system || long

package main

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"clusd/internal/testkit/need"
)

// TestLocalRoot runs the transcripts in testdata/local on the first node, without an account.
func TestLocalRoot(t *testing.T) {
	need.Root(t, "because the audit log is to name root")
	dir := t.TempDir()
	hosts := startCluster(t, dir)
	pid, err := os.ReadFile(filepath.Join(dir, "node1", "clusd.pid"))
	if err != nil {
		t.Fatal(err)
	}
	program, err := os.Readlink(fmt.Sprintf("/proc/%s/exe", bytes.TrimSpace(pid)))
	if err != nil {
		t.Fatal(err)
	}
	testscript.Run(t, testscript.Params{
		Dir:  "testdata/local",
		Cmds: map[string]func(ts *testscript.TestScript, neg bool, args []string){"until": until},
		Setup: func(env *testscript.Env) error {
			env.Vars = append(env.Vars, "CLUSD="+program, "DEV="+dir, "HOSTS="+hosts, "PASSWORD="+clusterPassword,
				"CLUSCTL_SOCKET="+filepath.Join(dir, "node1", "control.sock"))
			return nil
		},
	})
}
