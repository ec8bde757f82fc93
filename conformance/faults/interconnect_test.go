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

// States of interfaces and networks, as clusapi.h has them.
const (
	interfaceIsAway, interfaceIsFailed, interfaceIsUp = 0, 1, 3
	networkIsUp                                       = 3
)

// expectInterfaces waits until a node says of all interfaces what is expected: want by "NODE1 - eth0", and Up of those that it
// leaves out; meanwhile holds of every look.
func (c *cluster) expectInterfaces(t *testing.T, ask *nodes.Node, want map[string]uint32, meanwhile func(s *rawrpc.Session) error) {
	t.Helper()
	ask.Must(t, func(s *rawrpc.Session) error {
		if meanwhile != nil {
			if err := meanwhile(s); err != nil {
				t.Fatal(err)
			}
		}
		var wrong []string
		for _, n := range c.Nodes {
			for k := range interconnects {
				name := fmt.Sprintf("%s - eth%d", n.Name, k)
				w, ok := want[name]
				if !ok {
					w = interfaceIsUp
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

// TestInterconnects: two networks. The loss of one changes the states of interfaces and nothing else; the loss of both takes the
// node Down; then all comes back.
func TestInterconnects(t *testing.T) {
	c := start(t, nodes.FaultOptions{Disks: true})
	c.setLease(t, 24, "6s") // no node may be Down because the disk stands still for 3 s
	witness, lonely := c.Nodes[0], c.Nodes[clusterSize-1]
	c.expectInterfaces(t, witness, nil, nil)
	witness.Must(t, func(s *rawrpc.Session) error { _, err := s.CreateKey("Interconnects"); return err })

	for k := range interconnects {
		if err := c.Network.PartitionOn(lonely.Host, k); err != nil {
			t.Fatal(err)
		}
		c.expectInterfaces(t, witness, map[string]uint32{fmt.Sprintf("%s - eth%d", lonely.Name, k): interfaceIsFailed}, c.goesOn)
		if err := c.Network.Heal(); err != nil {
			t.Fatal(err)
		}
		c.expectInterfaces(t, witness, nil, c.goesOn)
	}

	c.setLease(t, 12, "3s") // from here on one is to be
	for k := range interconnects {
		if err := c.Network.PartitionOn(lonely.Host, k); err != nil {
			t.Fatal(err)
		}
	}
	witness.WaitNodeState(t, lonely, rawrpc.NodeDown)
	c.expectInterfaces(t, witness, map[string]uint32{lonely.Name + " - eth0": interfaceIsAway, lonely.Name + " - eth1": interfaceIsAway}, nil)
	if err := c.Network.Heal(); err != nil {
		t.Fatal(err)
	}
	witness.WaitNodeState(t, lonely, rawrpc.NodeUp)
	c.expectInterfaces(t, witness, nil, nil)
	witness.Must(t, func(s *rawrpc.Session) error {
		for _, name := range []string{"Cluster Network 1", "Cluster Network 2"} {
			if got, err := s.NetworkState(name); err != nil || got != networkIsUp {
				return fmt.Errorf("%s: state %d: %w", name, got, err)
			}
		}
		return nil
	})
}

// TestAddressesAreFollowed: a node gets another address while it runs, and the link of an adapter goes away and comes back.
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
	c.expectInterfaces(t, ask, nil, nil) // its heartbeats come from there

	cable := func(in bool) {
		t.Helper()
		if err := moving.Host.Cable(1, in); err != nil {
			t.Fatal(err)
		}
	}
	cable(false)
	c.expectInterfaces(t, ask, map[string]uint32{moving.Name + " - eth1": interfaceIsFailed}, nil)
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

// setLease has the lease last for so many heartbeats, of 250 ms each.
func (c *cluster) setLease(tb testing.TB, heartbeats uint32, length string) {
	tb.Helper()
	c.Nodes[0].Must(tb, func(s *rawrpc.Session) error { return s.SetNumber(s.Root, "SameSubnetThreshold", heartbeats) })
	if err := c.Nodes[0].AwaitStatus(tb.Context(), "lease "+length); err != nil {
		tb.Fatal(err)
	}
}

// goesOn says whether calls are answered, changes too, and all nodes are Up.
func (c *cluster) goesOn(s *rawrpc.Session) error {
	for _, n := range c.Nodes {
		if got, err := s.NodeState(n.Name); err != nil || got != rawrpc.NodeUp {
			return fmt.Errorf("state %d of %s: %w", got, n.Name, err)
		}
	}
	return s.SetValue("Interconnects", "Beat", []byte{1})
}
