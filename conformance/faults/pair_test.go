//go:build system || long

package faults

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"clusd/conformance/internal/rawrpc"
	"clusd/conformance/nodes"
	"clusd/conformance/soak"
	"clusd/opnums/win32"
)

// redundant waits until both nodes serve, and the cluster would survive the loss of any voter.
func (c *cluster) redundant(ctx context.Context) error {
	return nodes.Poll(ctx, nodes.Patience, func() error {
		for _, n := range c.Nodes {
			if err := n.CheckStatus(": active, term", "2 of 3 votes needed; survives the loss of any one voter"); err != nil {
				return err
			}
		}
		return nil
	})
}

// singleFailure is a failure that two nodes with a witness survive, whichever of them it hits.
type singleFailure struct {
	name       string
	begin, end func(c *cluster, n *nodes.Node) error
}

func singleFailures() []singleFailure {
	restart := func(_ *cluster, n *nodes.Node) error { return n.Start() }
	heal := func(c *cluster, _ *nodes.Node) error { return c.Network.Heal() }
	return []singleFailure{
		{"kill -9", func(_ *cluster, n *nodes.Node) error { return n.Kill() }, restart},
		{"stop", func(_ *cluster, n *nodes.Node) error { return n.Stop() }, restart},
		{"SIGSTOP", func(_ *cluster, n *nodes.Node) error { return n.Pause() }, func(_ *cluster, n *nodes.Node) error { return n.Resume() }},
		{"both cables cut", func(c *cluster, n *nodes.Node) error {
			return errors.Join(c.Network.PartitionOn(n.Host, 0), c.Network.PartitionOn(n.Host, 1))
		}, heal},
		{"one cable cut", func(c *cluster, n *nodes.Node) error { return c.Network.PartitionOn(n.Host, 0) }, heal},
	}
}

// Each of two nodes and their witness fails in each way, one at a time. The others keep serving,
// the history is linearizable, and both nodes end up with every acknowledged write. Without SOAK,
// each failure hits only one of the three.
func TestPairSurvives(t *testing.T) {
	seed := newSeed(t)
	c := start(t, nodes.FaultOptions{Nodes: 2, Witness: true, Disks: true})
	if err := c.redundant(t.Context()); err != nil {
		t.Fatal(err)
	}
	all := []*nodes.Node{c.Nodes[0], c.Nodes[1], c.Witness}
	for round := range soak.Rounds(t, 1, 10) {
		for i, f := range singleFailures() {
			for k, victim := range all {
				if !soak.Wanted() && k != int((seed+uint64(i))%3) {
					continue
				}
				c.survive(t, fmt.Sprintf("pair %d %d %d", round, i, k), seed+uint64(100*round+10*i+k), f, victim)
				if t.Failed() {
					return
				}
			}
		}
	}
}

func (c *cluster) survive(t *testing.T, name string, seed uint64, f singleFailure, victim *nodes.Node) {
	t.Helper()
	ctx := t.Context()
	l := startLoad(t, c, name, seed)
	if err := l.more(ctx, 50); err != nil {
		t.Fatal(err)
	}
	if err := f.begin(c, victim); err != nil {
		t.Fatalf("%s of %s: %v", f.name, victim.Name, err)
	}
	for _, n := range c.Nodes {
		if n != victim {
			n.Must(t, func(s *rawrpc.Session) error { return s.SetValue(l.log.key, "beside "+f.name, encode("x")) })
		}
	}
	err := l.more(ctx, 50)
	if err = errors.Join(err, f.end(c, victim), c.redundant(ctx)); err != nil {
		t.Fatalf("%s of %s: %v", f.name, victim.Name, err)
	}
	c.Nodes[0].Must(t, func(s *rawrpc.Session) error {
		err := s.DeleteValue(l.log.key, "beside "+f.name)
		if errors.Is(err, win32.ErrFileNotFound) { // an earlier attempt succeeded without an answer
			return nil
		}
		return err
	})
	t.Logf("%s of %s: %s", f.name, victim.Name, summary(l.check(t)))
}
