//go:build system || long

package faults

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"clusd/conformance/internal/rawrpc"
	"clusd/conformance/nodes"
	"clusd/opnums/win32"
)

// States of interfaces and networks, as in clusapi.h.
const (
	interfaceUnavailable, interfaceFailed, interfaceUp = 0, 1, 3
	networkUp                                          = 3
)

// expectInterfaces waits until a node reports the wanted state for every interface. The keys of
// want are names such as "NODE1 - eth0"; all other interfaces must be Up. If invariant is not nil,
// it must succeed at every poll.
func (c *cluster) expectInterfaces(t *testing.T, ask *nodes.Node, want map[string]uint32, invariant func(s *rawrpc.Session) error) {
	t.Helper()
	ask.Must(t, func(s *rawrpc.Session) error {
		if invariant != nil {
			if err := invariant(s); err != nil {
				t.Fatal(err)
			}
		}
		var wrong []string
		for _, n := range c.Nodes {
			for k := range interconnects {
				name := fmt.Sprintf("%s - eth%d", n.Name, k)
				w, ok := want[name]
				if !ok {
					w = interfaceUp
				}
				got, err := s.InterfaceState(name)
				if err != nil {
					return fmt.Errorf("%s: %w", name, err)
				}
				if got != w {
					wrong = append(wrong, fmt.Sprintf("%s is %d, want %d", name, got, w))
				}
			}
		}
		if wrong != nil {
			return errors.New(strings.Join(wrong, "; "))
		}
		return nil
	})
}

// The loss of one of two networks changes only the states of interfaces. The loss of both takes the
// node Down. Everything recovers afterwards.
func TestInterconnects(t *testing.T) {
	c := start(t, nodes.FaultOptions{Disks: true})
	c.setLease(t, 24, "6s") // a disk stall of 3 s must not take a node Down
	observer, victim := c.Nodes[0], c.Nodes[clusterSize-1]
	c.expectInterfaces(t, observer, nil, nil)
	observer.Must(t, func(s *rawrpc.Session) error { _, err := s.CreateKey("Interconnects"); return err })

	for k := range interconnects {
		if err := c.Network.PartitionOn(victim.Host, k); err != nil {
			t.Fatal(err)
		}
		c.expectInterfaces(t, observer, map[string]uint32{fmt.Sprintf("%s - eth%d", victim.Name, k): interfaceFailed}, c.unaffected)
		if err := c.Network.Heal(); err != nil {
			t.Fatal(err)
		}
		c.expectInterfaces(t, observer, nil, c.unaffected)
	}

	c.setLease(t, 12, "3s") // the next step waits for a lease to expire
	for k := range interconnects {
		if err := c.Network.PartitionOn(victim.Host, k); err != nil {
			t.Fatal(err)
		}
	}
	observer.WaitNodeState(t, victim, rawrpc.NodeDown)
	c.expectInterfaces(t, observer, map[string]uint32{victim.Name + " - eth0": interfaceUnavailable, victim.Name + " - eth1": interfaceUnavailable}, nil)
	if err := c.Network.Heal(); err != nil {
		t.Fatal(err)
	}
	observer.WaitNodeState(t, victim, rawrpc.NodeUp)
	c.expectInterfaces(t, observer, nil, nil)
	observer.Must(t, func(s *rawrpc.Session) error {
		for _, name := range []string{"Cluster Network 1", "Cluster Network 2"} {
			if got, err := s.NetworkState(name); err != nil || got != networkUp {
				return fmt.Errorf("%s: state %d: %w", name, got, err)
			}
		}
		return nil
	})
}

// The cluster notices when a running node changes an address, and when an adapter loses and regains
// its link.
func TestAddressesAreFollowed(t *testing.T) {
	c := start(t, nodes.FaultOptions{Disks: true})
	ask, moving := c.Nodes[0], c.Nodes[clusterSize-1]
	c.expectInterfaces(t, ask, nil, nil)
	const address = "10.79.1.99"
	script := fmt.Sprintf("addr del %s dev eth1\naddr add %s/24 dev eth1\n", moving.Host.Address(1), address)
	if err := nodes.Command(script, "ip", "-n", moving.Host.Namespace, "-batch", "-"); err != nil {
		t.Fatal(err)
	}
	ask.Must(t, func(s *rawrpc.Session) error {
		list, err := interfaceAddresses(s)
		if err == nil && !slices.Contains(list, address) {
			err = fmt.Errorf("interfaces have the addresses %v, none has %s", list, address)
		}
		return err
	})
	c.expectInterfaces(t, ask, nil, nil) // heartbeats use the new address

	cable := func(in bool) {
		t.Helper()
		if err := moving.Host.Cable(1, in); err != nil {
			t.Fatal(err)
		}
	}
	cable(false)
	c.expectInterfaces(t, ask, map[string]uint32{moving.Name + " - eth1": interfaceFailed}, nil)
	cable(true)
	c.expectInterfaces(t, ask, nil, nil)
}

// interfaceAddresses lists the addresses of all interfaces.
func interfaceAddresses(s *rawrpc.Session) ([]string, error) {
	h, err := s.OpenKey("NetworkInterfaces")
	if err != nil {
		return nil, err
	}
	var list []string
	for i := uint32(0); ; i++ {
		id, _, err := s.EnumKey(h, i)
		if errors.Is(err, win32.ErrNoMoreItems) {
			return list, s.CloseKey(h)
		}
		var data []byte
		if err == nil {
			data, err = s.QueryValue(`NetworkInterfaces\`+id, "Address")
		}
		if err != nil {
			return nil, err
		}
		list = append(list, strings.ReplaceAll(string(data), "\x00", "")) // digits and dots in UTF-16
	}
}

// setLease sets the lease to a number of heartbeats of 250 ms, and waits until the status shows its
// length.
func (c *cluster) setLease(tb testing.TB, heartbeats uint32, length string) {
	tb.Helper()
	c.Nodes[0].Must(tb, func(s *rawrpc.Session) error { return s.SetNumber(s.Root, "SameSubnetThreshold", heartbeats) })
	if err := c.Nodes[0].AwaitStatus(tb.Context(), "lease "+length); err != nil {
		tb.Fatal(err)
	}
}

// unaffected returns an error unless all nodes are Up and a write succeeds.
func (c *cluster) unaffected(s *rawrpc.Session) error {
	for _, n := range c.Nodes {
		if got, err := s.NodeState(n.Name); err != nil || got != rawrpc.NodeUp {
			return fmt.Errorf("state %d of %s: %w", got, n.Name, err)
		}
	}
	return s.SetValue("Interconnects", "Beat", []byte{1})
}
