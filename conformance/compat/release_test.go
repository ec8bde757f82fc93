//go:build system || long

package compat

import (
	_ "embed"
	"encoding/json"
	"os"
	"strings"
	"testing"

	"clusd/conformance/nodes"
)

// release is the commit of an earlier release.
type release string

// firstRelease has no timing profiles, clones, affinity rules or cloud witnesses.
const firstRelease release = "fc78f50"

// thirdRelease does not rotate keys, watch carriers, or notice by itself that it is too old.
const thirdRelease release = "6f424a00"

//go:embed releases.txt
var releasesFile string

// releases returns all earlier releases, the oldest first.
func releases() (list []release) {
	for commit := range strings.FieldsSeq(releasesFile) {
		list = append(list, release(commit))
	}
	return list
}

func latestRelease() release { return releases()[len(releases())-1] }

// program returns the path of the release's clusd, which build-releases makes.
func (r release) program() string { return "../../.cache/bin/clusd-" + string(r) }

func TestMain(m *testing.M) { os.Exit(nodes.Main(m)) }

// start starts a cluster whose nodes all run the release. It builds the release on first use.
func (r release) start(t *testing.T, size int) *nodes.Cluster {
	t.Helper()
	check(t, nodes.Command("", "./build-releases"))
	o := nodes.Options{
		Nodes:     size,
		Threshold: 120, // a lease of 30 s, which a reload on a busy machine does not outlast
		Before:    func(n *nodes.Node) error { return n.Install(r.program()) },
	}
	if r == firstRelease {
		o.Timing = nodes.NoTiming
	}
	return nodes.Start(t, o)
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

// wantRunning fails the test unless want says whether the node's process is of the release.
func (r release) wantRunning(t *testing.T, n *nodes.Node, want bool) {
	t.Helper()
	if got := statusOf(t, n).Program; (got == string(r)) != want {
		t.Fatalf("%s runs clusd %s; expected the release %s: %t", n, got, r, want)
	}
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
