package detect

import "slices"

// InterfaceState is the state of a network interface ([MS-CMRP] 3.1.4.2.94).
type InterfaceState uint8

// The states of an interface.
const (
	InterfaceFailed      InterfaceState = 0
	InterfaceUnreachable InterfaceState = 1
	InterfaceUnavailable InterfaceState = 2
	InterfaceUp          InterfaceState = 3
)

func (s InterfaceState) String() string {
	switch s {
	case InterfaceFailed:
		return "Failed"
	case InterfaceUnreachable:
		return "Unreachable"
	case InterfaceUnavailable:
		return "Unavailable"
	case InterfaceUp:
		return "Up"
	}
	return "Unknown"
}

// NetworkState is the state of a network ([MS-CMRP] 3.1.4.2.83).
type NetworkState uint8

// The states of a network.
const (
	NetworkUnavailable NetworkState = 0
	NetworkDown        NetworkState = 1
	NetworkPartitioned NetworkState = 2
	NetworkUp          NetworkState = 3
)

func (s NetworkState) String() string {
	switch s {
	case NetworkUnavailable:
		return "Unavailable"
	case NetworkDown:
		return "Down"
	case NetworkPartitioned:
		return "Partitioned"
	case NetworkUp:
		return "Up"
	}
	return "Unknown"
}

// Interface describes one network interface of the cluster.
type Interface struct {
	ID, Network string
	Node        uint32
	Active      bool // its node is Up or Paused
	Broken      bool // its adapter exists but has no carrier or no address
}

// States returns the state of each interface. lost holds the lost links from all nodes' reports.
// Two interfaces can communicate if neither side reports their link as lost. Unreported links count
// as working, so that a node that has just joined does not appear broken.
func States(interfaces []Interface, lost map[Lost]bool) map[string]InterfaceState {
	states := make(map[string]InterfaceState, len(interfaces))
	for _, n := range byNetwork(interfaces) {
		networkStates(n, lost, states)
	}
	return states
}

// byNetwork groups the interfaces by network.
func byNetwork(interfaces []Interface) [][]Interface {
	var groups [][]Interface
	at := make(map[string]int)
	for _, i := range interfaces {
		k, ok := at[i.Network]
		if !ok {
			k = len(groups)
			at[i.Network], groups = k, append(groups, nil)
		}
		groups[k] = append(groups[k], i)
	}
	return groups
}

func networkStates(network []Interface, lost map[Lost]bool, states map[string]InterfaceState) {
	var working []Interface
	for _, i := range network {
		switch {
		case !i.Active:
			states[i.ID] = InterfaceUnavailable
		case i.Broken:
			states[i.ID] = InterfaceFailed
		default:
			working = append(working, i)
		}
	}
	talks := func(a, b Interface) bool { return !lost[Lost{a.ID, b.ID}] && !lost[Lost{b.ID, a.ID}] }
	// An interface that reaches no other has failed, unless it is the only working one.
	alive := slices.DeleteFunc(slices.Clone(working), func(a Interface) bool {
		return len(working) > 1 && !slices.ContainsFunc(working, func(b Interface) bool { return b.ID != a.ID && talks(a, b) })
	})
	for _, i := range working {
		states[i.ID] = InterfaceFailed
	}
	for _, a := range alive {
		states[a.ID] = InterfaceUp
		if slices.ContainsFunc(alive, func(b Interface) bool { return b.ID != a.ID && !talks(a, b) }) {
			states[a.ID] = InterfaceUnreachable
		}
	}
}

// StateOfNetwork derives a network's state from the states of its interfaces. The specification
// does not cover mixed states, so these rules apply: Unavailable interfaces are ignored unless all
// are Unavailable; Failed interfaces do not prevent Up; and an Unreachable interface together with
// an Up one means Partitioned.
func StateOfNetwork(interfaces []InterfaceState) NetworkState {
	var n [InterfaceUp + 1]int
	for _, s := range interfaces {
		n[s]++
	}
	switch {
	case n[InterfaceUnavailable] == len(interfaces):
		return NetworkUnavailable
	case n[InterfaceUp] == 0:
		return NetworkDown
	case n[InterfaceUnreachable] > 0:
		return NetworkPartitioned
	}
	return NetworkUp
}
