package failover

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

// simCheck is the checksum of every simulated health check.
const simCheck = 7

func verdictOf(s *State, r string, state VerdictState) Event {
	l := s.Live.Resources[r]
	e := Event{Kind: EventVerdict, Resource: r, Number: l.Run, Verdict: Verdict{State: state, Check: simCheck}}
	if state != VerdictPassing {
		e.Verdict.Why = "HTTP status 503"
	}
	if l.At != nil {
		e.Node, e.Incarnation = l.At.Node, l.At.Incarnation
	}
	return e
}

func (x *script) verdictEvent(w []string) (Event, error) {
	if w[0] != "started" {
		return verdictOf(x.s, w[1], VerdictState(w[0])), nil
	}
	e, err := x.resourceEvent([]string{"ok", w[1]})
	e.Verdict.State = VerdictStarting
	return e, err
}

// judgeAtRandom gives a verdict on any resource every few minutes. Each becomes a pass in the end.
func (w *world) judgeAtRandom(r *rand.Rand) {
	if w.calm || w.err != nil {
		return
	}
	id := pick(r, sortedKeys(w.s.Config.Resources)...)
	e := verdictOf(w.s, id, pick(r, VerdictPassing, VerdictStarting, VerdictFailing, VerdictOverdue, VerdictOverdue))
	w.feed(e)
	e.Verdict = Verdict{State: VerdictPassing, Check: simCheck}
	w.after(time.Duration(r.Int64N(int64(10*time.Minute))), func() { w.feed(e) })
	w.after(time.Duration(r.Int64N(int64(time.Minute))), func() { w.judgeAtRandom(r) })
}

// Wrong verdicts break no invariant, and keep no group down.
func TestVerdictSimulation(t *testing.T) {
	t.Parallel()
	for seed := range uint64(40) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			w := newWorld(seed)
			w.judgeAtRandom(rand.New(rand.NewPCG(seed, 2)))
			if err := w.run(2); err != nil {
				t.Fatal(err)
			}
		})
	}
}

// defect is what keeps a simulated service from serving on a node.
type defect int

const (
	sound     defect = iota
	mute             // it runs, and fails its check
	unstarted        // its start fails
	exits            // it exits just after its start
)

// simApplication is the group G0 on nodes that may be defective. G0b keeps trying, and has a health check.
type simApplication struct {
	s       *State
	r       *rand.Rand
	defects map[uint32]defect
	seen    map[uint32]bool // the service has been started with the present defect
	moves   int
	blind   func(*State) // a mutant
	log     []string
}

func newApplication(seed uint64, blind func(*State)) *simApplication {
	a := &simApplication{r: rand.New(rand.NewPCG(seed, 3)), defects: map[uint32]defect{}, seen: map[uint32]bool{}, blind: blind}
	a.s = spread(2+a.r.IntN(4), 1, func(c *Config) {
		c.Resources["G0b"].KeepTrying = KeepTryingAlways
		c.Cluster.QuarantineThreshold = 0
	})
	a.step(verdictOf(a.s, "G0b", VerdictPassing))
	a.pass(time.Minute)
	return a
}

func (a *simApplication) owner() uint32 { return a.s.Live.Groups["G0"].Owner }

func (a *simApplication) step(e Event) {
	e.At = max(e.At, a.s.Now)
	for _, action := range Step(a.s, e) {
		if action.Kind == ActionMoved {
			a.moves++
			a.log = append(a.log, fmt.Sprintf("  %v: %+v", a.s.Now, *action.Move))
		}
	}
	if a.blind != nil {
		a.blind(a.s)
	}
}

// pass lets the nodes act for some time.
func (a *simApplication) pass(d time.Duration) {
	for end := a.s.Now + d; a.s.Now < end; {
		if e, ok := a.next(); ok {
			a.step(e)
		} else {
			a.step(Event{Kind: EventTick, At: a.s.Now + 2*time.Second})
		}
	}
}

// next returns what the owner has to report now.
func (a *simApplication) next() (Event, bool) {
	l, d := a.s.Live.Resources["G0b"], a.defects[a.owner()]
	if e, ok := goodResult(a.s); ok {
		if e.Resource == "G0b" && e.Outcome == OutcomeOnline {
			e.Verdict.State, a.seen[a.owner()] = VerdictStarting, true
			if d == unstarted {
				e.Outcome = OutcomeFailed
			}
		}
		return e, true
	}
	if l.State != ResourceOnline {
		return Event{}, false
	}
	failure := Event{Kind: EventHealth, Node: l.At.Node, Incarnation: l.At.Incarnation, Resource: "G0b", Number: l.Run, Outcome: OutcomeFailed}
	switch state := l.Verdict.State; {
	case d == sound:
		return verdictOf(a.s, "G0b", VerdictPassing), state != VerdictPassing
	case d == exits, state == VerdictFailing:
		return failure, true
	case state == VerdictPassing:
		return verdictOf(a.s, "G0b", VerdictFailing), true
	}
	return verdictOf(a.s, "G0b", VerdictOverdue), l.Verdict.State == VerdictStarting && a.s.Now-l.Since >= time.Minute
}

