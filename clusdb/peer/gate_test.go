package peer

import "testing"

// A peer keeps its reserved connection slots, even if an attacker takes all others.
func TestSlotsOfPeers(t *testing.T) {
	for name, flood := range map[string]string{
		"a neighbour with IPv6":     "2001:db8::bad",
		"another machine with IPv4": "192.0.2.9",
		"the address of a peer":     "2001:db8::3",
		"the same with IPv4":        "::ffff:192.0.2.3",
	} {
		t.Run(name, func(t *testing.T) {
			g := gate{max: 8, perSite: 4, met: make(map[ID]string), hosts: make(map[string]int)}
			peers := map[ID]Addrs{2: {"[2001:db8::2]:3344", "192.0.2.2:3344"}, 3: {"[2001:db8::3]:3344", "192.0.2.3:3344"}}
			g.know(peers)
			g.meet(2, "2001:db8::2:7e39") // a temporary address
			g.meet(2, "192.0.2.2")
			g.know(peers)
			taken := 0
			for range 2 * g.max {
				if _, ok := g.enter(canonical(flood)); ok {
					taken++
				}
			}
			if taken < g.perSite || taken > g.max {
				t.Fatalf("the flood has %d slots", taken)
			}
			for _, host := range []string{"2001:db8::2", "192.0.2.2", "2001:db8::2:7e39"} {
				if _, ok := g.enter(host); !ok {
					t.Errorf("node 2 was refused at %s", host)
				}
			}
			if g.know(nil); g.knows("2001:db8::2:7e39") {
				t.Error("the address of a former peer is still known")
			}
		})
	}
}

// A machine can have any number of IPv6 addresses, but gets no more slots for them.
func TestSlotsOfSites(t *testing.T) {
	g := gate{max: 8, perSite: 1, hosts: make(map[string]int)}
	leave, ok := g.enter("2001:db8::1")
	if _, more := g.enter("2001:db8::2"); !ok || more {
		t.Errorf("the first address of a site has a slot: %v; the second: %v", ok, more)
	}
	if _, ok = g.enter("2001:db8:0:1::1"); !ok {
		t.Error("another site has no slot")
	}
	leave()
	leave()
	if _, ok = g.enter("2001:db8::2"); !ok || g.strangers != 2 {
		t.Errorf("a released slot can be reused: %v, %d strangers", ok, g.strangers)
	}
}
