package compat

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"clusd/conformance/nodes"
)

// release is the commit of the previous release. RELEASE in the Makefile names the same commit.
const release = "fc78f50"

// repository is the root of the source tree, relative to this package.
const repository = "../.."

func TestMain(m *testing.M) { os.Exit(nodes.Main(m)) }

// releasedBinary returns the path of the previous release's clusd, and builds it on first use.
func releasedBinary(t *testing.T) string {
	t.Helper()
	path, err := filepath.Abs(filepath.Join(repository, ".cache", "bin", "clusd-"+release))
	check(t, err)
	if _, err = os.Stat(path); err == nil {
		return path
	}
	if err = nodes.Command("", "git", "-C", repository, "cat-file", "-e", release+"^{commit}"); err != nil {
		t.Skipf("needs commit %s, the previous release, in the git history: %v", release, err)
	}
	source, partial := t.TempDir(), fmt.Sprint(path, ".", os.Getpid())
	archive := filepath.Join(source, "source.tar")
	check(t, nodes.Command("", "git", "-C", repository, "archive", "-o", archive, release))
	check(t, nodes.Command("", "tar", "-xf", archive, "-C", source))
	check(t, nodes.Command("", "env", "CGO_ENABLED=0", "go", "build", "-C", source, "-trimpath",
		"-ldflags", "-X main.version="+release, "-o", partial, "./cmd/clusd"))
	check(t, os.Rename(partial, path))
	return path
}

// startReleased starts a cluster whose nodes all run the previous release.
func startReleased(t *testing.T, size int) *nodes.Cluster {
	t.Helper()
	binary := releasedBinary(t)
	return nodes.Start(t, nodes.Options{
		Nodes:     size,
		Threshold: 120, // a lease of 30 s, which a reload on a busy machine does not outlast
		Timing:    nodes.NoTiming,
		Before:    func(n *nodes.Node) error { return install(n, binary) },
	})
}

// install replaces the node's binary as a package manager does, without touching its processes.
func install(n *nodes.Node, binary string) error {
	n.Program = filepath.Join(n.Dir, "clusd.bin")
	partial := n.Program + ".new"
	return errors.Join(nodes.Command("", "cp", binary, partial), os.Rename(partial, n.Program))
}

// status is the part of `clusd status --output json` that the tests use.
type status struct {
	Program string
	Copies  []struct{ Name, Role string }
}

func statusOf(t *testing.T, n *nodes.Node) (s status) {
	t.Helper()
	nodes.Wait(t, func() error {
		out, err := n.Clusd("", "status", "--output", "json")
		if err != nil {
			return err
		}
		return json.Unmarshal([]byte(out), &s)
	})
	return s
}

// wantReleased fails the test unless the node's process is of the expected version.
func wantReleased(t *testing.T, n *nodes.Node, want bool) {
	t.Helper()
	if got := statusOf(t, n).Program; (got == release) != want {
		t.Fatalf("%s runs clusd %s; expected the previous release: %t", n, got, want)
	}
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
