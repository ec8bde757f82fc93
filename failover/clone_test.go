package failover

import (
	"fmt"
	"strings"
	"testing"
)

// cloneCase runs a clone on three nodes whose actions all succeed, and records what they do.
type cloneCase struct {
	t    *testing.T
	s    *State
	done []string
	// refuses makes an action fail.
	refuses func(r string, kind ActionKind) bool
	// hangs keeps an action from ending.
	hangs func(r string, kind ActionKind) bool

	changes []string            // the lists of each notice in done
	heard   map[uint32][]string // the notices that each node has got since the last event but a tick
}

// newCloneCase starts a clone whose instances get the scores 10, 30 and 20 as they start.
func newCloneCase(t *testing.T, notify bool) *cloneCase {
	t.Helper()
	c := &cloneCase{t: t, s: &State{Now: 1}}
	config := cloneConfig(3, 1, notify)
	for _, r := range config.Resources {
		r.Online = false
	}
	Step(c.s, Event{Kind: EventConfig, Config: config})
	for n := uint32(1); n <= 3; n++ {
		Step(c.s, Event{Kind: EventNodeUp, Node: n, Incarnation: uint64(n)})
	}
	c.request(Request{Kind: RequestOnlineClone, Object: "db"})
	return c
}

func (c *cloneCase) request(r Request) (code uint32) {
	r.ID = "asked"
	for _, a := range c.step(Event{Kind: EventRequest, Request: &r}) {
		if a.Kind == ActionReply {
			code = a.Code
		}
	}
	return code
}

func (c *cloneCase) score(n uint32, score int32) Event {
	return Event{Kind: EventScores, Node: n, Incarnation: uint64(n), Scores: map[string]int32{"db": score}}
}

// step applies an event and all its consequences, and returns the actions of the event itself.
func (c *cloneCase) step(first Event) []Action {
	if c.done, c.changes = nil, nil; first.Kind != EventTick {
		c.heard = map[uint32][]string{}
	}
	actions := Step(c.s, first)
	var notice uint64
	for e, ok := c.next(); ok; e, ok = c.next() {
		if t := c.s.cloneLive("db").Transition; e.Kind == EventNotified {
			c.heard[e.Node] = append(c.heard[e.Node], map[bool]string{false: "pre-", true: "post-"}[t.Done]+string(t.Operation))
		}
		if t := c.s.cloneLive("db").Transition; e.Kind == EventNotified && t.Number != notice {
			notice, c.changes = t.Number, append(c.changes, fmt.Sprint(*t.Change))
			c.done = append(c.done, fmt.Sprintf("%s-%s%v", map[bool]string{false: "pre", true: "post"}[t.Done], t.Operation, t.Nodes))
		} else if e.Kind == EventResult {
			kind := c.s.Live.Resources[e.Resource].Op.Kind
			c.done = append(c.done, fmt.Sprintf("%s:%s@%d", kind, e.Resource, e.Node))
			if c.refuses != nil && c.refuses(e.Resource, kind) {
				e.Outcome = OutcomeFailed
			} else if kind == ActionOnline && e.Resource == instanceID(e.Node) {
				Step(c.s, c.score(e.Node, []int32{0, 10, 30, 20}[e.Node]))
			}
		}
		Step(c.s, e)
	}
	return actions
}

// next returns the next good result, except those of actions that hang.
func (c *cloneCase) next() (Event, bool) {
	s := c.s.Clone()
	for r, l := range s.Live.Resources {
		if l.Op != nil && c.hangs != nil && c.hangs(r, l.Op.Kind) {
			l.Op = nil
		}
	}
	return goodResult(s)
}

func (c *cloneCase) want(done string) {
	c.t.Helper()
	if got := strings.Join(c.done, " "); got != done {
		c.t.Fatalf("the nodes did\n%s\nand not\n%s", got, done)
	}
}

