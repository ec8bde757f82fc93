package rig

import (
	"slices"

	"clusd/internal/testkit/sequence"
)

// lossPercent is the share of packets that sequence.LosePackets drops.
const lossPercent = 20

// links holds the faults of the network. Hosts are indexes from 0, and the witness and the spare
// host follow the nodes. No fault affects the clients.
type links struct {
	cut       [sequence.MaxNodes + 2][sequence.MaxNodes + 2]bool // by sender and receiver
	noWitness [sequence.MaxNodes + 2]bool
	lossy     bool
}

// changeNetwork carries out a fault of the network or its repair, on all interconnects.
func (c *Rig) changeNetwork(a sequence.Action) error {
	l, witness := &c.links, c.Nodes
	named := func(host int) bool { return slices.Contains(a.Nodes, host+1) }
	cut := func(selected func(from, to int) bool) {
		for from := range l.cut {
			for to := range l.cut {
				l.cut[from][to] = l.cut[from][to] || selected(from, to)
			}
		}
	}
	switch a.Verb { //nolint:exhaustive // Do passes only these
	case sequence.Cut:
		cut(func(from, to int) bool { return named(from) != named(to) })
	case sequence.Split:
		cut(func(from, to int) bool { return named(from) != named(to) && from != witness && to != witness })
	case sequence.CutLink:
		cut(func(from, to int) bool { return named(from) && named(to) })
	case sequence.Mute:
		cut(func(from, _ int) bool { return named(from) })
	case sequence.Deafen:
		cut(func(_, to int) bool { return named(to) })
	case sequence.LosePackets:
		l.lossy = true
	case sequence.Heal:
		*l = links{noWitness: l.noWitness}
	case sequence.CutWitness, sequence.HealWitness:
		for _, n := range a.Nodes {
			l.noWitness[n-1] = a.Verb == sequence.CutWitness
		}
	}
	return c.Cluster.Network.SetLoss(func(from, to int) int {
		switch {
		case l.cut[from][to], from == witness && l.noWitness[to], to == witness && l.noWitness[from]:
			return 100
		case l.lossy:
			return lossPercent
		}
		return 0
	})
}
