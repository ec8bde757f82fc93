package failover

import (
	"maps"
	"strings"
	"testing"
	"time"
)

// attributeEvent changes one attribute of one node. "" deletes it.
func attributeEvent(s *State, name string, n uint32, value string) Event {
	values := map[uint32]string{}
	maps.Copy(values, s.Config.Attributes[name])
	if delete(values, n); value != "" {
		values[n] = value
	}
	return Event{Kind: EventAttributes, Attributes: Attributes{name: values}}
}

func (c *cloneCase) attribute(name string, n uint32, value string) {
	c.step(attributeEvent(c.s, name, n, value))
}

func (c *cloneCase) pass(d time.Duration) { c.step(Event{Kind: EventTick, At: c.s.Now + d}) }

// webNeeds adds a group that needs one condition and fails back to node 1.
func webNeeds(condition string, values Attributes) func(*Config) {
	return func(c *Config) {
		web := addPlain(c, "web", "ip", "server")
		web.NeedsAttributes, web.PreferredOwners, web.AutoFailback = []string{condition}, []uint32{1, 2, 3}, true
		c.Attributes = values
	}
}

func addCheck(c *Config) {
	addPlainClone(c, "ping")
	c.Clones["ping"].Check = &CheckConfig{Attribute: "pingd", Dampening: 5000}
}

func newCheckCase(t *testing.T, add func(*Config)) *cloneCase {
	t.Helper()
	return newNeedsCase(t, func(c *Config) {
		addCheck(c)
		add(c)
		c.Attributes = Attributes{"pingd": {1: "1", 2: "1", 3: "1"}}
	})
}

const (
	webLeaves  = "offline:server@1 offline:ip@1 online:ip@2 online:server@2"
	webReturns = "offline:server@2 offline:ip@2 online:ip@1 online:server@1"
)

func TestGroupNeedsAttribute(t *testing.T) {
	c := newNeedsCase(t, webNeeds("site=a", Attributes{"site": {1: "a", 2: "A", 3: "b"}}))
	c.want("online:ip@1 online:server@1")
	if code := c.request(Request{Kind: RequestMoveGroupTo, Object: "web", Node: 3}); code != CodeNotResourceOwner {
		t.Errorf("a move to another site returned %d", code)
	}
	c.attribute("site", 1, "b")
	c.want(webLeaves)
	if rule := c.s.Live.Groups["web"].Why[0].Reason.Rule; !strings.Contains(rule, "n1: it does not meet the condition site=a") {
		t.Errorf("the group moved because %q", rule)
	}
	c.attribute("site", 2, "")
	c.want("offline:server@2 offline:ip@2")
	c.wantWaits("web", "no node can run it (n1: it does not meet the condition site=a; "+
		"n2: it does not meet the condition site=a; n3: it does not meet the condition site=a)")
	c.attribute("site", 3, "a")
	c.want("online:ip@3 online:server@3")
}

func TestAttributeConcernsOnlyItsReaders(t *testing.T) {
	c := newNeedsCase(t, webNeeds("load<5", Attributes{"load": {1: "1", 2: "1"}}))
	if Step(c.s, attributeEvent(c.s, "load", 1, "2")); c.s.all || len(c.s.candidates()) > 0 || c.s.edits > 0 {
		t.Errorf("a change that alters no condition concerns %v", c.s.candidates())
	}
	if Step(c.s, attributeEvent(c.s, "load", 1, "10")); c.s.all || strings.Join(c.s.candidates(), " ") != "web" {
		t.Errorf("a change that alters one condition concerns %v", c.s.candidates())
	}
}

func TestFlappingAttribute(t *testing.T) {
	c := newNeedsCase(t, webNeeds("ok", Attributes{"ok": {1: "1", 2: "1"}}))
	c.attribute("ok", 1, "")
	c.want(webLeaves)
	c.attribute("ok", 1, "1")
	c.want(webReturns)
	for range 5 {
		c.attribute("ok", 1, "")
		c.pass(firstHoldBack - time.Second)
		c.attribute("ok", 1, "1")
		c.want("")
		c.pass(firstHoldBack - time.Second)
		c.want("")
	}
	c.pass(time.Second)
	c.want(webReturns)
}

