package sequence

import (
	"errors"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
)

func TestDrawnSequencesParse(t *testing.T) {
	for _, runner := range []Runner{Simulation, RealNodes} {
		drawn, harmless := make(map[Verb]bool), 0
		for seed := range uint64(600) {
			shape := DrawShape(seed)
			if shape.Networks = int(seed % 3); runner == Simulation {
				shape.Networks %= 2
			}
			s := Draw(seed, shape, runner)
			if again, err := Parse(s.String()); err != nil || !reflect.DeepEqual(again, s) {
				t.Fatalf("seed %d: %s\nparses to %s, error %v", seed, s, again, err)
			}
			if !reflect.DeepEqual(s, Draw(seed, shape, runner)) || !runner.CanRun(s) {
				t.Fatalf("seed %d is not repeatable, or is for the other runner: %s", seed, s)
			}
			for _, step := range s.Steps {
				drawn[step.Verb] = true
			}
			if s.Harmless() {
				harmless++
			}
		}
		for _, d := range vocabulary {
			if drawn[d.verb] == d.has(runner.lacks()|neverDrawn) {
				t.Errorf("runner %d: %s was drawn: %t", runner, d.verb, drawn[d.verb])
			}
		}
		if harmless < 60 || harmless > 150 {
			t.Errorf("runner %d: %d of 600 sequences are harmless", runner, harmless)
		}
	}
}

func TestParseNamesTheMistake(t *testing.T) {
	for text, want := range map[string]string{
		"kill 1":                          "begins with its cluster",
		"nodes=65: heal":                  "nodes=2 to nodes=64",
		"nodes=2 timing=slow:":            `"timing=slow"`,
		"nodes=2: explode 1":              "unknown verb",
		"nodes=2: kill 3":                 `"3" is no node`,
		"nodes=2: pause all":              "needs one node",
		"nodes=2: cut-link 1":             "needs two nodes",
		"nodes=2: cut-witness 1":          "has no witness",
		"nodes=2: fork-witness 1":         "has no witness store",
		"nodes=2: unplug n1 1":            "needs networks=1",
		"nodes=2 networks=3:":             `"networks=3"`,
		"nodes=2 networks=1: unplug n2 1": "needs a network",
		"nodes=2: move 1":                 "needs a group",
		"nodes=2: wait -1s":               "needs a time",
		"nodes=2: heal 1; kill 1":         `step "heal 1": unexpected "1"`,
	} {
		if _, err := Parse(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: error %v, want %s", text, err, want)
		}
	}
}

func FuzzParse(f *testing.F) {
	f.Add("nodes=3 witness=store timing=standard: cut owner,2; wait 2s; move g1 same")
	f.Add("nodes=3 networks=2: unplug n2 all; copy leader")
	f.Fuzz(func(t *testing.T, text string) {
		s, err := Parse(text)
		if err != nil {
			return
		}
		if again, err := Parse(s.String()); err != nil || !reflect.DeepEqual(again, s) {
			t.Errorf("%q parses to %s, and that to %s, error %v", text, s, again, err)
		}
	})
}

// recorder is a cluster that node 3 leads, and that refuses the first actions of an administrator.
type recorder struct {
	done     []string
	refusals int
}

func (*recorder) Find(role Target) int { return slices.Index([]Target{"", Owner, Leader}, role) + 1 }

func (r *recorder) Do(a Action) error {
	r.done = append(r.done, a.String())
	if a.Verb.ByAdministrator() && r.refusals > 0 {
		r.refusals--
		return ErrRefused
	}
	return nil
}

func TestRun(t *testing.T) {
	for _, c := range []struct {
		steps, want string
		refusals    int
	}{
		{"kill leader; cut same; stall-disk follower,owner", "kill 3; cut 3; stall-disk 1,2; repair-disk 1; repair-disk 2; heal; start 3", 0},
		{"kill all; start 2; mute primary; deafen 2; heal", "kill 1,2,3; start 2; mute 1; deafen 2; heal; start 1; start 3", 0},
		{"kill same; cut-link leader,3", "", 0},
		{"pause 1; hang-guardian 1; resume 1; hang-guardian 1; pause 1", "pause 1; resume 1; hang-guardian 1; resume-guardian 1", 0},
		{"hang-guardian 1; kill 1,2; hang-guardian 2", "hang-guardian 1; kill 1,2; resume-guardian 1; start 1; start 2", 0},
		{"cut 1; hang-guardian 1; kill 1,2", "cut 1; hang-guardian 1; kill 2; heal; resume-guardian 1; start 2", 0},
		{"offline g2; online g2; pause 1", "offline g2; online g2; pause 1; resume 1; online g2", 0},
		{"unplug n1 1; mtu-hole n2 1; repair-port n1 all", "unplug n1 1; mtu-hole n2 1; repair-port n1 1,2,3; repair-port n2 1", 0},
		{"drain 1", "drain 1; undrain 1; undrain 1", 2},
	} {
		synctest.Test(t, func(t *testing.T) {
			s, err := Parse("nodes=3 networks=2: " + c.steps)
			r := &recorder{refusals: c.refusals}
			if err = errors.Join(err, Run(s, r, t.Logf)); err != nil || strings.Join(r.done, "; ") != c.want {
				t.Errorf("%s\n ran %q, error %v\nwant %s", c.steps, r.done, err, c.want)
			}
		})
	}
}

func TestRunFailsIfAnUndoIsNeverAccepted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := Parse("nodes=2: drain 1")
		r := &recorder{refusals: 1000}
		if err := Run(s, r, func(string, ...any) {}); !errors.Is(err, ErrRefused) || !slices.Contains(r.done, "undrain 1") {
			t.Errorf("error %v after %d actions", err, len(r.done))
		}
	})
}
