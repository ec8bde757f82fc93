//go:build long

package backup

import (
	"errors"
	"strings"
	"testing"

	"clusd/conformance/nodes"
)

// A rotation names the node that it waits for, and finishes by itself after all nodes have crashed.
func TestRotationOutlastsCrash(t *testing.T) {
	c := nodes.Start(t, nodes.Options{Interconnects: 1, Timing: "standard", Config: nodes.HTTPConfig})
	first := c.Nodes[0]
	old := httpsKey(t, first)
	c.WaitVoters(t, first)
	if err := errors.Join(c.Nodes[2].Stop(), first.CallHTTP("POST /keys/rotate", "", "")); err != nil {
		t.Fatal(err)
	}
	nodes.Wait(t, func() error {
		if out, err := tryClusctl(first, "", "status"); err == nil || !strings.Contains(out, "NODE3 does not answer: start it, or evict it") {
			return errors.New(out)
		}
		return nil
	})
	if err := errors.Join(nodes.Each(c.Nodes[:2], (*nodes.Node).Crash), nodes.Each(c.Nodes, (*nodes.Node).Restart)); err != nil {
		t.Fatal(err)
	}
	nodes.Wait(t, func() error { return first.CallHTTP("GET /keys", "", `"rotations":1`) })
	awaitOtherHTTPSKey(t, first, old)
}
