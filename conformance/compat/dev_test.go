//go:build system || long

package compat

import (
	"os/exec"
	"path/filepath"
	"testing"

	"clusd/conformance/nodes"
	"clusd/internal/testkit/testnode"
)

// clusd dev starts the cluster that clusd dev of each release has left in a directory.
func TestDevDirectory(t *testing.T) {
	check(t, nodes.Command("", "./build-releases"))
	for _, r := range releases() {
		t.Run(string(r), func(t *testing.T) {
			dir := filepath.Join(t.TempDir(), "dev")
			for _, program := range []string{r.program(), nodes.Clusd()} {
				c, err := testnode.Launch(exec.Command(program, "dev", "--dir", dir, "--addr", testnode.Address(1)))
				check(t, err)
				check(t, c.Stop())
			}
		})
	}
}