func TestCloneNotifications(t *testing.T) {
	c := newCloneCase(t, true)
	c.want("online:i1@1 online:i2@2 online:i3@3 post-start[1 2 3] pre-promote[2] online:role@2 online:address@2 post-promote[2]")
	c.request(Request{Kind: RequestMoveGroupTo, Object: "primary", Node: 1}) // its low score does not undo the request
	c.want("offline:address@2 pre-demote[2] offline:role@2 post-demote[2] pre-promote[1] online:role@1 online:address@1 post-promote[1]")
	c.step(Event{Kind: EventNodeDown, Node: 1, Incarnation: 1})
	c.want("pre-demote[1] post-demote[1] pre-stop[1] post-stop[1] pre-promote[2] online:role@2 online:address@2 post-promote[2]")
	c.request(Request{Kind: RequestOfflineClone, Object: "db"})
	c.want("offline:address@2 pre-demote[2] offline:role@2 post-demote[2] pre-stop[2 3] offline:i2@2 offline:i3@3")
}

// An agent may stop its instance in order to demote it. A clone that goes offline still ends Offline.
func TestInstanceFailsWhileGoingOffline(t *testing.T) {
	c := newCloneCase(t, true)
	run := c.s.Live.Resources["i2"].Run
	Step(c.s, Event{Kind: EventRequest, Request: &Request{ID: "asked", Kind: RequestOfflineClone, Object: "db"}})
	c.step(Event{Kind: EventHealth, Node: 2, Incarnation: 2, Resource: "i2", Number: run, Outcome: OutcomeFailed})
	if l := c.s.Live.Resources["i2"]; l.State != ResourceOffline || l.At != nil {
		t.Errorf("the instance is %v at %v", l.State, l.At)
	}
}

func TestCloneScores(t *testing.T) {
	c := newCloneCase(t, false)
	c.step(c.score(1, 99))
	c.want("")
	c.step(c.score(2, -1))
	c.want("offline:address@2 offline:role@2 online:role@1 online:address@1")
	if code := c.request(Request{Kind: RequestMoveGroupTo, Object: "primary", Node: 2}); code != CodeNotResourceOwner {
		t.Errorf("a move to a negative score returned %d", code)
	}
	c.step(c.score(3, -1))
	c.step(c.score(1, -1))
	if waits := c.s.Live.Resources["role"].Waits; !strings.Contains(waits, "n3: its promotion score is negative") {
		t.Errorf("the role waits because %q", waits)
	}
	c.step(c.score(3, 0))
	c.want("online:role@3 online:address@3")
}

func TestCloneFailures(t *testing.T) {
	c := newCloneCase(t, false)
	c.request(Request{Kind: RequestFailResource, Object: "i2"})
	c.want("offline:address@2 terminate:role@2 terminate:i2@2 online:role@3 online:address@3")
	if l := c.s.Live.Groups["primary"]; l.Failovers != nil {
		t.Errorf("the failure of an instance counts against the role: %v", l.Failovers)
	}

	c.refuses = func(r string, kind ActionKind) bool {
		return r == "role" && kind != ActionOnline && c.s.Live.Resources["i3"].At != nil
	}
	c.request(Request{Kind: RequestMoveGroup, Object: "primary"})
	c.want("offline:address@3 offline:role@3 terminate:role@3 terminate:i3@3 terminate:role@3 online:role@1 online:address@1")
}

func TestCloneOnlineResetsFailovers(t *testing.T) {
	c := newCloneCase(t, false)
	c.request(Request{Kind: RequestOfflineGroup, Object: "primary"})
	c.s.Live.Groups["primary"].Failovers = remember(nil, c.s.Now)
	c.request(Request{Kind: RequestOnlineClone, Object: "db"})
	if l := c.s.Live.Groups["primary"]; l.Failovers != nil {
		t.Errorf("the failovers are %v", l.Failovers)
	}
}

