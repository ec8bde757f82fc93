package failover

import (
	"slices"
	"strings"
	"testing"
	"time"
)

const detection = 10 * time.Second

// newLineageCase returns a settled clone whose primary is n2. n3 has the next best score.
func newLineageCase(t *testing.T, notify bool) *cloneCase {
	t.Helper()
	c := newCloneCase(t, notify)
	c.s.Config.Clones["db"].DetectionTime = uint32(detection.Milliseconds())
	return c
}

func (c *cloneCase) down(nodes ...uint32) {
	for _, n := range nodes {
		c.step(Event{Kind: EventNodeDown, Node: n, Incarnation: uint64(n), Expired: true})
	}
}

// up starts nodes again. They keep their incarnation, which the other helpers derive from their id.
func (c *cloneCase) up(nodes ...uint32) {
	for _, n := range nodes {
		if l := c.s.Live.Nodes[n]; l != nil {
			l.Incarnation = 0
		}
		c.step(Event{Kind: EventNodeUp, Node: n, Incarnation: uint64(n)})
	}
}

// powerCut ends all nodes, and keeps only the configuration.
func (c *cloneCase) powerCut() {
	config := c.s.Config.clone()
	c.s = &State{Now: c.s.Now}
	c.step(Event{Kind: EventConfig, Config: &config})
}

func (c *cloneCase) name(n uint32) uint32 {
	return c.request(Request{Kind: RequestNamePrimary, Object: "db", Node: n})
}

func (c *cloneCase) reconfigure(change func(*Config)) {
	config := c.s.Config.clone()
	change(&config)
	c.step(Event{Kind: EventConfig, Config: &config})
}

func (c *cloneCase) wantPrimary(want uint32) {
	c.t.Helper()
	got := NodeNone
	if c.s.online("role") {
		got = c.s.nodeOf("role")
	}
	if got != want {
		c.t.Fatalf("the primary is n%d, not n%d: %+v; %s", got, want, c.s.succession("db"), c.s.Live.Resources["role"].Waits)
	}
}

func (c *cloneCase) wantNoPrimary(text string) {
	c.t.Helper()
	if c.wantPrimary(NodeNone); !strings.Contains(c.s.Live.Resources["role"].Waits, text) {
		c.t.Fatalf("the role waits because %q, which lacks %q", c.s.Live.Resources["role"].Waits, text)
	}
}

