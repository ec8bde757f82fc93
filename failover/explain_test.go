package failover

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

// tale runs lines of the script language; see script. A line that begins with "+" changes the
// configuration. It returns the final state and all actions.
func tale(t *testing.T, text string) (*script, []Action) {
	t.Helper()
	x := newScript()
	var actions []Action
	step := func(e Event) {
		e.At = x.now
		actions = append(actions, Step(x.s, e)...)
	}
	for item := range strings.SplitSeq(text, ";") {
		line, config := strings.CutPrefix(strings.TrimSpace(item), "+")
		switch {
		case config:
			c := x.s.Config.clone()
			for part := range strings.SplitSeq(line, "/") {
				if err := configure(&c, strings.Fields(part)); err != nil {
					t.Fatalf("%s: %v", part, err)
				}
			}
			step(Event{Kind: EventConfig, Config: &c})
		case line == "settle":
			for e, ok := goodResult(x.s); ok; e, ok = goodResult(x.s) {
				step(e)
			}
		default:
			step(x.mustEvent(t, line))
		}
	}
	return x, actions
}

func (x *script) mustEvent(t *testing.T, line string) Event {
	t.Helper()
	e, err := x.event(strings.Fields(line))
	if err != nil {
		t.Fatalf("%s: %v", line, err)
	}
	if e.Request != nil && e.Request.Kind != RequestLeaveNode {
		e.Request.Who = "ann"
	}
	return e
}

// gOnN1 begins a tale in which the group G runs on n1.
const gOnN1 = "+node n1 n2 n3/group G/resource a G online threshold=0; up n1; up n2; up n3; settle;"

// Each way of placement names the rule that applied, and the reason for and against each node.
func TestWhyNamesTheRule(t *testing.T) {
	const tie = "n2 was chosen because its node ID breaks the tie; "
	for name, tt := range map[string]struct{ tale, rule, considered string }{
		"creation": {"+node n1 n2 n3; up n1; up n2; up n3; +group G defaultOwner=2 preferred=n3", "its DefaultOwner", ""},
		"creation through a node that is down": {
			"+node n1 n2 n3; up n1; up n2; +group G defaultOwner=3 preferred=n2", "has no owner",
			"n2 was chosen because it is a preferred owner; n3: down; n1: not a preferred owner",
		},
		"first online of a manifest": {
			"+node n1 n2 n3; up n1; up n2; up n3; +group G defaultOwner=1 preferred=n3,n2/resource a G; online-group G flags=4", "asks for the best node",
			"n3 was chosen because it comes earlier among the preferred owners; n1: not a preferred owner; n2: less preferred",
		},
		"first online of a resource": {
			"+node n1 n2 n3; up n1; up n2; up n3; +group G defaultOwner=1/resource a G owners=n2; online-resource a flags=8", "asks for the best node",
			"n2 was chosen because no other node qualifies; n1: not a possible owner; n3: not a possible owner",
		},
		"node loss": {
			gOnN1 + "+group H defaultOwner=2; down n1", "the owner is down",
			"n3 was chosen because it has fewer groups; n1: down; n2: has more groups",
		},
		"node loss beside a paused node": {
			gOnN1 + "pause-node n2; down n1", "the owner is down", "n3 was chosen because it is not paused; n1: down; n2: paused",
		},
		"failover":     {gOnN1 + "health a 5", "fails over", tie + "n1: current owner; n3: higher node ID"},
		"drain":        {gOnN1 + "pause-node n1 drain", "is being drained", tie + "n1: current owner; n3: higher node ID"},
		"drain target": {gOnN1 + "pause-node n1 drain target=n3", "is being drained", "n3 was chosen because it is the drain target"},
		"target lost": {
			gOnN1 + "pause-node n1 drain target=n3; down n3", "but n3 could no longer take it",
			"n2 was chosen because no other node qualifies; n1: current owner; n3: down",
		},
		"failback": {
			gOnN1 + "pause-node n3; down n2; +group G preferred=n3,n2 failback; up n2", "allows failback",
			"n2 was chosen because the group prefers it to its owner; n3: paused",
		},
		"named move": {gOnN1 + "move-group-to G n3", "as requested", ""},
		"queued move": {
			gOnN1 + "pause-node n2; set-locked a value=1; move-group G flags=4; resume-node n2; pause-node n3; set-locked a value=0", "as requested",
			"n2 was chosen because no other node qualifies; n1: current owner; n3: paused",
		},
		"repair of a rule": {
			gOnN1 + "+cluster ruleMoves/group H defaultOwner=1 priority=3000/resource b H online; settle; suspect n2; +rule R type=4 groups=G,H",
			"violates the affinity rule R", "n3 was chosen because no other node qualifies; n1: current owner; n2: not renewing its lease",
		},
		"following a group": {
			gOnN1 + "+cluster ruleMoves/group H defaultOwner=1/rule R type=2 groups=G,H; move-group-to H n3", "the group follows",
			"n3 was chosen because no other node qualifies; n1: away from the other groups of the affinity rule R; " +
				"n2: away from the other groups of the affinity rule R",
		},
	} {
		t.Run(name, func(t *testing.T) {
			x, _ := tale(t, tt.tale+"; settle")
			l := x.s.Live.Groups["G"]
			why := l.Why[0].Reason
			if !strings.Contains(why.Rule, tt.rule) || why.Considered != tt.considered {
				t.Errorf("got  %s (%s)\nwant %s (%s)", why.Rule, why.Considered, tt.rule, tt.considered)
			}
			if why.Considered != "" && !strings.HasPrefix(why.Considered, x.s.nodeName(l.Owner)+" was chosen") {
				t.Errorf("the owner is n%d: %s", l.Owner, why.Considered)
			}
		})
	}
}

