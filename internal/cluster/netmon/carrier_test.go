package netmon

import "testing"

// eth0 has the gateway, so only its network is for clients.
func TestCarrier(t *testing.T) {
	n := newNetworkNode(t, "")
	var c Carrier
	for _, tt := range []struct{ eth0, eth1, lost bool }{{true, true, false}, {false, true, true}, {true, false, false}} {
		adapters := testAdapters(tt.eth1)
		adapters[0].Up = tt.eth0
		if c.update(n.db, adapters); c.Lost() != tt.lost {
			t.Errorf("%+v: lost is %v", tt, c.Lost())
		}
	}
}
