package failover

import (
	"slices"
	"testing"
	"time"
)

// newRecordCase returns a settled clone with a record. n2 is its primary, and has the best score.
func newRecordCase(t *testing.T) *cloneCase {
	t.Helper()
	c := newCloneCase(t, false)
	c.reconfigure(func(config *Config) {
		config.Clones["db"].KeepsRecord, config.Clones["db"].PromoteByScore = true, true
		config.Cluster.QuarantineThreshold = DefaultCluster().QuarantineThreshold
	})
	return c
}

func objection(n uint32, text string) Event {
	return Event{Kind: EventScores, Node: n, Incarnation: uint64(n), Objections: map[string]string{"db": text}}
}

// failPromotions makes the next promotions fail. With decline, the instance withdraws its score
// first.
func (c *cloneCase) failPromotions(count int, decline bool) {
	c.refuses = func(r string, kind ActionKind) bool {
		if r != "role" || kind != ActionOnline || count == 0 {
			return false
		}
		if count--; decline {
			Step(c.s, objection(c.s.nodeOf(r), "it waits for a member"))
		}
		return true
	}
}

func (c *cloneCase) wantNoFailure() {
	c.t.Helper()
	r, g := c.s.Live.Resources["role"], c.s.Live.Groups["primary"]
	if r.Failure != "" || r.FailedAt != 0 || r.FailedStarts != 0 || len(r.Restarts)+len(g.Failovers)+len(g.Tried)+len(g.Earlier) != 0 {
		c.t.Fatalf("a failure was counted: %+v, %+v", r, g)
	}
}

var recordCases = map[string]func(c *cloneCase){
	"an instance declines any number of times": func(c *cloneCase) {
		c.step(objection(1, "it is being copied"))
		c.down(2, 3)
		c.up(3)
		c.step(objection(3, "it does not answer"))
		c.failPromotions(20, true)
		for range 20 {
			c.step(c.score(3, 100))
			c.want("online:role@3 terminate:role@3")
			c.wantNoPrimary("(n1: it is being copied; n2: down; n3: it waits for a member); n2 may only be rebooting")
		}
		c.wait(rebootTime)
		c.wantNoPrimary("to name an instance, and lose the writes that it lacks: clusctl clone promote db NODE")
		c.step(c.score(3, 100))
		c.wantPrimary(3)
		c.wantNoFailure()
	},
	"a declined role goes to another instance": func(c *cloneCase) {
		c.failPromotions(1, true)
		c.down(2)
		c.want("online:role@3 terminate:role@3 online:role@1 online:address@1")
		c.wantNoFailure()
	},
	"the score is back before the role has reported": func(c *cloneCase) {
		c.refuses = func(string, ActionKind) bool {
			Step(c.s, objection(3, "it waits"))
			Step(c.s, c.score(3, 100))
			c.refuses = nil
			return true
		}
		c.down(2)
		c.wantPrimary(3)
		c.wantNoFailure()
	},
	"a primary withdraws its score": func(c *cloneCase) {
		c.step(objection(1, "no"))
		c.step(objection(3, "no"))
		for range 10 {
			c.step(objection(2, "it has crashed"))
			c.want("offline:address@2 offline:role@2")
			c.step(c.score(2, 1000))
			c.wantPrimary(2)
		}
		c.wantNoFailure()
	},
	"a primary fails its check after it has withdrawn its score": func(c *cloneCase) {
		Step(c.s, objection(2, "it has crashed"))
		c.step(Event{Kind: EventHealth, Node: 2, Incarnation: 2, Resource: "role", Number: c.s.Live.Resources["role"].Run, Outcome: OutcomeFailed})
		c.wantPrimary(3)
		c.wantNoFailure()
	},
	"a named instance declines": func(c *cloneCase) {
		c.step(objection(1, "no"))
		c.step(objection(3, "no"))
		c.down(2)
		c.failPromotions(1, true)
		c.name(1)
		c.want("online:role@1 terminate:role@1")
		c.name(1)
		c.wantPrimary(1)
	},
	"a switchover promotes its target": func(c *cloneCase) {
		c.request(Request{Kind: RequestMoveGroupTo, Object: "primary", Node: 1})
		c.want("offline:address@2 offline:role@2 online:role@1 online:address@1")
	},
	"a declined switchover returns": func(c *cloneCase) {
		c.failPromotions(1, true)
		c.request(Request{Kind: RequestMoveGroupTo, Object: "primary", Node: 1})
		c.wantPrimary(2)
		c.wantNoFailure()
	},
	"a failed switchover returns": func(c *cloneCase) {
		c.failPromotions(1, false)
		c.request(Request{Kind: RequestMoveGroupTo, Object: "primary", Node: 1})
		c.want("offline:address@2 offline:role@2 online:role@1 terminate:role@1 online:role@2 online:address@2")
	},
	"a drain": func(c *cloneCase) {
		c.request(Request{Kind: RequestPauseNode, Node: 2, Drain: true})
		c.wantPrimary(3)
	},
	"a drain keeps a primary that no instance can follow": func(c *cloneCase) {
		c.step(objection(1, "no"))
		c.step(objection(3, "no"))
		c.request(Request{Kind: RequestPauseNode, Node: 2, Drain: true})
		c.wantPrimary(2)
	},
	"a cold start waits for no other instance, and for a late score": func(c *cloneCase) {
		c.powerCut()
		c.hangs = func(r string, _ ActionKind) bool { return r[0] == 'i' }
		c.up(1, 2, 3)
		c.hangs = func(r string, _ ActionKind) bool { return r == "i1" || r == "i2" }
		c.failPromotions(1, true)
		c.step(Event{Kind: EventTick})
		c.want("online:i3@3 online:role@3 terminate:role@3")
		c.hangs = nil
		c.failPromotions(2, true)
		c.step(Event{Kind: EventTick})
		c.wait(24 * time.Hour)
		c.wantNoPrimary("clusctl clone promote db NODE")
		c.step(c.score(1, 100))
		c.wantPrimary(1)
	},
	"many nodes are lost in a few minutes": func(c *cloneCase) {
		for range 30 {
			lost := c.s.nodeOf("role")
			c.down(lost)
			c.wait(5 * time.Second)
			if c.up(lost); !c.s.online("address") {
				c.t.Fatal(whyText(c.s, "primary"))
			}
		}
		c.wantNoFailure()
	},
	"the only instance with the data keeps trying": func(c *cloneCase) {
		c.step(objection(1, "no"))
		c.step(objection(3, "no"))
		c.step(objection(2, "it has crashed"))
		c.failPromotions(6, false)
		c.step(c.score(2, 1000))
		for range 12 {
			c.wait(5 * time.Second)
		}
		c.wantPrimary(2)
	},
	"the clone stops its primary first":   func(c *cloneCase) { c.wantDemotionFirst(Request{Kind: RequestOfflineClone, Object: "db"}) },
	"the cluster stops its primary first": func(c *cloneCase) { c.wantDemotionFirst(Request{Kind: RequestShutdown}) },
	"a replica stops beside its primary": func(c *cloneCase) {
		c.request(Request{Kind: RequestOfflineResource, Object: "i1"})
		c.want("offline:i1@1")
	},
}

func (c *cloneCase) wantDemotionFirst(r Request) {
	c.t.Helper()
	c.request(r)
	if slices.Index(c.done, "offline:role@2") != 1 || len(c.done) != 5 {
		c.t.Fatalf("the nodes did %v", c.done)
	}
}

func TestCloneWithRecord(t *testing.T) {
	for name, run := range recordCases {
		t.Run(name, func(t *testing.T) { run(newRecordCase(t)) })
	}
}
