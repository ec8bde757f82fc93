//go:build system || long

package compat

import (
	"bytes"
	"fmt"
	"testing"

	"clusd/conformance/nodes"
	"clusd/opnums/client"
)

// The data directory of each release opens with every key and value, and its groups return to their
// states. The cluster has one node, so no peer can supply what the directory lacks.
func TestDataDirectory(t *testing.T) {
	for _, r := range releases() {
		t.Run(string(r)+" clean stop", func(t *testing.T) { openData(t, r, (*nodes.Node).Stop) })
		t.Run(string(r)+" kill -9", func(t *testing.T) { openData(t, r, (*nodes.Node).KillAll) })
	}
}

// openData ends a node of a release, and starts this version on its data.
func openData(t *testing.T, r release, end func(*nodes.Node) error) {
	t.Helper()
	c := r.start(t, 1)
	n := c.Nodes[0]
	r.wantRunning(t, n, true)
	app := startApplication(t, c)
	populate(t, c)
	before := readRegistry(t, c, n, "")
	w := startWriter(t, c)
	w.progress(t)
	check(t, end(n))
	w.stop()

	check(t, n.Install(nodes.Clusd()))
	// The second start reads what the first one wrote on top of the old data.
	for start := range 2 {
		if start > 0 {
			check(t, end(n))
		}
		check(t, n.Restart())
		c.WaitActive(t)
		r.wantRunning(t, n, false)
		app.runsOn(t, n)
		c.WaitGroup(t, "Idle", "Offline")
		w.verify(t, c)
		after := awaitDisplayNames(t, c, before)
		if r == firstRelease { // nodes report the types that they can run
			delete(before, `ResourceTypes\Cloud Witness:PossibleNodes`)
		}
		for path, want := range before {
			if got := after[path]; got != want {
				t.Errorf("%s is %.200q, want %.200q", path, got, want)
			}
		}
		c.Group(t, fmt.Sprint("New", start))
	}
}

// awaitDisplayNames returns the registry when the node has corrected the display names of a release.
// It makes the same corrections in want.
func awaitDisplayNames(t *testing.T, c *nodes.Cluster, want map[string]string) (got map[string]string) {
	t.Helper()
	for kind, name := range map[string]string{"File Share Witness": "File Share Quorum Witness", "Microsoft iSNS": "iSNSClusRes"} {
		v, err := client.ValueOf("Name", "string", name)
		check(t, err)
		path := `ResourceTypes\` + kind + ":Name"
		want[path] = valueText(v.Type, v.Data)
		nodes.Wait(t, func() error {
			if got = readRegistry(t, c, c.Nodes[0], ""); got[path] != want[path] {
				return fmt.Errorf("%s is %q, want %q", path, got[path], want[path])
			}
			return nil
		})
	}
	return got
}

// populate stores an offline group, and registry values of every type and of several sizes.
func populate(t *testing.T, c *nodes.Cluster) {
	t.Helper()
	c.Group(t, "Idle",
		nodes.Resource{Name: "First", Type: "Generic Application", Properties: []string{"CommandLine=/bin/sleep 600", "RestartThreshold=7"}},
		nodes.Resource{Name: "Second", Type: "Generic Application", DependsOn: []string{"First"}})
	batch := []client.Command{{Type: client.BatchCreateKey, Name: `Data\Größe\Deep`}}
	for kind, text := range map[string]string{
		"string": "Grüße", "expand": "%HOME%", "list": "a,b", "dword": "7", "qword": "1099511627776", "binary": "00ff",
	} {
		v, err := client.ValueOf(kind, kind, text)
		check(t, err)
		batch = append(batch, client.Command{Type: client.BatchSetValue, Name: v.Name, Kind: v.Type, Data: v.Data})
	}
	for _, size := range []int{0, 1, 4 << 10, 200 << 10} {
		data := bytes.Repeat([]byte{0xa5}, size)
		batch = append(batch, client.Command{Type: client.BatchSetValue, Name: fmt.Sprint("size ", size), Kind: regBinary, Data: data})
	}
	c.Must(t, func(cl *client.Client) error { return cl.Batch(batch) })
}
