package rig

import (
	"cmp"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"clusd/conformance/nodes"
	"clusd/internal/testkit/sequence"
)

// ClockFormat is that of the times in messages, for comparison with the logs.
const ClockFormat = "15:04:05.000"

// Trial is a sequence with a name, which is its seed if it was drawn.
type Trial struct {
	Name string
	sequence.Sequence
}

// Player runs a sequence on a whole cluster. It returns the actions with their times, and the
// errors of all checks.
type Player func(t *testing.T, s sequence.Sequence) (log []string, err error)

// Suite runs trials as subtests. Those of one shape share a cluster.
type Suite struct {
	Draw func(seed uint64) sequence.Sequence
	Form func(t *testing.T, shape sequence.Shape) Player
}

// Parse reads a sequence for real nodes.
func Parse(t *testing.T, line string) sequence.Sequence {
	t.Helper()
	s, err := sequence.Parse(line)
	if err != nil {
		t.Fatalf("%s: %v", line, err)
	}
	if !sequence.RealNodes.CanRun(s) {
		t.Fatalf("%s: only the simulation can run it", line)
	}
	return s
}

// Seed returns the trial of a seed.
func (s Suite) Seed(seed uint64) Trial { return Trial{fmt.Sprint("SEED=", seed), s.Draw(seed)} }

// Play runs the trials of each shape on one cluster.
func (s Suite) Play(t *testing.T, trials []Trial) {
	t.Helper()
	for len(trials) > 0 {
		shape := trials[0].Shape
		s.playAll(t, shape, func() (Trial, bool) {
			at := slices.IndexFunc(trials, func(tr Trial) bool { return tr.Shape == shape })
			if at < 0 {
				return Trial{}, false
			}
			tr := trials[at]
			trials = slices.Delete(trials, at, at+1)
			return tr, true
		})
	}
}

// PlayRandom runs random sequences for the time in SOAK, by default 5 minutes. It begins with the
// seed in SEED, and always runs that one. With SEQUENCE it runs only the lines of that variable.
func (s Suite) PlayRandom(t *testing.T) {
	t.Helper()
	var trials []Trial
	for line := range strings.Lines(os.Getenv("SEQUENCE")) {
		trials = append(trials, Trial{fmt.Sprint("line", len(trials)+1), Parse(t, line)})
	}
	if len(trials) > 0 {
		s.Play(t, trials)
		return
	}
	first, err := strconv.ParseUint(cmp.Or(os.Getenv("SEED"), strconv.FormatInt(time.Now().Unix(), 10)), 10, 64)
	if err != nil {
		t.Fatalf("SEED: %v", err)
	}
	limit, err := time.ParseDuration(os.Getenv("SOAK"))
	if err != nil { // SOAK may also be a mere switch
		limit = 5 * time.Minute
	}
	began, seed := time.Now(), first
	due := func() bool { return seed == first || time.Since(began) < limit }
	for due() {
		shape := s.Draw(seed).Shape
		s.playAll(t, shape, func() (Trial, bool) {
			tr := s.Seed(seed)
			if tr.Shape != shape || !due() {
				return Trial{}, false
			}
			seed++
			return tr, true
		})
	}
	t.Logf("seeds %d to %d in %s", first, seed-1, time.Since(began).Round(time.Second))
}

// playAll runs the trials that next returns, as subtests on one cluster. After a failure it forms a
// new cluster and goes on. A trial for which no cluster forms has failed.
func (s Suite) playAll(t *testing.T, shape sequence.Shape, next func() (Trial, bool)) {
	t.Helper()
	for tr, more := next(); more; tr, more = next() {
		formed := false
		t.Run(shape.String(), func(t *testing.T) {
			play, logs := s.Form(t, shape), nodes.Kept(t)
			formed = true
			for t.Run(tr.Name, func(t *testing.T) { mustPlay(t, play, tr, logs) }) {
				if tr, more = next(); !more {
					break
				}
			}
		})
		if !formed {
			t.Errorf("no cluster was formed for %s", tr.Name)
		}
		if !more {
			break
		}
	}
}

// mustPlay runs a trial, and reports all that is needed to repeat it.
func mustPlay(t *testing.T, play Player, tr Trial, logs string) {
	t.Helper()
	began := time.Now().Format(ClockFormat)
	if log, err := play(t, tr.Sequence); err != nil {
		t.Fatalf("%s: %v\nSEQUENCE='%s'\nthe actions, in seconds from %s:\n%s\nthe logs are in %s",
			tr.Name, err, tr.Sequence, began, strings.Join(log, "\n"), logs)
	}
}
