package failover

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

// answer lets the primary on n2 answer.
func (c *cloneCase) answer(text string) []Action {
	e := c.score(2, 30)
	e.Answers = map[string]string{"db": text}
	return c.step(e)
}

// preparation returns the number of the preparation, and checks that the group still serves.
func (c *cloneCase) preparation() string {
	c.t.Helper()
	l := c.s.Live.Groups["primary"]
	if !l.prepares() || l.State != GroupPending {
		c.t.Fatalf("the group prepares no move: %+v", l)
	}
	c.wantServing()
	return fmt.Sprint(l.Move.Preparation.Number)
}

func (c *cloneCase) wantServing() {
	c.t.Helper()
	for _, r := range []string{"role", "address"} {
		if l := c.s.Live.Resources[r]; l.State != ResourceOnline || l.At.Node != 2 {
			c.t.Fatalf("%s is %+v after %v", r, l, c.done)
		}
	}
}

func (c *cloneCase) wantStay() {
	c.t.Helper()
	c.wantServing()
	if l := c.s.Live.Groups["primary"]; l.Move != nil || l.State != GroupOnline {
		c.t.Fatalf("the group is %+v", l)
	}
}

func newPreparingCase(t *testing.T) *cloneCase {
	t.Helper()
	c := newRecordCase(t)
	c.answer("0")
	return c
}

var moveToThird = Request{Kind: RequestMoveGroupTo, Object: "primary", Node: 3}

// keepApart gives the primary's group a rule that it violates on n2.
func keepApart(c *cloneCase) {
	c.edit(func(config *Config) {
		config.Cluster.RuleMoves = true
		config.Rules = map[string]*RuleConfig{"apart": {Type: RuleDifferentNode, Enabled: true, Groups: []string{"primary", config.Resources["i2"].Group}}}
	})
}

func TestPlannedMovesArePrepared(t *testing.T) {
	ask := func(r Request) func(*cloneCase) { return func(c *cloneCase) { c.request(r) } }
	for name, move := range map[string]struct {
		begin  func(*cloneCase)
		forced bool
	}{
		"to a node":  {ask(moveToThird), false},
		"to any":     {ask(Request{Kind: RequestMoveGroup, Object: "primary"}), false},
		"drain":      {ask(Request{Kind: RequestPauseNode, Node: 2, Drain: true}), false},
		"affinity":   {keepApart, false},
		"overridden": {ask(Request{Kind: RequestMoveGroup, Object: "primary", Flags: MoveIgnoreLock}), true},
		"shutdown":   {ask(Request{Kind: RequestLeaveNode, Node: 2}), true},
		"failback": {func(c *cloneCase) {
			c.edit(func(config *Config) { config.Groups["primary"].PreferredOwners = []uint32{3} })
			c.request(Request{Kind: RequestPauseNode, Node: 3})
			c.request(Request{Kind: RequestResumeNode, Node: 3, Value: FailbackImmediate})
		}, false},
	} {
		t.Run(name, func(t *testing.T) {
			c := newPreparingCase(t)
			move.begin(c)
			number := c.preparation()
			c.answer("1") // that of another move
			c.preparation()
			c.answer(number)
			c.wantPrimary(3)
			c.wantNoFailure()
		})
		t.Run(name+" refused", func(t *testing.T) {
			c := newPreparingCase(t)
			move.begin(c)
			c.pass(time.Second)
			actions := c.answer(c.preparation() + " a slot would be lost")
			if move.forced {
				c.wantPrimary(3)
				return
			}
			c.wantStay()
			if !strings.Contains(fmt.Sprint(actions), "a slot would be lost") {
				t.Errorf("the history lacks the reason: %v", actions)
			}
			if n := c.s.Live.Nodes[2]; name == "drain" && n.Drain != DrainFailed {
				t.Errorf("the drain has the status %d", n.Drain)
			}
		})
	}
}

func TestPreparationDelaysNoEmergency(t *testing.T) {
	fail := func(r string) func(*cloneCase) {
		return func(c *cloneCase) { c.request(Request{Kind: RequestFailResource, Object: r}) }
	}
	crash := func(r string) func(*cloneCase) {
		return func(c *cloneCase) {
			c.step(Event{Kind: EventHealth, Node: 2, Incarnation: 2, Resource: r, Number: c.s.Live.Resources[r].Run, Outcome: OutcomeFailed})
		}
	}
	for name, event := range map[string]func(*cloneCase){
		"the node is lost":      func(c *cloneCase) { c.down(2) },
		"the node is suspect":   func(c *cloneCase) { c.step(Event{Kind: EventLease, Node: 2, Incarnation: 2}) },
		"the instance fails":    fail("i2"),
		"the role fails":        crash("role"),
		"the address fails":     crash("address"),
		"the primary gives up":  func(c *cloneCase) { c.answer("") },
		"the primary is silent": func(c *cloneCase) { at, _ := c.s.Next(); c.step(Event{Kind: EventTick, At: at}) },
		"the score is withdrawn": func(c *cloneCase) {
			e := objection(2, "it hangs")
			e.Answers = map[string]string{"db": "0"}
			c.step(e)
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := newPreparingCase(t)
			c.request(moveToThird)
			c.preparation()
			event(c)
			c.wantPrimary(3)
		})
	}
}

