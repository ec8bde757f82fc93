//go:build system || long

package clients

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"clusd/conformance/documents"
	"clusd/internal/testkit/testnode"
)

// The pages on accounts and tokens are written for the tutorial's machines. Shell functions and the
// environment stand in for those.
func TestAccountDocuments(t *testing.T) {
	machines := map[string]string{
		// Root's commands find the node's configuration, and the reader types a password.
		"NODE": `sudo() { "$@" --config "$STATE/clusd.yaml" <<< "secret $RANDOM"; }`,
		// The reader has logged in, and can read a node's files over ssh.
		"WORKSTATION": `export CLUSCTL_PROFILE="$STATE/../clusctl.yaml"
			sudo() { "${@/#\/var\/lib\/clusd/$STATE}"; }
			ssh() { "${@:2}"; }`,
	}
	node := testnode.StartCluster(t, demo.cmd.Path, "--nodes", "1").Nodes[0]
	testnode.Wait(t, func() error {
		_, err := os.Stat(node.File("cluster.crt"))
		return err
	})
	t.Setenv("STATE", node.Dir)
	t.Setenv("PROGRAMS", filepath.Dir(demo.cmd.Path)+":"+filepath.Dir(testnode.Program(t, "clusctl")))
	t.Setenv("no_proxy", node.Address)
	dir := t.TempDir()
	for _, page := range []string{"guides/accounts.md", "guides/tokens.md", "reference/access.md"} {
		steps, err := documents.Read("../../docs/" + page)
		if err != nil || len(steps) == 0 {
			t.Fatalf("%s has %d commands: %v", page, len(steps), err)
		}
		for _, step := range steps {
			machine, ok := machines[step.Machine]
			if !ok {
				t.Fatalf("%s: unknown machine %q", page, step.Machine)
			}
			command := strings.ReplaceAll(step.Command, "192.0.2.10", node.Address)
			script := `cd "$0"; PATH=$PROGRAMS:$PATH; ` + machine + "\n" + command
			if wrong := step.Wrong(output(t, "bash", "-c", script, dir)); wrong != "" {
				t.Fatal(wrong)
			}
		}
	}
}
