package failover

import (
	"slices"
	"strings"
	"testing"
	"time"
)

// newDiskCase returns a file server on a replicated disk with copies on n1 and n2. It runs on n2.
// Its address depends on nothing.
func newDiskCase(t *testing.T) *cloneCase {
	t.Helper()
	c := newRecordCase(t)
	c.reconfigure(func(config *Config) {
		config.Clones["db"].Disk = true
		delete(config.Clones["db"].Instances, 3)
		delete(config.Resources, "i3")
		delete(config.Groups, "g3")
		disk, server := addCloneResource(config, "disk", "primary", false), addCloneResource(config, "server", "primary", false)
		disk.Clone, disk.Providers = "", [][]string{{"role"}}
		server.Clone, server.Providers = "", [][]string{{"disk"}, {"address"}}
		config.Resources["address"].Providers = nil
	})
	c.request(Request{Kind: RequestOnlineGroup, Object: "primary"})
	c.wantGroup(GroupOnline, 2)
	return c
}

func (c *cloneCase) wantGroup(state, node uint32) {
	c.t.Helper()
	if g := c.s.Live.Groups["primary"]; g.State != state || g.Owner != node {
		c.t.Fatalf("the group has the state %d on n%d: %s", g.State, g.Owner, whyText(c.s, "primary"))
	}
}

// exhaustDisk fails the disk until the cluster has given it up. The other copy cannot take over.
func (c *cloneCase) exhaustDisk() {
	c.t.Helper()
	c.step(objection(1, "it is behind"))
	c.refuses = func(r string, kind ActionKind) bool { return r == "disk" && kind == ActionOnline }
	c.request(Request{Kind: RequestFailResource, Object: "disk"})
	c.wait(time.Second)
	c.wait(2 * time.Hour)
	c.refuses = nil
	c.wantGroup(GroupFailed, 2)
}

var diskCases = map[string]func(c *cloneCase){
	"the group waits beside the other copy": func(c *cloneCase) {
		c.step(objection(1, "it is behind"))
		c.down(2)
		c.wantGroup(GroupOffline, 1)
		c.wantNoPrimary("n1: it is behind; n2: down")
		c.up(2)
		c.wantGroup(GroupOnline, 2)
	},
	"the group waits beside a paused copy": func(c *cloneCase) {
		c.request(Request{Kind: RequestPauseNode, Node: 1})
		c.down(2)
		c.wantGroup(GroupOffline, 1)
		c.request(Request{Kind: RequestResumeNode, Node: 1})
		c.wantGroup(GroupOnline, 1)
	},
	"nothing starts on the third node": func(c *cloneCase) {
		c.down(1, 2)
		if c.wait(time.Minute); !c.s.stopped("primary") {
			c.t.Fatal("a member runs without a copy")
		}
		c.wantNoPrimary("n1: down; n2: down")
		c.up(1)
		c.wantGroup(GroupOnline, 1)
	},
	"moves and drains stop nothing while the other copy is unusable": func(c *cloneCase) {
		c.step(objection(1, "it is resyncing"))
		for _, r := range []Request{{Kind: RequestMoveGroupTo, Node: 1}, {Kind: RequestMoveGroup}} {
			r.ID, r.Object = "asked", "primary"
			actions := c.step(Event{Kind: EventRequest, Request: &r})
			if !slices.ContainsFunc(actions, func(a Action) bool { return strings.Contains(a.Reason.Rule, "it is resyncing") }) {
				c.t.Errorf("the refusal lacks the objection: %+v", actions)
			}
			c.want("")
		}
		c.request(Request{Kind: RequestMoveGroupTo, Object: "primary", Node: 3})
		c.want("")
		for _, target := range []uint32{NodeNone, 1, 3} {
			c.request(Request{Kind: RequestPauseNode, Node: 2, Drain: true, Target: target})
			c.want("")
		}
	},
	"a failed group follows the role": func(c *cloneCase) {
		c.exhaustDisk()
		c.step(objection(2, "its disk has failed"))
		c.step(c.score(1, 100))
		c.wantGroup(GroupOnline, 1)
	},
	"the disk fails just before the primary withdraws": func(c *cloneCase) {
		for i := range uint32(10) {
			from, to := 2-i%2, 1+i%2
			c.request(Request{Kind: RequestFailResource, Object: "disk"})
			c.step(objection(from, "its disk has failed"))
			c.wantGroup(GroupOnline, to)
			c.step(c.score(from, 100))
		}
		c.wantNoFailure()
	},
	"a failed group returns with the only copy": func(c *cloneCase) {
		c.exhaustDisk()
		c.step(objection(2, "its disk has failed"))
		c.wantNoPrimary("n2: its disk has failed")
		c.step(c.score(2, 1000))
		c.wantGroup(GroupOnline, 2)
	},
	"a failed group returns with a restarted instance": func(c *cloneCase) {
		c.exhaustDisk()
		c.request(Request{Kind: RequestFailResource, Object: "i2"})
		c.wait(time.Second)
		c.wantGroup(GroupOnline, 2)
	},
}

func TestGroupOnReplicatedDisk(t *testing.T) {
	for name, run := range diskCases {
		t.Run(name, func(t *testing.T) { run(newDiskCase(t)) })
	}
}

func TestGroupOnTwoReplicatedDisks(t *testing.T) {
	c := newDiskCase(t)
	c.reconfigure(func(config *Config) {
		second := *config.Clones["db"]
		second.Name, second.Instances = "logs", map[uint32]string{1: "logs1", 2: "logs2"}
		config.Clones["logs"] = &second
		for _, id := range second.Instances {
			addCloneResource(config, id, "g-"+id, false).Clone = "logs"
		}
		addCloneResource(config, "role-logs", "primary", true).Clone = "logs"
	})
	current := func(n uint32, disks ...string) {
		e := c.score(n, 0)
		clear(e.Scores)
		for _, name := range disks {
			e.Scores[name] = 100
		}
		c.step(e)
	}
	c.request(Request{Kind: RequestOnlineClone, Object: "logs"})
	for i, healthy := range []string{"db", "logs", "logs", "db"} {
		owner := c.s.Live.Groups["primary"].Owner
		other := 3 - owner
		current(owner, "db", "logs")
		current(other, healthy)
		c.wantGroup(GroupOnline, owner)
		if c.request(Request{Kind: RequestMoveGroupTo, Object: "primary", Node: other}); len(c.done) > 0 {
			t.Fatalf("round %d: a move to a node that has only %s did %v", i, healthy, c.done)
		}
		current(other, "db", "logs")
		current(owner, healthy)
		c.wantGroup(GroupOnline, other)
	}

	// Neither disk is proved current, and an administrator names both.
	current(1)
	current(2)
	for _, name := range []string{"logs", "db"} {
		if code := c.request(Request{Kind: RequestNamePrimary, Object: name, Node: 1}); code != CodeOK {
			t.Fatalf("naming the primary of %s gives %d", name, code)
		}
	}
	c.wantGroup(GroupOnline, 1)
}
