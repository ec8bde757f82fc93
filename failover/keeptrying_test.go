package failover

import (
	"strings"
	"testing"
	"time"
)

// TestKeepTryingForDays lets a service exit after each start for two days. It must always be tried
// again soon, visit each node once, and then leave its group and the history alone.
func TestKeepTryingForDays(t *testing.T) {
	config := new(Config).clone()
	for _, line := range []string{"node n1 n2 n3", "group G", "resource disk G online", "resource a G online keepTrying=1"} {
		if err := configure(&config, strings.Fields(line)); err != nil {
			t.Fatal(err)
		}
	}
	x := newSeries(&config)
	for x.now < 48*time.Hour {
		l := x.s.Live.Resources["a"]
		switch {
		case l.State == ResourceOnline:
			x.now += 5 * time.Second
			x.step(Event{Kind: EventHealth, Resource: "a", Node: l.At.Node, Incarnation: 1, Number: l.Run, Outcome: OutcomeFailed})
		case l.RestartAt == 0 || l.RestartAt > x.now+longestPause:
			t.Fatalf("at %v the next attempt is at %v", x.now, l.RestartAt)
		default:
			x.now = l.RestartAt
			x.step(Event{Kind: EventTick})
		}
	}
	if x.moves != 3 || x.diskStarts != 3 || x.notes > 20 {
		t.Errorf("%d placements, %d starts of the healthy member and %d notes", x.moves, x.diskStarts, x.notes)
	}
}

// series is a cluster whose actions all succeed at once.
type series struct {
	s                        *State
	now                      time.Duration
	moves, diskStarts, notes int
}

func newSeries(config *Config) *series {
	x := &series{s: &State{}, now: time.Second}
	x.step(Event{Kind: EventConfig, Config: config})
	for _, n := range []uint32{1, 2, 3} {
		x.step(Event{Kind: EventNodeUp, Node: n, Incarnation: 1})
	}
	return x
}

func (x *series) step(e Event) {
	e.At = x.now
	for _, a := range Step(x.s, e) {
		result := Event{Kind: EventResult, Resource: a.Resource, Node: a.Place.Node, Incarnation: 1, Number: a.Number, Outcome: OutcomeStopped}
		switch a.Kind { //nolint:exhaustive // the others have no result, and are not counted
		case ActionMoved:
			x.moves++
		case ActionNote:
			x.notes++
		case ActionOnline:
			x.diskStarts += int(bit(a.Resource == "disk"))
			result.Outcome = OutcomeOnline
			x.step(result)
		case ActionOffline, ActionTerminate:
			x.step(result)
		}
	}
}
