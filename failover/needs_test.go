package failover

import (
	"slices"
	"strings"
	"testing"
)

// addPlain adds a group whose resources each depend on the one before.
func addPlain(c *Config, group string, members ...string) *GroupConfig {
	for i, id := range members {
		r := addCloneResource(c, id, group, false)
		if r.Clone = ""; i > 0 {
			r.Providers = [][]string{{members[i-1]}}
		}
	}
	return c.Groups[group]
}

// addPlainClone adds a clone whose instance on node 1 is the resource and the group NAME1.
func addPlainClone(c *Config, name string, needs ...string) {
	c.Clones[name] = &CloneConfig{Name: name, Instances: map[uint32]string{}}
	for n := range c.Nodes {
		id := name + itoa(n)
		addCloneResource(c, id, id, false).Clone = name
		c.Clones[name].Instances[n], c.Groups[id].NeedsClones = id, needs
	}
}

// newNeedsCase starts three nodes with the clone db, whose primary is on node 2, and what add adds.
func newNeedsCase(t *testing.T, add func(*Config)) *cloneCase {
	t.Helper()
	c := newCloneCase(t, false)
	c.edit(add)
	return c
}

func (c *cloneCase) edit(change func(*Config)) {
	config := c.s.Config.clone()
	change(&config)
	c.step(Event{Kind: EventConfig, Config: &config})
}

func (c *cloneCase) wantWaits(g, text string) {
	c.t.Helper()
	if got := c.s.Live.Groups[g].WaitsFor(); got != text {
		c.t.Fatalf("%s waits because\n%s\nand not\n%s", g, got, text)
	}
}

func entryBesideProxy(c *Config) {
	addPlainClone(c, "proxy")
	entry := addPlain(c, "entry", "ip", "name")
	entry.NeedsClones, entry.PreferredOwners = []string{"proxy"}, []uint32{1, 2, 3}
}

func tapeWithBase(c *Config) {
	addPlain(c, "base", "disk", "server").PreferredOwners = []uint32{1, 2, 3}
	addPlain(c, "tape", "tape").Follows = []string{"base"}
}

func TestGroupBesideInstance(t *testing.T) {
	c := newNeedsCase(t, entryBesideProxy)
	c.want("online:proxy1@1 online:proxy2@2 online:proxy3@3 online:ip@1 online:name@1")
	c.request(Request{Kind: RequestFailResource, Object: "proxy1"})
	c.want("offline:name@1 offline:ip@1 online:ip@2 online:name@2 terminate:proxy1@1")
	if l := c.s.Live.Groups["entry"]; l.Failovers != nil || !strings.Contains(l.Why[0].Reason.Rule, "n1: its instance of clone proxy is not online") {
		t.Errorf("the group has the failovers %v and moved because %q", l.Failovers, l.Why[0].Reason.Rule)
	}
	if code := c.request(Request{Kind: RequestMoveGroupTo, Object: "entry", Node: 1}); code != CodeNotResourceOwner {
		t.Errorf("a move to a failed instance returned %d", code)
	}
	c.request(Request{Kind: RequestOfflineClone, Object: "proxy"})
	c.want("offline:name@2 offline:ip@2 offline:proxy3@3 offline:proxy2@2")
	c.wantWaits("entry", "no node can run it (n1: its instance of clone proxy is not online; "+
		"n2: its instance of clone proxy is not online; n3: its instance of clone proxy is not online)")
	c.request(Request{Kind: RequestOnlineGroup, Object: "proxy3"})
	c.want("online:proxy3@3 online:ip@3 online:name@3")
	c.wantWaits("entry", "")
}

// The fastest instance does not draw a group away from its preferred owner at its start.
func TestGroupWaitsForPreferredInstance(t *testing.T) {
	c := newNeedsCase(t, entryBesideProxy)
	c.request(Request{Kind: RequestOfflineGroup, Object: "entry"})
	c.request(Request{Kind: RequestMoveGroupTo, Object: "entry", Node: 3})
	c.request(Request{Kind: RequestOfflineGroup, Object: "proxy1"})
	Step(c.s, Event{Kind: EventRequest, Request: &Request{Kind: RequestOnlineGroup, Object: "proxy1"}})
	c.request(Request{Kind: RequestOnlineGroup, Object: "entry", Flags: OnlineGroupBestNode})
	c.want("online:proxy1@1 online:ip@1 online:name@1")
}