func TestFailoverIsNotPrepared(t *testing.T) {
	c := newPreparingCase(t)
	c.edit(func(config *Config) { config.Resources["address"].RestartThreshold = 0 })
	c.request(Request{Kind: RequestFailResource, Object: "address"})
	c.wantPrimary(3)
}

func TestPreparationLosesItsTarget(t *testing.T) {
	c := newPreparingCase(t)
	c.request(moveToThird)
	c.step(objection(3, "its disk hangs"))
	c.wantStay()

	c.step(c.score(3, 20))
	c.request(Request{Kind: RequestMoveGroup, Object: "primary"})
	first := c.preparation()
	c.down(3)
	c.answer(first)
	c.answer(c.preparation())
	c.wantPrimary(1)
}

func TestPreparedMoveIsCancelled(t *testing.T) {
	c := newPreparingCase(t)
	c.request(moveToThird)
	number := c.preparation()
	if code := c.request(Request{Kind: RequestCancelGroup, Object: "primary"}); code != CodeOK {
		t.Errorf("the cancellation returned %d", code)
	}
	c.answer(number)
	c.wantStay()
}

func TestRefusedDrainCanBeRepeated(t *testing.T) {
	c := newPreparingCase(t)
	drain := Request{Kind: RequestPauseNode, Node: 2, Drain: true}
	c.request(drain)
	c.pass(time.Second)
	c.answer(c.preparation() + " a slot would be lost")
	c.request(drain)
	c.answer(c.preparation())
	c.wantPrimary(3)
}

func TestFollowerServesDuringPreparation(t *testing.T) {
	for _, r := range []Request{moveToThird, {Kind: RequestPauseNode, Node: 2, Drain: true}} {
		c := newPreparingCase(t)
		c.edit(func(config *Config) { addPlain(config, "writers", "writers").Follows = []string{"role"} })
		c.request(Request{Kind: RequestOnlineGroup, Object: "writers"})
		follower := c.s.members("writers")[0]
		c.request(r)
		if l := c.s.Live.Resources[follower]; l.State != ResourceOnline || l.At.Node != 2 {
			t.Fatalf("during a %s, the follower is %+v", r.Kind, l)
		}
		c.answer(c.preparation())
		if l := c.s.Live.Resources[follower]; l.State != ResourceOnline || l.At.Node != 3 {
			t.Fatalf("after a %s, the follower is %+v", r.Kind, l)
		}
	}
}

func TestForecastOfPreparedMove(t *testing.T) {
	c := newPreparingCase(t)
	f := WhatIf(c.s, nil, Event{Kind: EventRequest, Request: &moveToThird})
	if !f.Settled || f.Moves["primary"] != [2]uint32{2, 3} {
		t.Errorf("the forecast is %+v", f)
	}
}

// Only an address that its former owner has released may skip most of its probes.
func TestHandOver(t *testing.T) {
	for _, lost := range []bool{false, true} {
		c := newPreparingCase(t)
		c.request(moveToThird)
		c.hangs = func(_ string, kind ActionKind) bool { return kind == ActionOffline }
		c.answer(c.preparation())
		c.hangs = nil
		if lost {
			c.down(2)
		} else {
			c.pass(time.Second)
		}
		c.wantPrimary(3)
		restartIsHandedOver := func() bool {
			c.hangs = func(_ string, kind ActionKind) bool { return kind == ActionOffline }
			c.request(Request{Kind: RequestRestartResource, Object: "address"})
			c.hangs = nil
			stopped, _ := c.next()
			return slices.ContainsFunc(c.step(stopped), func(a Action) bool { return a.Kind == ActionOnline && a.HandedOver })
		}
		if restartIsHandedOver() == lost {
			t.Errorf("with lost = %v, a start has the wrong mark", lost)
		}
		c.pass(handOverTime)
		if restartIsHandedOver() {
			t.Error("a later start is marked")
		}
	}
}
