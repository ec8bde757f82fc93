package faults

import (
	"errors"
	"regexp"
	"testing"

	"clusd/conformance/internal/rawrpc"
	"clusd/conformance/nodes"
)

// TestIsolated: a node whose database is cut off from the others, but which they hear, is Down and called isolated, until it is back. Then it is in
// quarantine, as it was lost QuarantineThreshold times.
func TestIsolated(t *testing.T) {
	c := start(t, nodes.FaultOptions{Disks: true})
	ask, lonely := c.Nodes[0], c.Nodes[clusterSize-1]
	c.WaitVoters(t, ask)
	ask.Must(t, func(s *rawrpc.Session) error {
		root, err := s.Key("")
		if err == nil {
			err = s.SetNumber(root, "QuarantineThreshold", 1)
		}
		return err
	})
	if err := errors.Join(lonely.Host.Drop("tcp dport 3344"), lonely.Host.Drop("tcp sport 3344")); err != nil {
		t.Fatal(err)
	}
	state := regexp.MustCompile(`(?m)^\d+ +` + lonely.Name + ` +\d+ +isolated `)
	note := func(word string, there bool) {
		t.Helper()
		list := regexp.MustCompile(`(?m)^` + word + `: (NODE\d )*` + lonely.Name + ` (NODE\d )*\(`) // a machine that stalls loses others, too
		err := nodes.Poll(t.Context(), nodes.Patience, func() error {
			out, err := ask.Clusd("", "status")
			if err == nil && (list.MatchString(out) != there || state.MatchString(out) != (there && word == "isolated")) {
				err = errors.New(out)
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	ask.WaitNodeState(t, lonely, rawrpc.NodeDown)
	note("isolated", true)
	if err := c.Network.Heal(); err != nil {
		t.Fatal(err)
	}
	ask.WaitNodeState(t, lonely, rawrpc.NodeUp)
	note("isolated", false)
	note("quarantined", true)
}
