//go:build system || long

package main

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"clusd/internal/testkit/need"
	"clusd/internal/testkit/testnode"
)

// A real node with Debian's agents accepts the manifest of each CIB. No agent runs any action but
// meta-data.
func TestImportedCIBsApply(t *testing.T) {
	const heartbeat = "/usr/lib/ocf/resource.d/heartbeat/"
	agents := t.TempDir()
	for dir, files := range map[string][]string{
		"ocf/heartbeat": {heartbeat + "Dummy", heartbeat + "Stateful", heartbeat + "Filesystem", heartbeat + "IPaddr2", heartbeat + "pgsqlms"},
		"fence":         {"/usr/sbin/fence_virsh", "/usr/sbin/fence_ipmilan"},
	} {
		need.Programs(t, files...)
		for _, file := range files {
			if err := errors.Join(os.MkdirAll(filepath.Join(agents, dir), 0o755), os.Symlink(file, filepath.Join(agents, dir, filepath.Base(file)))); err != nil {
				t.Fatal(err)
			}
		}
	}
	c := startCluster(t, testnode.Program(t, "clusd"), "--ocf-dir", filepath.Join(agents, "ocf"), "--fence-dir", filepath.Join(agents, "fence"))
	clusctl := func(input string, args ...string) (string, bool) {
		var stderr strings.Builder
		cmd := exec.CommandContext(t.Context(), "clusctl", args...)
		cmd.Stdin, cmd.Stderr = strings.NewReader(input), &stderr
		cmd.Env = append(os.Environ(), c.environment(c.Dir)...)
		out, err := cmd.Output()
		if err != nil {
			t.Errorf("clusctl %v: %v\n%s\n%s", args, err, &stderr, input)
		}
		return string(out), err == nil
	}
	files, _ := filepath.Glob("internal/pacemaker/testdata/applied/*.xml")
	if len(files) == 0 {
		t.Fatal("there are no CIBs")
	}
	for _, file := range append(files, "internal/pacemaker/testdata/cib.xml") {
		if manifest, ok := clusctl("", "import", "--pacemaker", file); ok {
			clusctl(manifest, "apply", "-f", "-", "--dry-run")
		}
	}
	// A dry run cannot see everything, so the hardest manifest is also applied. It starts nothing.
	manifest, _ := clusctl("", "import", "--pacemaker", "internal/pacemaker/testdata/applied/awkward.xml")
	clusctl(manifest, "apply", "-f", "-", "--yes")
}