// After a cold start a group waits for its preferred owner, and its follower with it.
func TestColdStartWithRelations(t *testing.T) {
	c, config := &cloneCase{t: t, s: &State{Now: 1}}, cloneConfig(3, 0, false)
	entryBesideProxy(config)
	addPlain(config, "tape", "tape").Follows = []string{"entry"}
	Step(c.s, Event{Kind: EventConfig, Config: config})
	c.step(Event{Kind: EventNodeUp, Node: 2, Incarnation: 2})
	c.want("online:i2@2 online:proxy2@2")
	c.step(Event{Kind: EventNodeUp, Node: 1, Incarnation: 1})
	c.want("online:i1@1 online:proxy1@1 online:ip@1 online:name@1 online:tape@1")
}

func TestChainOfClones(t *testing.T) {
	c := newNeedsCase(t, func(c *Config) {
		addPlainClone(c, "mount")
		addPlainClone(c, "web", "mount")
	})
	c.want("online:mount1@1 online:mount2@2 online:mount3@3 online:web1@1 online:web2@2 online:web3@3")
	c.request(Request{Kind: RequestRestartResource, Object: "mount2"})
	c.want("offline:web2@2 offline:mount2@2 online:mount2@2 online:web2@2")
	c.edit(func(c *Config) { delete(c.Clones["mount"].Instances, 3) })
	c.want("offline:web3@3")
	c.wantWaits("web3", "it cannot run on n3: it has no instance of clone mount")
}

func TestInstanceFailsWhileGroupStarts(t *testing.T) {
	c := newNeedsCase(t, entryBesideProxy)
	c.request(Request{Kind: RequestOfflineGroup, Object: "entry"})
	Step(c.s, Event{Kind: EventRequest, Request: &Request{Kind: RequestOnlineGroup, Object: "entry"}})
	c.request(Request{Kind: RequestFailResource, Object: "proxy1"})
	c.want("online:ip@1 terminate:name@1 offline:ip@1 online:ip@2 online:name@2 terminate:proxy1@1")
}

// A group that cannot be stopped holds its instance until that fails. It never holds its leader.
func TestGroupCannotBeStopped(t *testing.T) {
	c := newNeedsCase(t, func(c *Config) { entryBesideProxy(c); tapeWithBase(c) })
	c.refuses = func(r string, kind ActionKind) bool { return (r == "name" || r == "tape") && kind != ActionOnline }
	c.request(Request{Kind: RequestOfflineGroup, Object: "proxy1"})
	c.want("offline:name@1 terminate:name@1")
	c.request(Request{Kind: RequestFailResource, Object: "proxy1"})
	c.want("terminate:proxy1@1")
	c.request(Request{Kind: RequestMoveGroupTo, Object: "base", Node: 3})
	c.want("offline:tape@1 terminate:tape@1 offline:server@1 offline:disk@1 online:disk@3 online:server@3")
}

func TestNodeLeavesDespiteHeldInstance(t *testing.T) {
	c := newNeedsCase(t, entryBesideProxy)
	c.refuses = func(r string, kind ActionKind) bool { return r == "name" && kind != ActionOnline }
	c.request(Request{Kind: RequestLeaveNode, Node: 1})
	if waits := c.s.Live.Nodes[1].Vacate.Request; waits != "" || c.s.Live.Resources["proxy1"].At == nil {
		t.Errorf("the request %q waits, and the instance is at %v", waits, c.s.Live.Resources["proxy1"].At)
	}
}