var lineageCases = map[string]func(c *cloneCase){
	"a replica that was away waits for the last primary": func(c *cloneCase) {
		c.down(1, 3, 2)
		c.up(3)
		c.wantNoPrimary("it waits for n2 (the last primary: keep its data); n1 may only be rebooting")
		if at, _ := c.s.Next(); at > c.s.Now+rebootTime || at == 0 {
			c.t.Fatalf("the next tick is at %v", at)
		}
		c.wait(rebootTime)
		c.wantNoPrimary("it waits for n2 (the last primary: keep its data); to name another instance, and lose the writes that it lacks: clusctl clone promote db NODE")
		c.up(2)
		c.wantPrimary(2)
	},
	"the loss of a replica is noticed after that of the primary": func(c *cloneCase) {
		c.step(c.score(1, -1))
		c.step(c.score(3, -1))
		c.down(2, 3)
		c.up(3)
		c.wantNoPrimary("it waits for n2 (the last primary: keep its data) or n1;")
	},
	"a replica that has outlived the primary may restart": func(c *cloneCase) {
		c.step(c.score(1, -1))
		c.step(c.score(3, -1))
		c.down(2)
		c.wait(detection)
		c.down(3)
		c.up(3)
		c.wantPrimary(3)
	},
	"a new replica counts once the primary has outlived its start": func(c *cloneCase) {
		c.down(1, 3)
		c.up(1)
		c.wait(detection / 2)
		c.up(3)
		c.wait(detection / 2)
		c.down(2)
		c.wantPrimary(1)
	},
	"a new replica is not reported as able to take over": func(c *cloneCase) {
		unfit := func() string {
			x := NewInspector(&c.s.Config)
			x.Look(c.s.Live, c.s.Now)
			return x.Standbys("primary")[1].Unfit
		}
		c.down(3)
		c.up(3)
		early := unfit()
		c.wait(detection)
		if late := unfit(); early != "has only just started" || late != "" {
			c.t.Errorf("n3 is unfit: at first %q, later %q", early, late)
		}
	},
	"a new replica may be the target of a switchover": func(c *cloneCase) {
		c.down(3)
		c.up(3)
		c.request(Request{Kind: RequestMoveGroupTo, Object: "primary", Node: 3})
		c.wantPrimary(3)
	},
	"a power cut keeps the replicas": func(c *cloneCase) {
		c.powerCut()
		c.up(1)
		c.wantPrimary(1)
	},
	"a power cut keeps no replica that was away": func(c *cloneCase) {
		c.down(3)
		c.wait(detection)
		c.powerCut()
		c.up(3)
		c.wantNoPrimary("it waits for n2 (the last primary: keep its data) or n1;")
	},
	"a power cut keeps no replica just after another has left": func(c *cloneCase) {
		c.request(Request{Kind: RequestLeaveNode, Node: 3})
		c.powerCut()
		c.up(1)
		c.wantNoPrimary("it waits for n2 (the last primary: keep its data);")
	},
	"after an orderly stop that began with the replicas, another primary must be named": func(c *cloneCase) {
		c.s.Config.Clones["db"].ReplicasStopFirst = true
		c.request(Request{Kind: RequestOfflineClone, Object: "db"})
		c.down(2)
		c.request(Request{Kind: RequestOnlineClone, Object: "db"})
		c.wantNoPrimary("it waits for n2")
		c.name(1)
		c.wantPrimary(1)
	},
	"a promotion without a result may have taken place": func(c *cloneCase) {
		c.down(1)
		c.hangs = func(r string, _ ActionKind) bool { return r == "role" || r == "address" }
		c.down(2, 3)
		c.hangs = nil
		if c.up(2); c.s.Config.Clones["db"].Notify { // n3 has answered a notice
			c.wantNoPrimary("it waits for n3 (the last primary")
			return
		}
		c.up(3)
		c.wantNoPrimary("no instance is known to have the latest data")
	},
	"a failed promotion may have taken place": func(c *cloneCase) {
		c.down(1)
		c.refuses = func(r string, kind ActionKind) bool { return r == "role" && kind == ActionOnline }
		c.down(2, 3)
		c.refuses = nil
		c.up(2)
		c.wantNoPrimary("it waits for n3 (the last primary")
	},
	"an older record in the registry is replaced": func(c *cloneCase) {
		old := c.s.Config.Clones["db"].Lineage
		c.down(2)
		c.reconfigure(func(config *Config) { config.Clones["db"].Lineage = old })
		c.powerCut()
		c.up(2)
		c.wantNoPrimary("it waits for n3")
	},
	"a clone that is created again starts afresh": func(c *cloneCase) {
		c.down(1, 3, 2)
		c.reconfigure(func(config *Config) { config.Clones["db"].ID, config.Clones["db"].Lineage = "new", Lineage{} })
		c.up(1)
		c.wantPrimary(1)
	},
	"the new instance of the last primary's node inherits nothing": func(c *cloneCase) {
		c.down(1, 3, 2)
		c.reconfigure(func(config *Config) {
			delete(config.Resources, "i2")
			config.Clones["db"].Instances[2] = addCloneResource(config, "joined", "g2", false).Name
		})
		c.up(2)
		c.step(c.score(2, 99))
		c.wantNoPrimary("no instance is known to have the latest data")
	},
	"a clone of an earlier version fails over": func(c *cloneCase) {
		c.s.cloneLive("db").Succession, c.s.Config.Clones["db"].Lineage = nil, Lineage{}
		c.step(Event{Kind: EventTick})
		if got := c.s.Config.Clones["db"].Lineage; got.Primary != "i2" || !slices.Equal(got.Heirs, []string{"i1", "i3"}) {
			c.t.Errorf("the stored lineage is %+v", got)
		}
		c.down(2)
		c.wantPrimary(3)
	},
	"scores decide while an older node may lead": func(c *cloneCase) {
		c.reconfigure(func(config *Config) { config.Clones["db"].NoLineage, config.Clones["db"].Lineage = true, Lineage{} })
		c.down(1, 3, 2)
		c.up(1)
		if c.wantPrimary(1); c.s.Config.Clones["db"].Lineage.Primary != "" {
			c.t.Error("a lineage was stored")
		}
	},
	"promoteByScore turns the rule off": func(c *cloneCase) {
		c.down(1, 3, 2)
		c.up(1)
		c.reconfigure(func(config *Config) { config.Clones["db"].PromoteByScore = true })
		c.wantPrimary(1)
	},
	"a deleted score demotes": func(c *cloneCase) {
		c.step(Event{Kind: EventScores, Node: 2, Incarnation: 2})
		c.wantPrimary(3)
	},
	"a named instance needs no score until it has had one": func(c *cloneCase) {
		c.step(c.score(1, -1))
		c.name(1)
		c.wantPrimary(1)
		c.step(c.score(1, 0))
		c.wantPrimary(1)
		c.step(c.score(1, -1))
		c.wantPrimary(2)
	},
	"an instance that cannot be promoted is not named": func(c *cloneCase) {
		c.down(1)
		c.request(Request{Kind: RequestPauseNode, Node: 3})
		for n, want := range map[uint32]uint32{1: CodeInvalidState, 2: CodeOK, 3: CodeInvalidState, 4: CodeNodeNotFound} {
			if code := c.name(n); code != want || c.done != nil {
				c.t.Errorf("naming n%d returned %d, and the nodes did %v", n, code, c.done)
			}
		}
	},
}

func TestCloneLineage(t *testing.T) {
	for name, script := range lineageCases {
		t.Run(name, func(t *testing.T) {
			script(newLineageCase(t, false))
			script(newLineageCase(t, true))
		})
	}
}

// The replicas that stop after the demotion have all data.
func TestCloneOrderlyStopKeepsHeirs(t *testing.T) {
	c := newLineageCase(t, true)
	c.request(Request{Kind: RequestOfflineClone, Object: "db"})
	c.down(2)
	c.request(Request{Kind: RequestOnlineClone, Object: "db"})
	c.wantPrimary(3)
}
