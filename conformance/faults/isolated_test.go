//go:build system || long

package faults

import (
	"errors"
	"regexp"
	"testing"

	"clusd/conformance/internal/rawrpc"
	"clusd/conformance/nodes"
)

// A node whose raft traffic is blocked while its heartbeats still arrive is Down and shown as
// isolated. When it returns it is quarantined, because it has failed QuarantineThreshold times.
func TestIsolated(t *testing.T) {
	c := start(t, nodes.FaultOptions{Disks: true})
	ask, victim := c.Nodes[0], c.Nodes[clusterSize-1]
	c.WaitVoters(t, ask)
	ask.Must(t, func(s *rawrpc.Session) error {
		root, err := s.Key("")
		if err == nil {
			err = s.SetNumber(root, "QuarantineThreshold", 1)
		}
		return err
	})
	if err := errors.Join(victim.Host.Drop("tcp dport 3344"), victim.Host.Drop("tcp sport 3344")); err != nil {
		t.Fatal(err)
	}
	state := regexp.MustCompile(`(?m)^\d+ +` + victim.Name + ` +\d+ +isolated `)
	expectNote := func(word string, want bool) {
		t.Helper()
		list := regexp.MustCompile(map[string]string{
			"isolated": `(?m)^node "` + victim.Name + `" is Down: .* port 3344`, "quarantined": `(?m)^quarantined: ` + victim.Name + ` \(`,
		}[word])
		err := nodes.Poll(t.Context(), nodes.Patience, func() error {
			out, err := ask.Clusd("", "status")
			if err == nil && (list.MatchString(out) != want || state.MatchString(out) != (want && word == "isolated")) {
				err = errors.New(out)
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	ask.WaitNodeState(t, victim, rawrpc.NodeDown)
	expectNote("isolated", true)
	if err := c.Network.Heal(); err != nil {
		t.Fatal(err)
	}
	ask.WaitNodeState(t, victim, rawrpc.NodeUp)
	expectNote("isolated", false)
	expectNote("quarantined", true)
}