func TestFollower(t *testing.T) {
	c := newNeedsCase(t, func(c *Config) {
		tapeWithBase(c)
		addPlain(c, "report", "report").Follows = []string{"tape"}
	})
	c.want("online:disk@1 online:server@1 online:tape@1 online:report@1")
	c.request(Request{Kind: RequestMoveGroupTo, Object: "base", Node: 3})
	c.want("offline:report@1 offline:tape@1 offline:server@1 offline:disk@1 online:disk@3 online:server@3 online:tape@3 online:report@3")
	if code := c.request(Request{Kind: RequestMoveGroup, Object: "tape"}); code != CodeHostNotAvailable {
		t.Errorf("the move of a follower returned %d", code)
	}
	c.edit(func(c *Config) { addPlain(c, "base", "log") })
	c.want("online:log@3") // a new member stops no follower
	c.request(Request{Kind: RequestOfflineResource, Object: "server"})
	c.want("offline:report@3 offline:tape@3 offline:server@3")
}

// As in Pacemaker, the leader prefers a node that its follower can use, but runs without it.
func TestFollowerIsOneWay(t *testing.T) {
	c := newNeedsCase(t, func(c *Config) {
		tapeWithBase(c)
		c.Resources["tape"].PossibleOwners = []uint32{3}
	})
	c.want("online:disk@3 online:server@3 online:tape@3")
	c.step(Event{Kind: EventNodeDown, Node: 3, Incarnation: 3})
	c.want("online:disk@1 online:server@1")
	c.step(Event{Kind: EventNodeUp, Node: 3, Incarnation: 4})
	c.want("online:i3@3") // the leader is not interrupted for its follower
	c.wantWaits("tape", "no node can run it (n1: not a possible owner; n2: not a possible owner; n3: group base is not online there)")
}

func TestFollowerOfRole(t *testing.T) {
	c := newNeedsCase(t, func(c *Config) { addPlain(c, "writers", "writers").Follows = []string{"role"} })
	c.want("online:writers@2")
	c.request(Request{Kind: RequestMoveGroupTo, Object: "primary", Node: 1})
	c.want("offline:address@2 offline:writers@2 offline:role@2 online:role@1 online:address@1 online:writers@1")
	c.request(Request{Kind: RequestOfflineResource, Object: "address"})
	c.want("offline:address@1")
	c.request(Request{Kind: RequestOfflineClone, Object: "db"})
	if code := c.request(Request{Kind: RequestOnlineGroup, Object: "writers", Flags: OnlineGroupSynchronous}); code != CodeInvalidState {
		t.Errorf("a start without a primary returned %d", code)
	}
	c.want("")
}

func TestDrainWithRelations(t *testing.T) {
	c := newNeedsCase(t, func(c *Config) { entryBesideProxy(c); tapeWithBase(c) })
	drain := func(n, want uint32, owners ...uint32) {
		t.Helper()
		c.request(Request{Kind: RequestPauseNode, Node: n, Drain: true, Flags: PauseRemainOnMoveError})
		for i, g := range []string{"entry", "base", "tape"} {
			if l := c.s.Live.Groups[g]; l.Owner != owners[i] || l.State != GroupOnline || c.s.Live.Nodes[n].Drain != want {
				t.Fatalf("%s has the state %d on n%d, and the drain has the status %d", g, l.State, l.Owner, c.s.Live.Nodes[n].Drain)
			}
		}
	}
	drain(1, DrainCompleted, 2, 2, 2)
	c.request(Request{Kind: RequestOfflineGroup, Object: "proxy3"})
	drain(2, DrainFailed, 2, 3, 3) // the instance on n1 runs, but that node is paused
}

func TestRelationsInMaintenanceMode(t *testing.T) {
	c := newNeedsCase(t, entryBesideProxy)
	c.request(Request{Kind: RequestGroupMaintenance, Object: "proxy1", Value: 1})
	c.want("")
	c.request(Request{Kind: RequestGroupMaintenance, Object: "entry", Value: 1})
	c.request(Request{Kind: RequestOfflineGroup, Object: "proxy1"})
	c.want("offline:proxy1@1")
	c.request(Request{Kind: RequestGroupMaintenance, Object: "entry"})
	c.want("offline:name@1 offline:ip@1 online:ip@2 online:name@2")
}

