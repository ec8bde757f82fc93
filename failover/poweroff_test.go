package failover

import (
	"slices"
	"testing"
)

// hasWait reports whether a group has WaitForPowerOff.
func hasWait(c Config, g string) bool { return c.Groups[g] != nil && c.Groups[g].WaitForPowerOff }

// withoutWait is the mutant that does not see WaitForPowerOff.
func withoutWait(s *State) func() {
	var hidden []*GroupConfig
	for _, g := range s.Config.Groups {
		if g.WaitForPowerOff {
			g.WaitForPowerOff, hidden = false, append(hidden, g)
		}
	}
	return func() {
		for _, g := range hidden {
			g.WaitForPowerOff = true
		}
	}
}

// A role is promoted elsewhere only when its lost node is off, whatever else clients ask for.
func TestRoleWaitsForPowerOff(t *testing.T) {
	c := newCloneCase(t, false)
	config := c.s.Config.clone()
	config.Cluster.UnfencedDiskTakeover, config.Groups["primary"].WaitForPowerOff = true, true
	c.step(Event{Kind: EventConfig, Config: &config})
	c.step(Event{Kind: EventNodeDown, Node: 2, Incarnation: 2, Expired: true, Writes: []string{"address", "role"}})
	c.want("")
	c.request(Request{Kind: RequestOnlineClone, Object: "db"})
	c.request(Request{Kind: RequestMoveGroupTo, Object: "primary", Node: 3})
	c.step(Event{Kind: EventFenced, Node: 1, Incarnation: 1})
	if roles := c.s.cloneLive("db").Roles; len(roles) > 0 {
		t.Fatalf("%v started while the old primary may run", roles)
	}
	c.step(Event{Kind: EventFenced, Node: 2, Incarnation: 2})
	if !slices.Contains(c.done, "online:role@3") {
		t.Errorf("after the power-off the nodes did %v", c.done)
	}
}
