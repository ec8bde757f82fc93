//go:build system || long

package main

import (
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"clusd/internal/testkit/need"
	"clusd/internal/testkit/testnode"
)

// TestLocalRoot runs the transcripts in testdata/local on the first node, without an account.
func TestLocalRoot(t *testing.T) {
	need.Root(t, "because the audit log is to name root")
	program := testnode.Program(t, "clusd")
	c := startCluster(t, program)
	testscript.Run(t, testscript.Params{
		Dir:  "testdata/local",
		Cmds: map[string]func(ts *testscript.TestScript, neg bool, args []string){"until": until},
		Setup: func(env *testscript.Env) error {
			env.Vars = append(env.Vars, "CLUSD="+program, "DEV="+c.Dir, "HOSTS="+c.hosts(), "PASSWORD="+clusterPassword,
				"CLUSCTL_SOCKET="+c.Nodes[0].File("control.sock"))
			return nil
		},
	})
}