// A rule that separates a follower from its leader would otherwise chase both through the cluster.
func TestRuleAgainstFollower(t *testing.T) {
	c := newNeedsCase(t, tapeWithBase)
	c.edit(func(c *Config) {
		c.Rules = map[string]*RuleConfig{"apart": {Type: RuleDifferentNode, Enabled: true, Groups: []string{"base", "tape"}}}
	})
	c.want("")
}

func TestCircularRelations(t *testing.T) {
	c := newNeedsCase(t, tapeWithBase)
	c.edit(func(c *Config) { c.Groups["base"].Follows = []string{"tape"} })
	c.want("")
	c.request(Request{Kind: RequestRestartResource, Object: "tape"})
	if !c.s.stopped("base") || !c.s.stopped("tape") {
		t.Errorf("the groups wait for each other after %v", c.done)
	}
	c.wantWaits("tape", "it needs itself through its clones or leaders: remove one of these relations")
}

// A step for another group visits neither settled relations nor groups that wait for a stopped clone.
func TestRelationsAreNotVisited(t *testing.T) {
	c := newNeedsCase(t, func(c *Config) { entryBesideProxy(c); tapeWithBase(c); addPlain(c, "other", "other") })
	c.request(Request{Kind: RequestOfflineClone, Object: "proxy"})
	Step(c.s, Event{Kind: EventRequest, Request: &Request{Kind: RequestOfflineGroup, Object: "other"}})
	if visited := c.s.candidates(); !slices.Equal(visited, []string{"other"}) {
		t.Errorf("the step visited %v", visited)
	}
}

func TestLossesFollowRelations(t *testing.T) {
	c := newNeedsCase(t, func(c *Config) {
		entryBesideProxy(c)
		tapeWithBase(c)
		addPlain(c, "a-report", "report").Follows = []string{"tape"}
		c.Resources["disk"].Online = false // it runs only as a provider
	})
	casualties := func() (list []string) {
		for _, x := range c.s.losses(surroundings(c.s, func(string) bool { return false }))[0].Groups {
			list = append(list, x.Group+": "+x.Why)
		}
		return list
	}
	if got := casualties(); got != nil {
		t.Errorf("would stay down: %q", got)
	}
	c.edit(func(c *Config) { c.Resources["tape"].PossibleOwners = []uint32{1} })
	c.request(Request{Kind: RequestOfflineGroup, Object: "proxy2"})
	c.request(Request{Kind: RequestOfflineGroup, Object: "proxy3"})
	want := []string{
		"a-report: it follows group tape, which would not be online",
		"entry: no other node can take it (n2: its instance of clone proxy is not online; n3: its instance of clone proxy is not online)",
		"proxy1: no other instance of clone proxy is online",
		"tape: it has no other possible owner",
	}
	if got := casualties(); !slices.Equal(got, want) {
		t.Errorf("would stay down: %q", got)
	}
	f := WhatIf(c.s, nil, Event{Kind: EventNodeDown, Node: 1, Incarnation: 1})
	if e := f.Effects["entry"]; !e.Outage || !strings.Contains(e.NotOnline, "n2: its instance of clone proxy is not online") {
		t.Errorf("the forecast is %+v", e)
	}
}

// A failed stop is repeated when its order expires. That does not replace its reason.
func TestFailedStopKeepsItsReason(t *testing.T) {
	c := newNeedsCase(t, tapeWithBase)
	c.refuses = func(r string, kind ActionKind) bool { return r == "tape" && kind != ActionOnline }
	c.request(Request{Kind: RequestOfflineResource, Object: "tape"})
	before := *c.s.Live.Resources["tape"]
	number := before.Op.Number
	Step(c.s, Event{Kind: EventTick, At: before.Op.Deadline})
	if l := c.s.Live.Resources["tape"]; l.Op.Number == number || l.Blocked == "" || l.Blocked != before.Blocked {
		t.Errorf("after order %d, order %d is blocked because %q", number, l.Op.Number, l.Blocked)
	}
}
