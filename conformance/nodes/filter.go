package nodes

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
)

// This file injects network faults with nftables. The rules drop IPv4 packets between hosts, and
// leave the traffic of clients alone.

// filterChain creates the chain that holds the rules, unless it exists.
const filterChain = `add table inet faults
add chain inet faults in { type filter hook input priority 0; }
`

func (h *Host) nft(command string) error {
	return h.Command(filterChain+command+"\n", "nft", "-f", "-")
}

// Drop makes the host drop the incoming packets that match an nftables expression, until Heal.
func (h *Host) Drop(match string) error {
	return h.nft("add rule inet faults in " + match + " drop")
}

// Heal removes the rules that drop packets from all hosts.
func (n *Network) Heal() error {
	var err error
	for _, h := range n.Hosts {
		err = errors.Join(err, h.nft("flush chain inet faults in"))
	}
	return err
}

// DropAtRandom drops a percentage of the packets between all hosts.
func (n *Network) DropAtRandom(percent int) error {
	return n.dropBetween(percent, func(_, _ *Host) bool { return true })
}

// DropTo drops the packets that the other hosts send to h.
func (n *Network) DropTo(h *Host) error {
	return n.dropBetween(100, func(_, to *Host) bool { return to == h })
}

// DropFrom drops the packets that h sends to the other hosts.
func (n *Network) DropFrom(h *Host) error {
	return n.dropBetween(100, func(from, _ *Host) bool { return from == h })
}

// Partition drops the packets between the given hosts and the others, in both directions.
func (n *Network) Partition(side ...*Host) error {
	return n.dropBetween(100, func(from, to *Host) bool {
		return slices.Contains(side, from) != slices.Contains(side, to)
	})
}

// PartitionOn drops the packets between h and the other hosts on one interconnect.
func (n *Network) PartitionOn(h *Host, interconnect int) error {
	drop := func(from, to *Host) error {
		return to.Drop(fmt.Sprint("ip saddr ", from.Address(interconnect).Addr()))
	}
	var err error
	for _, other := range n.Hosts {
		if other != h {
			err = errors.Join(err, drop(other, h), drop(h, other))
		}
	}
	return err
}

// dropBetween drops a percentage of the packets for each selected pair of hosts, on all
// interconnects.
func (n *Network) dropBetween(percent int, selected func(from, to *Host) bool) error {
	var err error
	for _, to := range n.Hosts {
		for _, from := range n.Hosts {
			if from == to || percent == 0 || !selected(from, to) {
				continue
			}
			err = errors.Join(err, to.Drop(from.packets(percent)))
		}
	}
	return err
}

// packets returns an nftables expression that matches a percentage of the packets from the host.
func (h *Host) packets(percent int) string {
	var sources []string
	for k := range h.links {
		sources = append(sources, h.Address(k).Addr().String())
	}
	return fmt.Sprintf("ip saddr { %s } numgen random mod 100 <= %d", strings.Join(sources, ", "), percent-1)
}

// SetLoss replaces the rules of all hosts. The function returns the percentage of the packets to
// drop between two hosts, given as indexes of Hosts. The rules of each host change atomically.
func (n *Network) SetLoss(percent func(from, to int) int) error {
	errs := make([]error, len(n.Hosts))
	var wg sync.WaitGroup
	for _, to := range n.Hosts {
		rules := "flush chain inet faults in"
		for _, from := range n.Hosts {
			if p := percent(from.index, to.index); p > 0 && from != to {
				rules += "\nadd rule inet faults in " + from.packets(p) + " drop"
			}
		}
		wg.Go(func() { errs[to.index] = to.nft(rules) })
	}
	wg.Wait()
	return errors.Join(errs...)
}
