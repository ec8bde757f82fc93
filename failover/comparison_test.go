package failover

import (
	"slices"
	"strings"
	"testing"
)

// The primary is on n2, and n3 has the next best score.
func TestComparesReplicas(t *testing.T) {
	down := func(c *cloneCase, n uint32) {
		c.step(Event{Kind: EventNodeDown, Node: n, Incarnation: uint64(n), Expired: true})
	}
	instance := func(c *cloneCase, kind RequestKind, n uint32) {
		c.request(Request{Kind: kind, Object: instanceID(n)})
	}
	for name, test := range map[string]struct {
		faults  func(*cloneCase)
		primary uint32
		waits   string
	}{
		"both replicas run": {func(c *cloneCase) { down(c, 2) }, 3, ""},
		"a replica is missing": {func(c *cloneCase) {
			instance(c, RequestOfflineResource, 1)
			down(c, 2)
		}, NodeNone, "it may lack commits that only the replica on n1 has received"},
		"a replica is about to stop": {func(c *cloneCase) {
			Step(c.s, Event{Kind: EventRequest, Request: &Request{Kind: RequestOfflineResource, Object: instanceID(1)}})
			Step(c.s, Event{Kind: EventNodeDown, Node: 2, Incarnation: 2, Expired: true})
			if c.s.unfit("role", 3) == "" {
				c.t.Error("n3 may be promoted while the stop of n1 is announced")
			}
			c.step(Event{Kind: EventTick})
		}, NodeNone, "only the replica on n1"},
		"a replica has restarted since": {func(c *cloneCase) {
			instance(c, RequestOfflineResource, 1)
			down(c, 2)
			instance(c, RequestOnlineResource, 1)
		}, NodeNone, "only the replica on n1"},
		"the last primary returns": {func(c *cloneCase) {
			instance(c, RequestOfflineResource, 1)
			down(c, 2)
			c.s.Live.Nodes[2].Incarnation = 0 // the helpers derive it from the id
			c.step(Event{Kind: EventNodeUp, Node: 2, Incarnation: 2})
		}, 2, ""},
		"a switchover needs no third instance": {func(c *cloneCase) {
			instance(c, RequestOfflineResource, 1)
			c.request(Request{Kind: RequestMoveGroupTo, Object: "primary", Node: 3})
		}, 3, ""},
		"an administrator names the replica": {func(c *cloneCase) {
			instance(c, RequestOfflineResource, 1)
			down(c, 2)
			c.request(Request{Kind: RequestNamePrimary, Object: "db", Node: 3})
		}, 3, ""},
		"promoteByScore": {func(c *cloneCase) {
			c.s.Config.Clones["db"].PromoteByScore = true
			instance(c, RequestOfflineResource, 1)
			down(c, 2)
		}, 3, ""},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCloneCase(t, true)
			c.s.Config.Clones["db"].ComparesReplicas = true
			test.faults(c)
			primary, waits := NodeNone, c.s.Live.Resources["role"].Waits
			if c.s.online("role") {
				primary = c.s.nodeOf("role")
			}
			if primary != test.primary || !strings.Contains(waits, test.waits) {
				t.Errorf("the primary is n%d, and the role waits because %q; want n%d and %q", primary, waits, test.primary, test.waits)
			}
		})
	}
}

// The first of several primaries is promoted alone, and the others together.
func TestFounding(t *testing.T) {
	c := &cloneCase{t: t, s: &State{Now: 1}}
	promotions := func() int { return len(c.s.cloneLive("db").Roles) }
	c.hangs = func(r string, _ ActionKind) bool { return c.s.Config.Resources[r].Role }
	c.step(Event{Kind: EventConfig, Config: cloneConfig(3, 3, false)})
	for n := uint32(1); n <= 3; n++ {
		c.step(Event{Kind: EventNodeUp, Node: n, Incarnation: uint64(n)})
	}
	if promotions() != 1 {
		t.Fatalf("%d promotions have begun, want 1", promotions())
	}
	first := slices.Clone(c.s.cloneLive("db").Roles)
	c.hangs = func(r string, _ ActionKind) bool { return c.s.Config.Resources[r].Role && r != first[0] }
	if c.step(Event{Kind: EventTick}); promotions() != 3 {
		t.Fatalf("%d promotions have begun after the first has ended, want 3", promotions())
	}
}