func TestNodeEvents(t *testing.T) {
	x, actions := tale(t, "+cluster quarantineThreshold=1/node n1 n2; up n1; up n2; pause-node n2; pause-node n2; resume-node n2; pause-node n2 drain;"+
		"tick 1m; down n2; up n2; clear-quarantine n2; leave-node n2; left n2; +node n3; up n3; evict-node n3; +remove n3; left n3")
	var got []string
	for _, a := range actions {
		if a.Event != "" {
			got = append(got, strings.TrimSpace(fmt.Sprintln(a.Name, a.Event, a.Who)))
		}
		if a.Event == NodeStopping && strings.Contains(a.Reason.Cause, "client") {
			t.Errorf("no client has stopped the node: %s", a.Reason.Cause)
		}
	}
	want := []string{
		"n1 up", "n2 up", "n2 paused ann", "n2 resumed ann", "n2 paused ann", "n2 drain-started ann", "n2 drained ann", "n2 lost", "n2 quarantined", "n2 up",
		"n2 quarantine-ended ann", "n2 stopping", "n2 stopped", "n3 joined", "n3 up", "n3 evicting ann", "n3 evicted",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got  %q\nwant %q", got, want)
	}
	if l := x.s.Live.Nodes[2]; l.DownSince < time.Minute || l.DownCause != "clusd was shut down in order" {
		t.Errorf("n2 is down since %v: %s", l.DownSince, l.DownCause)
	}
}

func TestForecastListsOnlyTheChange(t *testing.T) {
	const broken = gOnN1 + "+group R defaultOwner=3/resource r R online; fail r 5 nowhere; settle;"
	for name, tt := range map[string]struct {
		tale, event string
		want        []string // for each group: its name, owner, state, whether it is an outage, and a part of the reason
	}{
		"a retry is due":       {broken + "tick 1s", "pause-node n2 drain", nil},
		"a broken group moves": {broken + "tick 1s", "pause-node n3 drain", []string{"R n2 Failed false|r has failed"}},
		"a failback is due": {
			gOnN1 + "down n2; +group G preferred=n2 failback window=1-2; up n2; tick 30m", "pause-node n3", nil,
		},
		"a move before the failback": {
			gOnN1 + "down n2; +group G preferred=n2 failback window=1-2; up n2; tick 30m", "move-group-to G n3", []string{"G n3 Online false|as requested"},
		},
		"a start is pending": {gOnN1 + "+group H defaultOwner=2/resource b H online", "pause-node n3 drain", nil},
		"no possible owner": {
			gOnN1 + "+resource a G online owners=n1", "down n1", []string{"G n2 Offline true|no node can run it (n1: down; n2: not a possible owner"},
		},
		"maintenance":      {gOnN1 + "group-maintenance G value=1", "down n1", []string{"G n1 Offline true|maintenance mode keeps it on n1"}},
		"an offline group": {gOnN1 + "offline-group G; settle", "down n1", []string{"G n2 Offline false|not meant to be online"}},
	} {
		t.Run(name, func(t *testing.T) {
			x, _ := tale(t, tt.tale)
			x.s.Local = x.local
			f := WhatIf(x.s, nil, x.mustEvent(t, tt.event))
			if len(f.Effects) != len(tt.want) || !f.Settled {
				t.Fatalf("%s", f.words(x.s))
			}
			for i, g := range sortedKeys(f.Effects) {
				end := x.s.standing(g, nil)
				if m, ok := f.Moves[g]; ok {
					end.owner = m[1]
				}
				if state, ok := f.States[g]; ok {
					end.state = state
				}
				want, why, _ := strings.Cut(tt.want[i], "|")
				if got := fmt.Sprintf("%s n%d %s %v", g, end.owner, groupStateName(end.state), f.Effects[g].Outage); got != want || !strings.Contains(f.Effects[g].Why, why) {
					t.Errorf("got %s|%s, want %s", got, f.Effects[g].Why, tt.want[i])
				}
			}
		})
	}
}

