package failover

import (
	"slices"
	"strings"
	"testing"
	"time"
)

// wantChanges checks the lists of the notices of the last step. Equal neighbours count once.
func (c *cloneCase) wantChanges(want ...string) {
	c.t.Helper()
	if got := slices.Compact(c.changes); !slices.Equal(got, want) {
		c.t.Fatalf("the notices had\n%s\nand not\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

// crash reports a failed check of an instance, and lets its RestartDelay pass.
func (c *cloneCase) crash(n uint32) {
	c.step(Event{Kind: EventHealth, Node: n, Incarnation: uint64(n), Resource: instanceID(n), Number: c.s.Live.Resources[instanceID(n)].Run, Outcome: OutcomeFailed})
	c.wait(time.Second)
}

// wait lets time pass, and adds what happens to the record of the last step.
func (c *cloneCase) wait(d time.Duration) {
	done, changes := c.done, c.changes
	c.step(Event{Kind: EventTick, At: c.s.Now + d})
	c.done, c.changes = append(done, c.done...), append(changes, c.changes...)
}

// A Change prints as {active promoted demote stop start promote}. The lists are those that
// crm_simulate gives for the same events.
func TestCloneChanges(t *testing.T) {
	c := newCloneCase(t, true)
	c.request(Request{Kind: RequestMoveGroupTo, Object: "primary", Node: 1})
	c.wantChanges("{[1 2 3] [2] [2] [] [] [1]}")
	c.crash(3)
	c.want("pre-stop[3] terminate:i3@3 post-stop[3] pre-start[3] online:i3@3 post-start[3]")
	c.wantChanges("{[1 2 3] [1] [] [3] [3] []}")
	c.request(Request{Kind: RequestOfflineClone, Object: "db"})
	c.wantChanges("{[1 2 3] [1] [1] [1 2 3] [] []}")
	c.request(Request{Kind: RequestOnlineClone, Object: "db"})
	c.wantChanges("{[] [] [] [] [1 2 3] [2]}")
	c.step(Event{Kind: EventNodeDown, Node: 2, Incarnation: 2})
	c.wantChanges("{[1 2 3] [2] [2] [2] [] [3]}")
	if p := c.s.cloneLive("db").Progress; p != nil {
		t.Errorf("the change has not ended: %+v", p)
	}
}

func TestCloneRecoversInPlace(t *testing.T) {
	c := newCloneCase(t, true)
	c.crash(2)
	c.want("offline:address@2 pre-demote[2] offline:role@2 post-demote[2] pre-stop[2] terminate:i2@2 post-stop[2] " +
		"pre-start[2] online:i2@2 post-start[2] pre-promote[2] online:role@2 online:address@2 post-promote[2]")
	c.wantChanges("{[1 2 3] [2] [2] [2] [2] [2]}")
	if want := []string{"pre-demote", "post-demote", "pre-stop", "post-start"}; !slices.Equal(c.heard[2][:4], want) {
		t.Errorf("the failed instance heard %v", c.heard[2])
	}

	c.crash(2) // its restarts are used up
	c.wantChanges("{[1 2 3] [2] [2] [2] [] [3]}")
}

// The restart of a failed primary follows the promotion of a better instance, as a change of its own.
func TestCloneFailsOverBeforeRestart(t *testing.T) {
	c := newCloneCase(t, true)
	c.step(c.score(3, 99))
	c.crash(2)
	c.wantChanges("{[1 2 3] [2] [2] [2] [] [3]}", "{[1 3] [3] [] [] [2] []}")
}

func TestCloneRecoveryFails(t *testing.T) {
	c := newCloneCase(t, true)
	c.refuses = func(r string, kind ActionKind) bool { return r == "i2" && kind == ActionOnline }
	c.crash(2)
	c.wantChanges("{[1 2 3] [2] [2] [2] [2] [2]}", "{[1 2 3] [2] [2] [2] [] [3]}")
}

func TestCloneSwitchoverIsRefused(t *testing.T) {
	c := newCloneCase(t, true)
	c.step(c.score(3, 99)) // the old primary need not have the best score
	c.refuses = func(r string, kind ActionKind) bool {
		return r == "role" && kind == ActionOnline && c.s.Live.Groups["primary"].Owner == 1
	}
	c.request(Request{Kind: RequestMoveGroupTo, Object: "primary", Node: 1})
	c.want("offline:address@2 pre-demote[2] offline:role@2 post-demote[2] pre-promote[1] online:role@1 terminate:role@1 " +
		"pre-promote[2] online:role@2 online:address@2 post-promote[2]")
	c.wantChanges("{[1 2 3] [2] [2] [] [] [1]}", "{[1 2 3] [2] [2] [] [] [2]}")
}

// The next candidate of an overtaken switchover is still told of the demotion.
func TestCloneSwitchoverLosesTarget(t *testing.T) {
	c := newCloneCase(t, true)
	c.step(c.score(3, 99))
	c.refuses = func(r string, kind ActionKind) bool {
		if r == "role" && kind == ActionOffline {
			Step(c.s, Event{Kind: EventNodeDown, Node: 1, Incarnation: 1})
			Step(c.s, c.score(2, -1))
		}
		return false
	}
	c.request(Request{Kind: RequestMoveGroupTo, Object: "primary", Node: 1})
	c.wantChanges("{[1 2 3] [2] [2] [] [] [1]}", "{[1 2 3] [2] [2] [1] [] [3]}")
}

// hangStart restarts an instance, and answers everything but its start.
func (c *cloneCase) hangStart(n uint32) {
	c.hangs = func(r string, kind ActionKind) bool { return r == instanceID(n) && kind == ActionOnline }
	c.s.Config.Resources[instanceID(n)].PendingTimeout = 180_000
}

func TestClonePromotionOvertakesStart(t *testing.T) {
	c := newCloneCase(t, true)
	c.hangStart(1)
	c.crash(1)
	c.step(Event{Kind: EventNodeDown, Node: 2, Incarnation: 2})
	c.want("pre-demote[2] post-demote[2] pre-stop[2] post-stop[2] terminate:i1@1 pre-promote[3] online:role@3 online:address@3 post-promote[3] pre-start[1]")
	c.wantChanges("{[2 3] [2] [2] [2] [] [3]}", "{[3] [3] [] [] [1] []}")
}

func TestCloneFirstPromotionWaitsBriefly(t *testing.T) {
	for _, notify := range []bool{false, true} {
		c := newCloneCase(t, notify)
		c.request(Request{Kind: RequestOfflineClone, Object: "db"})
		c.hangStart(1)
		if c.request(Request{Kind: RequestOnlineClone, Object: "db"}); c.s.online("role") {
			t.Error("the first promotion did not wait")
		}
		if at, _ := c.s.Next(); at != c.s.Now+gatherTime {
			t.Errorf("the next tick is at %v", at)
		}
		if c.wait(gatherTime); !c.s.online("role") {
			t.Errorf("with notify=%v, the nodes did %v", notify, c.done)
		}
	}
}

func TestCloneReplicasStopFirst(t *testing.T) {
	c := newCloneCase(t, true)
	c.s.Config.Clones["db"].ReplicasStopFirst = true
	c.request(Request{Kind: RequestOfflineClone, Object: "db"})
	c.want("offline:address@2 pre-stop[1 3] offline:i1@1 offline:i3@3 post-stop[1 3] pre-demote[2] offline:role@2 post-demote[2] pre-stop[2] offline:i2@2")
	c.wantChanges("{[1 2 3] [2] [] [1 3] [] []}", "{[2] [2] [2] [2] [] []}")
}

// An older leader leaves a transition without a change, and no progress.
func TestCloneContinuesOlderTransition(t *testing.T) {
	c := newCloneCase(t, true)
	c.hangs = func(r string, _ ActionKind) bool { return r == "role" }
	c.request(Request{Kind: RequestMoveGroupTo, Object: "primary", Node: 1})
	l := c.s.cloneLive("db")
	l.Progress, l.Transition.Change = nil, nil
	c.s, c.hangs = mustReload(c.s), nil
	c.step(Event{Kind: EventTick})
	c.want("offline:role@2 pre-demote[2] post-demote[2] pre-promote[1] online:role@1 online:address@1 post-promote[1]")
	c.wantChanges("{[1 2 3] [2] [2] [] [] [1]}")
}

// A paused node cannot be promoted. If all others are refused in its drain, it is once it is resumed.
func TestCloneDrainIsRefused(t *testing.T) {
	c := newCloneCase(t, true)
	c.refuses = func(r string, kind ActionKind) bool {
		return r == "role" && kind == ActionOnline && c.s.Live.Groups["primary"].Owner != 2
	}
	c.request(Request{Kind: RequestPauseNode, Node: 2, Drain: true})
	for range 5 {
		c.wait(time.Second)
	}
	for _, lists := range c.changes {
		if !strings.HasPrefix(lists, "{[1 2 3] [2] [2] [] [] ") {
			t.Errorf("a candidate was not told of the switchover: %s", lists)
		}
	}
	c.request(Request{Kind: RequestResumeNode, Node: 2})
	if c.wait(time.Second); !c.s.online("role") {
		t.Errorf("the nodes did %v:\n%s", c.done, whyText(c.s, "primary"))
	}
}
