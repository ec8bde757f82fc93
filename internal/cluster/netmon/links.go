package netmon

import (
	"slices"

	"clusd/clusdb/schema"
	"clusd/failover/detect"
)

// adapter returns the adapter of an interface. The result is zero if the node has not reported it.
func (s *Snapshot) adapter(n schema.NetworkInterface) detect.Adapter {
	return adapterOf(s.Reports[n.Node].Adapters, n)
}

func adapterOf(adapters []detect.Adapter, n schema.NetworkInterface) detect.Adapter {
	if i := slices.IndexFunc(adapters, func(a detect.Adapter) bool { return a.Name == n.Adapter }); i >= 0 {
		return adapters[i]
	}
	return detect.Adapter{}
}

// Unplugged reports whether the adapter of an interface is known to be gone or without a carrier.
func (s *Snapshot) Unplugged(n schema.NetworkInterface) bool {
	_, reported := s.Reports[n.Node]
	return reported && !s.adapter(n).Up
}

// states returns the states of interfaces by their IDs, given the lost links.
func (s *Snapshot) states(list []schema.NetworkInterface, lost map[detect.Lost]bool) map[string]detect.InterfaceState {
	interfaces := make([]detect.Interface, len(list))
	for i, n := range list {
		_, reported := s.Reports[n.Node]
		broken := s.Unplugged(n) || reported && len(s.adapter(n).Prefixes) == 0
		interfaces[i] = detect.Interface{ID: n.ID, Network: n.Network, Node: n.Node, Active: s.Active[n.Node], Broken: broken}
	}
	return detect.States(interfaces, lost)
}

// ClientStates returns the states of interfaces as they matter to clients, by their IDs. A link
// that blocks only the heartbeats counts as working.
func (s *Snapshot) ClientStates(list []schema.NetworkInterface) map[string]detect.InterfaceState {
	lost := detect.AllLost(s.Reports)
	for _, r := range s.Reports {
		for _, l := range r.OnlyTCP {
			delete(lost, l)
			delete(lost, detect.Lost{Own: l.Peer, Peer: l.Own})
		}
	}
	return s.states(list, lost)
}