func (a *simApplication) serves() bool {
	return a.s.Service("G0").Serves() && a.defects[a.owner()] == sound
}

func (a *simApplication) standbys() []uint32 {
	return slices.DeleteFunc(slices.Clone(a.s.index.nodes), func(n uint32) bool { return n == a.owner() })
}

// promises reports whether the cluster says that the group would survive the loss of its owner.
func (a *simApplication) promises() bool {
	losses := a.s.losses(surroundings(a.s, func(string) bool { return false }))
	return a.serves() && losses[a.owner()-1].Groups == nil
}

// round makes one change, and checks what follows. All nodes are up before and after it.
func (a *simApplication) round() error {
	const enough = 20 * time.Minute
	standby, from := pick(a.r, a.standbys()...), a.owner()
	mustServe := false
	a.moves = 0
	switch dice := a.r.IntN(10); {
	case dice < 3:
		a.defects[standby], a.seen[standby] = defect(a.r.IntN(4)), false
		a.log = append(a.log, fmt.Sprintf("n%d gets defect %d", standby, a.defects[standby]))
		return nil
	case dice < 6 && a.serves(): // the group must find a sound node, if only its first one
		a.log = append(a.log, fmt.Sprintf("move to n%d", standby))
		a.step(Event{Kind: EventRequest, Request: &Request{ID: "r", Kind: RequestMoveGroupTo, Object: "G0", Node: standby}})
		mustServe = true
	case dice < 7:
		a.defects[from] = defect(a.r.IntN(4))
		a.log = append(a.log, fmt.Sprintf("the owner n%d gets defect %d", from, a.defects[from]))
		mustServe = a.defects[from] == sound
	case a.promises():
		a.log = append(a.log, fmt.Sprintf("n%d is lost", from))
		// The cluster cannot know of a defect that no start has met.
		mustServe = !slices.ContainsFunc(a.standbys(), func(n uint32) bool { return a.defects[n] != sound && !a.seen[n] }) ||
			slices.ContainsFunc(a.standbys(), func(n uint32) bool { return a.defects[n] == sound })
		a.step(Event{Kind: EventNodeDown, Node: from, Incarnation: a.s.Live.Nodes[from].Incarnation})
	}
	a.pass(enough)
	if mustServe && !a.serves() {
		return fmt.Errorf("the group does not serve: %s", a.s.summary())
	}
	if most := len(a.s.index.nodes) + 1; a.moves > most {
		return fmt.Errorf("%d moves", a.moves)
	}
	if !a.s.up(from) {
		a.seen[from] = false
		a.step(Event{Kind: EventNodeUp, Node: from, Incarnation: a.s.Live.Nodes[from].Incarnation + 1})
		a.pass(enough)
	}
	return nil
}

func simulateApplication(seed uint64, blind func(*State)) error {
	a := newApplication(seed, blind)
	for range 25 {
		if err := a.round(); err != nil {
			return fmt.Errorf("seed %d: %w\ndefects %v\n%q", seed, err, a.defects, a.log)
		}
	}
	return nil
}

const applicationSeeds = 60

// A failover ends on a node that serves if there is one, and after a few moves if there is none. A
// node is lost whenever the cluster has just promised to survive that.
func TestServingSimulation(t *testing.T) {
	t.Parallel()
	for seed := range uint64(applicationSeeds) {
		if err := simulateApplication(seed, nil); err != nil {
			t.Fatal(err)
		}
	}
}

func TestServingMutants(t *testing.T) {
	t.Parallel()
	for name, blind := range map[string]func(*State){
		"trust stays on one node": func(s *State) { s.Config.Resources["G0b"].CheckPassed = 0 },
		"setbacks of standbys are forgotten": func(s *State) {
			l := s.Live.Resources["G0b"]
			l.Setbacks = slices.DeleteFunc(l.Setbacks, func(b Setback) bool { return b.Node != s.Live.Groups["G0"].Owner })
		},
		"a search forgets its nodes": func(s *State) {
			if l := s.Live.Groups["G0"]; l.Search != nil {
				l.Search = &Search{Origin: l.Search.Origin, ServesSince: l.Search.ServesSince}
			}
		},
	} {
		seed := uint64(0)
		for seed < applicationSeeds && simulateApplication(seed, blind) == nil {
			seed++
		}
		if seed == applicationSeeds {
			t.Errorf("no seed notices that %s", name)
		}
	}
}
