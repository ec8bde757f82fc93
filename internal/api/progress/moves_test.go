package progress

import (
	"slices"
	"testing"
	"time"

	"clusd/internal/api/clones"
	"clusd/internal/api/health"
)

// fakeGroups is a cluster with no work left, unless it is busy.
type fakeGroups struct {
	list     []Group
	busy     bool
	followed int
}

type fakeGroup struct {
	idle
	busy bool
}

func (g fakeGroup) Work() (Work, error) { return Work{Busy: g.busy}, nil }

func (f *fakeGroups) Groups() ([]Group, error) { return slices.Clone(f.list), nil }

func (f *fakeGroups) Follow(g Group, use func(Source) error) error {
	f.followed++
	return use(fakeGroup{idle(g.Position), f.busy})
}

func TestMovesOfDrain(t *testing.T) {
	at := func(name, state, node string) Group { return Group{name, name, Position{State: state, Node: node}} }
	instance := []clones.Clone{{Instances: []clones.Instance{{Member: clones.Member{Group: "db-N1"}}}}}
	for name, c := range map[string]struct {
		before, after Group
		busy          bool
		want          health.Result
		cause         string
	}{
		"started":       {before: at("g", "Online", "N1"), after: at("g", "Online", "N2"), want: health.Reached},
		"starting":      {before: at("g", "Online", "N1"), after: at("g", "Pending", "N2"), cause: `group "g" is Pending on N2`},
		"to be started": {before: at("g", "Online", "N1"), after: at("g", "Offline", "N2"), busy: true, cause: `group "g" is Offline on N2`},
		"failing over":  {before: at("g", "Online", "N1"), after: at("g", "Failed", "N2"), busy: true, cause: `group "g" is Failed on N2`},
		"failed":        {before: at("g", "Online", "N1"), after: at("g", "Failed", "N2"), want: health.Failed, cause: `group "g" is Failed on N2`},
		"back":          {before: at("g", "Online", "N1"), after: at("g", "Online", "N1"), want: health.Failed, cause: `group "g" is Online on N1 again`},
		"stopped":       {before: at("g", "Online", "N1"), after: at("g", "Offline", "N2"), want: health.Reached},
		"failed before": {before: at("g", "Failed", "N1"), after: at("g", "Failed", "N2"), want: health.Reached},
		"not moved":     {before: at("g", "Online", "N3"), after: at("g", "Failed", "N3"), want: health.Reached},
		"an instance":   {before: at("db-N1", "Online", "N1"), after: at("db-N1", "Online", "N1"), want: health.Reached},
		"deleted":       {before: at("g", "Online", "N1"), after: at("other", "Failed", "N2"), want: health.Reached},
	} {
		now := time.Now()
		moves, source := Moves{Deadline: now.Add(time.Minute)}, &fakeGroups{list: []Group{c.after}, busy: c.busy}
		moves.AddDrained("n1", []Group{c.before}, instance)
		var r Report
		for _, later := range []time.Duration{0, time.Second} {
			var err error
			if r, err = moves.Observe(Drain("Paused", drainCompleted), source, now.Add(later)); err != nil {
				t.Fatal(err)
			}
		}
		if r.Result != c.want || r.Cause != c.cause {
			t.Errorf("%s: result %d, cause %q", name, r.Result, r.Cause)
		}
		if name == "started" && source.followed != 1 {
			t.Errorf("a group that runs on its new node has cost %d questions", source.followed)
		}
	}
}
