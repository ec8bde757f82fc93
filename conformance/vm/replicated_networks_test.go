//go:build long

package vm

import (
	"testing"
)

// The copies connect over the other network while the one with the best metric has failed.
func testSecondNetwork(t *testing.T, s *site) {
	t.Helper()
	a := s.machines[0]
	connectedOver := func(subnet string) {
		t.Helper()
		eventually(t, func() error { return a.expect("drbdsetup show all; cat /proc/drbd", subnet, "cs:Connected") })
		s.heal(t)
	}
	for i, m := range s.machines {
		m.run(t, "ip link add second link eth0 type macvlan; ip address add 198.51.100.%d/24 dev second; ip link set second up", 11+i)
	}
	eventually(t, func() error { return a.expect("clusctl network list", "198.51.100.0") })
	a.administer(t, "clusctl network set 'Cluster Network 2' Metric=1")
	connectedOver("198.51.100.12")

	a.run(t, "ip link set second down")
	eventually(t, func() error { return a.expect("drbdsetup show all; cat /proc/drbd", "192.0.2.12", "cs:Connected") })
	s.awaitWrites(t)
	a.run(t, "ip link set second up")
	connectedOver("198.51.100.12")
	s.onBoth(t, "ip link delete second")
	connectedOver("192.0.2.12")
}