func TestRoleAndInstanceNeedAttributes(t *testing.T) {
	c := newNeedsCase(t, func(c *Config) {
		c.Groups["primary"].NeedsAttributes, c.Groups["g1"].NeedsAttributes = []string{"!backup"}, []string{"!backup"}
	})
	c.want("")
	c.attribute("backup", 2, "1")
	c.want("offline:address@2 offline:role@2 online:role@3 online:address@3")
	c.attribute("backup", 1, "1")
	c.want("offline:i1@1")
	c.attribute("backup", 1, "")
	c.want("online:i1@1")
}

// A cold start waits for the node that a group prefers, and for an attribute that an agent sets.
func TestColdStartWithAttributes(t *testing.T) {
	c := &cloneCase{t: t, s: &State{Now: 1}}
	config := cloneConfig(3, 1, false)
	clear(config.Groups)
	clear(config.Resources)
	clear(config.Clones)
	addCheck(config)
	addPlain(config, "near", "near").PrefersAttributes = []string{"site=a", "#uname!=n2"}
	addPlain(config, "late", "late").NeedsAttributes = []string{"ready"}
	addPlain(config, "edge", "edge").NeedsAttributes = []string{"pingd>0"}
	config.Cluster.GroupWaitDelay, config.Attributes = 120, Attributes{"site": {2: "a", 3: "a"}}
	c.step(Event{Kind: EventConfig, Config: config})
	c.step(Event{Kind: EventNodeUp, Node: 1, Incarnation: 1})
	c.want("online:edge@1 online:ping1@1")
	c.step(Event{Kind: EventNodeUp, Node: 3, Incarnation: 3})
	c.want("online:near@3 online:ping3@3")
	c.attribute("ready", 3, "1")
	c.want("online:late@3")
}

func TestCutOffNodeIsLeft(t *testing.T) {
	c := newCheckCase(t, webNeeds("pingd>0", nil))
	c.attribute("pingd", 1, "0")
	c.pass(4 * time.Second)
	c.want("")
	c.pass(time.Second)
	c.want(webLeaves)
	if code := c.request(Request{Kind: RequestMoveGroupTo, Object: "web", Node: 1}); code == CodeOK || code == CodeIOPending {
		t.Error("the group may move to a node that is cut off")
	}
	c.attribute("pingd", 1, "1")
	c.want(webReturns)
}

func TestAllNodesAreCutOff(t *testing.T) {
	c := newCheckCase(t, webNeeds("pingd>0", nil))
	for _, round := range []struct {
		value string
		order []uint32
	}{{"0", []uint32{1, 2, 3}}, {"1", []uint32{3, 2, 1}}, {"0", []uint32{2, 1, 3}}, {"", []uint32{1, 2, 3}}} {
		for _, n := range round.order {
			c.pass(2 * time.Second)
			c.want("")
			c.attribute("pingd", n, round.value)
			c.want("")
		}
		c.pass(time.Hour)
		c.want("")
	}
}

// A check that was killed leaves its last result.
func TestStoppedCheckMovesNothing(t *testing.T) {
	c := newCheckCase(t, webNeeds("pingd>0", nil))
	c.attribute("pingd", 1, "0")
	c.request(Request{Kind: RequestOfflineClone, Object: "ping"})
	c.pass(time.Hour)
	c.want("")
}

func TestCutOffPrimaryAndInstance(t *testing.T) {
	c := newCheckCase(t, func(c *Config) {
		addPlainClone(c, "proxy")
		for _, g := range []string{"primary", "proxy1", "proxy2", "proxy3"} {
			c.Groups[g].NeedsAttributes = []string{"pingd>0"}
		}
	})
	c.attribute("pingd", 2, "0")
	c.pass(5 * time.Second)
	c.want("offline:address@2 offline:proxy2@2 offline:role@2 online:role@3 online:address@3")
	c.attribute("pingd", 2, "1")
	c.want("online:proxy2@2")
}