// In the middle of random faults, an action without effect has an empty forecast, and an action on
// an independent group names no other group.
func TestForecastOfRandomClusters(t *testing.T) {
	busy := 0 // states in which a group would change by itself
	for seed := range uint64(30) {
		w := newWorld(seed + 1)
		w.after(w.upTo(time.Minute), w.mischief)
		for i := range 8 {
			w.advance(w.now + w.upTo(3*time.Minute))
			for limit := w.now + 10*time.Minute; i%2 == 0 && w.now < limit; w.advance(w.now + time.Second) {
				if _, pending := goodResult(w.s); pending {
					break
				}
			}
			if w.err != nil {
				t.Fatalf("seed %d: %v", seed+1, w.err)
			}
			s, c := w.s.Clone(), w.s.Config.clone()
			g, r := DefaultGroup(), DefaultResource()
			r.Group, r.Online, c.Groups["X"], c.Resources["x"] = "X", true, &g, &r
			Step(s, Event{Kind: EventConfig, At: s.Now, Local: s.Local, Config: &c})
			if actions := s.Clone().play(nil, nil); slices.ContainsFunc(actions, func(a Action) bool { return a.Resource != "" && a.Resource != "x" }) {
				busy++
			}
			ask := func(kind RequestKind, object string) Event {
				return Event{Kind: EventRequest, Request: &Request{ID: "q", Kind: kind, Object: object, Node: 99}}
			}
			for _, e := range []Event{{Kind: EventTick}, {Kind: EventConfig, Config: &s.Config}, ask(RequestPauseNode, ""), ask(RequestMoveGroupTo, "G0")} {
				f := WhatIf(s, nil, e)
				if len(f.Moves)+len(f.States)+len(f.Effects) > 0 || slices.ContainsFunc(f.Actions, func(a Action) bool { return a.Kind != ActionReply }) {
					t.Fatalf("seed %d at %v, %s: %+v", seed+1, s.Now, e.Kind, f)
				}
			}
			f := WhatIf(s, nil, ask(RequestOfflineGroup, "X"))
			if delete(f.Effects, "X"); len(f.Effects) > 0 {
				t.Fatalf("seed %d at %v: taking X offline changes %+v", seed+1, s.Now, f.Effects)
			}
			for n := range s.Config.Nodes {
				checkLoss(t, s, n)
			}
		}
	}
	if busy < 20 {
		t.Errorf("only %d states had work pending", busy)
	}
}

// checkLoss checks that the forecast for the loss of a node explains each group that is not online,
// and promises no start of a resource that has failed.
func checkLoss(t *testing.T, s *State, n uint32) {
	t.Helper()
	f := WhatIf(s, nil, Event{Kind: EventNodeDown, Node: n, Incarnation: incarnationOf(s.Live.Nodes[n])})
	for g, state := range f.States {
		if state != GroupOnline && f.Effects[g].Why == "" {
			t.Errorf("%s would be %s without a reason", g, groupStateName(state))
		}
		for _, r := range s.members(g) {
			if l := s.Live.Resources[r]; state == GroupOnline && l.State == ResourceFailed && !l.Refused && l.ForeignOn == NodeNone &&
				len(s.index.dependents[r]) == 0 {
				t.Errorf("%s would be online although %s has failed", g, r)
			}
		}
	}
}

// The instance on a lost node is no outage, and its primary moves by the scores.
func TestForecastOfAClone(t *testing.T) {
	s := newCloneCase(t, false).s
	f := WhatIf(s, nil, Event{Kind: EventNodeDown, Node: 2, Incarnation: 2})
	if len(f.Effects) != 2 {
		t.Fatalf("%+v", f.Effects)
	}
	for g, e := range f.Effects {
		want := "was chosen because it has a higher promotion score"
		if s.isBound(g) {
			want = "holds the instance of a clone"
		}
		if e.Outage || !strings.Contains(e.Why, want) {
			t.Errorf("%s: %+v", g, e)
		}
	}
}
