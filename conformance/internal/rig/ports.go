package rig

import (
	"errors"

	"clusd/conformance/nodes"
	"clusd/internal/testkit/sequence"
)

// changePorts carries out a fault of switch ports, or its repair.
func (c *Rig) changePorts(a sequence.Action) (err error) {
	network := c.Cluster.Network
	for k := range network.Interconnects() {
		if a.Network != 0 && a.Network != k+1 {
			continue
		}
		var hosts []*nodes.Host
		changed := map[nodes.PortFault][]*nodes.Host{} // ports with equal faults change at the same instant
		for _, n := range a.Nodes {
			m := c.Members[n-1]
			hosts = append(hosts, m.Host)
			if f := withFault(m.ports[k], a.Verb); f != m.ports[k] {
				m.ports[k], changed[f] = f, append(changed[f], m.Host)
			}
		}
		for f, list := range changed {
			err = errors.Join(err, network.SetPorts(k, f, list...))
		}
		if a.Verb == sequence.Unplug || a.Verb == sequence.RepairPort {
			err = errors.Join(err, network.SetCarrier(k, a.Verb == sequence.RepairPort, hosts...))
		}
	}
	return err
}

// withFault returns the state of a port after a verb.
func withFault(f nodes.PortFault, v sequence.Verb) nodes.PortFault {
	switch v { //nolint:exhaustive // the others change no filter
	case sequence.DeadPort:
		f.Dead = true
	case sequence.LossyPort:
		f.Loss = lossPercent
	case sequence.MTUHole:
		f.MTU = sequence.HoleMTU
	case sequence.BlockUDP:
		f.NoUDP = true
	case sequence.BlockConnections, sequence.AllowConnections:
		f.NoConnect = v == sequence.BlockConnections
	case sequence.RepairPort:
		f = nodes.PortFault{NoConnect: f.NoConnect}
	}
	return f
}
