//go:build system || long

package faults

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"clusd/conformance/internal/rawrpc"
	"clusd/conformance/nodes"
	"clusd/conformance/soak"
)

func TestMinorityDies(t *testing.T) { minorityDies(t, 5) }

// minorityDies kills the largest possible minority of a cluster at once, including the leader. The
// others must keep serving, and nothing may be lost when all are back.
func minorityDies(t *testing.T, size int) {
	t.Helper()
	seed := newSeed(t)
	c := start(t, nodes.FaultOptions{Nodes: size, Loopback: true})
	for round := range soak.Rounds(t, 1, 20) {
		c.loseMinority(t, seed+uint64(round), fmt.Sprint("minority", round))
		if t.Failed() {
			return
		}
	}
	c.expectSameAfterRestart(t)
}

func (c *cluster) loseMinority(t *testing.T, seed uint64, name string) {
	t.Helper()
	ctx := t.Context()
	l := startLoad(t, c, name, seed)
	if err := l.more(ctx, 50); err != nil {
		t.Fatal(err)
	}
	leader := c.WaitLeader(t)
	dead, rest := []*nodes.Node{leader}, []*nodes.Node{}
	for _, i := range rand.New(rand.NewPCG(seed, 3)).Perm(len(c.Nodes)) {
		switch n := c.Nodes[i]; {
		case n == leader:
		case len(dead) < (len(c.Nodes)-1)/2:
			dead = append(dead, n)
		default:
			rest = append(rest, n)
		}
	}
	c.WaitVoters(t, leader) // check late: under load a node may lose its lease
	if err := nodes.Each(dead, (*nodes.Node).Kill); err != nil {
		t.Fatal(err)
	}
	err := errors.Join(nodes.Each(rest, func(n *nodes.Node) error { return n.Ready(ctx) }), l.more(ctx, 50))
	for _, n := range rest {
		for _, o := range c.Nodes {
			want := uint32(rawrpc.NodeUp)
			if slices.Contains(dead, o) {
				want = rawrpc.NodeDown
			}
			n.WaitNodeState(t, o, want)
		}
	}
	if err = errors.Join(err, nodes.Each(dead, (*nodes.Node).Start), c.Ready(ctx), l.more(ctx, 50)); err != nil {
		t.Fatal(err)
	}
	t.Logf("%d of %d killed: %s", len(dead), len(c.Nodes), summary(l.check(t)))
}