// An agent may refuse a promotion and name a better instance.
func TestCloneOutvoted(t *testing.T) {
	c := newCloneCase(t, false)
	c.refuses = func(r string, kind ActionKind) bool {
		refused := r == "role" && kind == ActionOnline && c.s.Live.Groups["primary"].Owner == 3
		if refused {
			Step(c.s, c.score(1, 25))
		}
		return refused
	}
	c.step(Event{Kind: EventNodeDown, Node: 2, Incarnation: 2})
	c.want("online:role@3 terminate:role@3 online:role@1 online:address@1")
	if l := c.s.Live.Groups["primary"]; l.Failovers != nil || l.Earlier != nil {
		t.Errorf("the election counts as a failure: %+v", l)
	}
}

func TestCloneDrain(t *testing.T) {
	c := newCloneCase(t, false)
	drain := func(n, want uint32) {
		t.Helper()
		if c.request(Request{Kind: RequestPauseNode, Node: n, Drain: true}); c.s.Live.Nodes[n].Drain != want {
			t.Errorf("the drain of n%d has the status %d", n, c.s.Live.Nodes[n].Drain)
		}
	}
	drain(2, DrainCompleted)
	c.want("offline:address@2 offline:role@2 online:role@3 online:address@3")
	c.step(c.score(1, -1))
	drain(3, DrainFailed)
	c.want("")
	c.request(Request{Kind: RequestLeaveNode, Node: 3})
	c.want("offline:address@3 offline:role@3 offline:i3@3")
	if code := c.request(Request{Kind: RequestMoveGroup, Object: "g2"}); code != CodeNotResourceOwner {
		t.Errorf("the move of an instance returned %d", code)
	}
}

// A request to leave applies only to the incarnation that has made it.
func TestLeaveOfEarlierIncarnation(t *testing.T) {
	c := newCloneCase(t, false)
	earlier := c.s.Live.Nodes[3].Incarnation
	now := earlier + 100
	c.step(Event{Kind: EventNodeUp, Node: 3, Incarnation: now})
	for _, from := range []uint64{earlier, now} {
		c.request(Request{Kind: RequestLeaveNode, Node: 3, From: from})
		if stops := c.s.Live.Nodes[3].Vacate != nil; stops != (from == now) {
			t.Errorf("after the request of incarnation %d, incarnation %d stops: %v", from, now, stops)
		}
	}
}

// In maintenance mode an administrator may have started the primary outside of the guardian's reach.
func TestCloneMaintenance(t *testing.T) {
	c := newCloneCase(t, false)
	c.request(Request{Kind: RequestGroupMaintenance, Object: "primary", Value: 1})
	c.step(c.score(2, -1))
	c.want("")
	c.step(c.score(2, 1))
	c.request(Request{Kind: RequestGroupMaintenance, Object: "primary"})
	c.request(Request{Kind: RequestGroupMaintenance, Object: "g2", Value: 1})
	c.s.Config.Cluster.Strays, c.s.Config.Resources["role"].Identity = true, "role"
	c.step(Event{Kind: EventNodeDown, Node: 2, Incarnation: 2, Expired: true})
	c.want("")
	c.request(Request{Kind: RequestOnlineGroup, Object: "primary"})
	c.want("online:role@3 online:address@3")
}

// A step for another group does not visit a settled clone.
func TestCloneIsNotVisited(t *testing.T) {
	c := newCloneCase(t, true)
	config := c.s.Config.clone()
	addCloneResource(&config, "web", "web", false).Clone = ""
	c.step(Event{Kind: EventConfig, Config: &config})
	Step(c.s, Event{Kind: EventRequest, Request: &Request{Kind: RequestOfflineGroup, Object: "web"}})
	if len(c.s.partners) > 0 || len(c.s.Changed.Clones) > 0 {
		t.Errorf("the step concerned %v and %v", c.s.partners, c.s.Changed.Clones)
	}
}
