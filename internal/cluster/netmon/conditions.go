package netmon

import (
	"cmp"
	"fmt"
	"slices"

	"clusd/clusdb/schema"
	"clusd/failover/detect"
	"clusd/internal/api/health"
	"clusd/internal/host/condition"
)

// maxTestedMTU limits the packets that test a link to the size of jumbo frames.
const maxTestedMTU = 9000

// linkMTU returns the largest packet that a link must carry, given the MTU of the peer's adapter.
// That is 0 if the peer has not reported it.
func (m *monitor) linkMTU(own schema.NetworkInterface, peerMTU int) int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return min(adapterOf(m.adapters, own).MTU, cmp.Or(peerMTU, maxTestedMTU), maxTestedMTU)
}

// conditions returns the flaws of this node's links, once for each node and network. It does not
// read the database, which such a flaw may have stalled.
func (m *monitor) conditions() (list []health.Condition) {
	for _, kind := range []detect.FlawKind{detect.PacketLoss, detect.LargePacketsLost, detect.UDPBlocked} {
		for _, f := range m.detector.Flaws(kind) {
			c := conditionOf(f)
			if !slices.ContainsFunc(list, func(o health.Condition) bool { return o.Kind == c.Kind && o.Peer == c.Peer && o.Network == c.Network }) {
				list = append(list, c)
			}
		}
	}
	return list
}

// The tasks of the monitor that can fail for good.
var (
	monitorTask  = condition.Spec{Text: "the network monitor has stopped", Advice: "restart clusd there", Delay: condition.AtOnce}
	adaptersTask = condition.Spec{Text: "network adapters are not watched", Advice: "allow clusd to use netlink sockets"}
	portTask     = condition.Spec{Text: "heartbeats cannot be sent", Advice: "stop that program (ss -lnp shows it), or change node.gossip_port"}
)

// checkPorts reports whether the detector could open its ports.
func (m *monitor) checkPorts() {
	var err error
	if taken := m.detector.Taken(); len(taken) > 0 {
		err = fmt.Errorf("another program listens on %s", taken[0])
	}
	m.db.Conditions().Report(portTask, err)
}

func conditionOf(f detect.Flaw) health.Condition {
	c := health.Condition{Peer: f.Node, Network: f.Link.Network}
	switch f.Kind {
	case detect.PacketLoss:
		c.Kind, c.Text = health.PacketLoss, "loses packets"
		c.Cause, c.Advice = "more than 10% of the heartbeats were lost", "check its cable, its switch port and the load of the link"
	case detect.LargePacketsLost:
		c.Kind, c.Text = health.LargePacketsLost, "loses large packets"
		c.Cause = fmt.Sprintf("small packets arrive, but those of %d bytes do not", f.Link.MTU)
		c.Advice = "set the same MTU on the adapters and on every switch, bridge and tunnel between them"
	case detect.UDPBlocked:
		c.Kind, c.Text = health.UDPBlocked, "exchanges no heartbeats"
		c.Cause, c.Advice = "TCP works, but UDP does not", fmt.Sprintf("allow UDP port %d in the firewalls", f.Link.Remote.Port())
	}
	return c
}
