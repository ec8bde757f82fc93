//go:build system || long

package faults

import (
	"errors"
	"fmt"
	"testing"

	"clusd/conformance/internal/rawrpc"
	"clusd/conformance/nodes"
	"clusd/conformance/soak"
)

// orders lists the permutations of 0 to n-1.
func orders(n int) [][]int {
	if n == 0 {
		return [][]int{nil}
	}
	var all [][]int
	for _, p := range orders(n - 1) {
		for at := range n {
			o := append([]int{}, p[:at]...)
			all = append(all, append(append(o, n-1), p[at:]...))
		}
	}
	return all
}

// All nodes are killed at once, and then started one by one in every order. Two of them must serve
// before the third starts. After a clean stop of all nodes, the cluster has to serve only when all
// three run.
func TestColdStart(t *testing.T) {
	c := start(t, nodes.FaultOptions{Loopback: true})
	ctx := t.Context()
	c.Nodes[0].Must(t, func(s *rawrpc.Session) error { _, err := s.CreateKey("Cold"); return err })
	for round := range soak.Rounds(t, 1, 10) {
		for i, order := range orders(clusterSize) {
			value := fmt.Sprintf("%d.%d", round, i)
			c.WaitVoters(t, c.Nodes[0])
			c.Nodes[order[0]].Must(t, func(s *rawrpc.Session) error { return s.SetValue("Cold", "v", encode(value)) })
			end, power := (*nodes.Node).Kill, true
			if (round+i)%3 == 2 {
				end, power = (*nodes.Node).Stop, false
			}
			if err := c.each(end); err != nil {
				t.Fatal(err)
			}
			for at, k := range order {
				n := c.Nodes[k]
				err := n.Start()
				if err == nil {
					err = n.AwaitStatus(ctx)
				}
				if err == nil && power && at == 1 {
					err = errors.Join(c.Nodes[order[0]].Ready(ctx), n.Ready(ctx))
				}
				if err != nil {
					t.Fatalf("order %v, power cut %t, node %d: %v", order, power, k+1, err)
				}
			}
			if err := c.Ready(ctx); err != nil {
				t.Fatalf("order %v, power cut %t: %v", order, power, err)
			}
			for _, n := range c.Nodes {
				n.Must(t, func(s *rawrpc.Session) error {
					data, err := s.QueryValue("Cold", "v")
					if err == nil && decode(data) != value {
						t.Errorf("order %v: %s has %q, want %q", order, n.Name, decode(data), value)
					}
					return err
				})
			}
			if t.Failed() {
				return
			}
		}
	}
}
