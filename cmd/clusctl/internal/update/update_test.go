package update

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"clusd/internal/api/clones"
	"clusd/internal/api/health"
	"clusd/internal/api/postgres"
	"clusd/internal/api/rollout"
)

func TestRestarts(t *testing.T) {
	for name, command := range map[string]func(f *fake, node string) error{
		"late reboot":         func(f *fake, n string) error { return f.reboot(n, 4*time.Minute) },
		"lost connection":     func(f *fake, n string) error { return errors.Join(f.reboot(n, time.Second), errDisconnected) },
		"restart then reboot": func(f *fake, n string) error { return errors.Join(f.reboot(n, 0), f.reboot(n, time.Minute)) },
		"unseen reset":        func(f *fake, n string) error { return f.reboot(n, -bootTime) },
		"unseen orderly stop": func(f *fake, n string) error { f.nodes[n].Drain = drainNone; return nil },
	} {
		scenario(t, name, func(f *fake) {
			f.command = func(node string) error { return command(f, node) }
			f.want(f.run(Options{Settle: 90 * time.Second}), "", "ABC", "")
		})
	}
	scenario(t, "none", func(f *fake) {
		f.command = func(string) error { return nil }
		f.want(f.run(Options{NoRestart: true, Nodes: []string{"c", "a"}}), "", "CA", "")
	})
}

func TestFailedCommand(t *testing.T) {
	for message, result := range map[string]error{"no space": errors.New("no space"), "status 255": errDisconnected, "--no-restart": nil} {
		scenario(t, message, func(f *fake) {
			f.command = func(node string) error {
				if node == "B" {
					return result
				}
				return f.reboot(node, 0)
			}
			f.want(f.run(Options{}), message, "AB", "B")
			f.repair()
			f.want(f.run(Options{}), "pass --continue or --abandon", "AB", "B")
			f.want(f.run(Options{Continue: true}), "", "ABBC", "")
		})
	}
	scenario(t, "then evicted", func(f *fake) {
		f.nodes["B"].paused = true
		f.command = func(string) error { return errors.New("broken") }
		f.want(f.run(Options{}), "broken", "A", "AB")
		f.repair()
		delete(f.nodes, "A")
		f.want(f.run(Options{Continue: true}), "", "ABC", "B")
	})
}

func TestRefusals(t *testing.T) {
	onlyOnC := []clones.Instance{{Member: clones.Member{Node: "C", State: clones.Online}, Available: true}}
	for message, edit := range map[string]func(*Status){
		"spare C: quorum":   func(s *Status) { s.Survives[2].OK = false },
		"disk is stalled":   func(s *Status) { s.Survives[2].Unknown = "a disk is stalled" },
		"can take group":    func(s *Status) { s.Groups = []health.Group{{Owner: "C", State: "Online"}} },
		"would be Offline":  func(s *Status) { s.Groups = []health.Group{{ID: "stops", Owner: "C", State: "Online"}} },
		"is Pending":        func(s *Status) { s.Groups = []health.Group{{State: "Pending"}} },
		"not well: witness": func(s *Status) { s.Problems = []health.Problem{{Text: "witness"}} },
		"no other instance": func(s *Status) { s.Clones = []clones.Clone{{Instances: onlyOnC}} },
		"not safe":          func(s *Status) { s.Nodes[2] = "a&b" },
		"runs on DESK":      func(s *Status) { s.Nodes[2] = "DESK" },
		"has a standby": func(s *Status) {
			s.Clones = []clones.Clone{{Type: postgres.Type, Promoted: []string{"A"}, Instances: onlyOnC}}
		},
		"because commits wait": func(s *Status) {
			s.Survives[2].Known, s.Survives[2].Reasons = true, []health.Casualty{{Cause: health.LossReplica, Why: "commits wait"}}
		},
	} {
		scenario(t, message, func(f *fake) {
			f.edit, f.forecast.States = edit, map[string]uint32{"stops": 1}
			f.want(f.run(Options{}), message, "", "")
			f.want(f.run(Options{Continue: true}), "no unfinished update", "", "")
		})
	}
}

func TestSecondFault(t *testing.T) {
	for message, edit := range map[string]func(*Status){
		"C, is down":     func(s *Status) { s.Down = []string{"C"} },
		"has left group": func(s *Status) { s.Groups = []health.Group{{Owner: "B", State: "Online"}} },
		"quorum":         func(s *Status) { s.Survives[1].OK = false },
	} {
		scenario(t, "in the drain: "+message, func(f *fake) {
			f.edit = func(s *Status) {
				if f.nodes["B"].paused {
					edit(s)
				}
			}
			f.want(f.run(Options{}), message, "A", "")
			f.repair()
			f.want(f.run(Options{Continue: true}), "", "ABC", "")
		})
	}
	scenario(t, "in the reboot", func(f *fake) {
		f.command = func(node string) error { return errors.Join(f.reboot(node, 0), f.reboot("C", 2*time.Second)) }
		f.want(f.run(Options{}), "C, is down", "A", "")
		f.repair()
		time.Sleep(bootTime)
		f.nodes["A"].paused = true // by an administrator, after the update has resumed it
		f.want(f.run(Options{Continue: true}), "", "ABC", "A")
	})
}

func TestTwoAdministrators(t *testing.T) {
	background := func(f *fake) chan error {
		result := make(chan error, 1)
		go func() { result <- f.run(Options{}) }()
		time.Sleep(bootTime) // A is rebooting
		return result
	}
	scenario(t, "refused", func(f *fake) {
		second := f.planned(Options{})
		first := background(f)
		f.want(second.Run(f.t.Context()), "another clusctl", "A", "A")
		f.want(f.run(Options{Continue: true}), "alice is updating", "A", "A")
		f.want(<-first, "", "ABC", "")
	})
	scenario(t, "taken over", func(f *fake) {
		first := background(f)
		f.want(f.run(Options{Continue: true, Force: true}), "", "ABC", "")
		f.want(<-first, "another clusctl", "ABC", "")
	})
	scenario(t, "abandoned", func(f *fake) {
		first := background(f)
		_, err := f.update(Options{Force: true}).Abandon(f.t.Context(), false)
		f.want(<-first, "another clusctl", "A", "A")
		f.want(err, "", "A", "A")
	})
}

// The fault strikes before and after each call in turn. An administrator has paused B.
func TestFaultAtEveryCall(t *testing.T) {
	for _, fault := range []string{"lost", "interrupted", "killed"} {
		for at, struck := 1, true; struck; at++ {
			struck = false
			scenario(t, fmt.Sprint(fault, at), func(f *fake) { struck = f.strike(fault, at) })
		}
	}
}

// strike runs an update with a fault, and finishes it. It reports whether the fault was reached.
func (f *fake) strike(fault string, at int) bool {
	f.nodes["B"].paused = true
	ctx, cancel := context.WithCancel(f.t.Context())
	defer cancel()
	u, calls := f.planned(Options{Nodes: []string{"A", "B"}}), 0
	f.fault = func() error {
		if calls++; calls < at || calls > at && fault != "killed" {
			return nil
		}
		if fault != "lost" {
			cancel()
		}
		return errors.New(fault)
	}
	err := u.Run(ctx)
	f.repair()
	want := "AB"
	if r, _ := rollout.Parse(f.record); fault == "killed" && r.Current.Step == rollout.StepCommand && strings.HasSuffix(f.ran, r.Left[0]) {
		want = f.ran + strings.Join(r.Left, "") // the command's result was not recorded
	}
	switch {
	case err == nil || fault == "lost":
	case f.record != nil:
		err = f.run(Options{Continue: true, Force: fault == "killed"})
	case f.ran == "":
		err = f.run(u.Options)
	default:
		err = nil // only the last response was lost
	}
	f.want(err, "", want, "B")
	return calls >= at
}

func TestUnreadableRecord(t *testing.T) {
	for _, data := range []string{"", "{", `{"left":["A"],"current":{"step":"new"}}`} {
		scenario(t, data, func(f *fake) {
			f.record = []byte(data)
			f.want(f.run(Options{Continue: true, Force: true}), "unreadable", "", "")
			_, err := f.update(Options{Force: true}).Abandon(f.t.Context(), false)
			f.want(err, "", "", "")
		})
	}
}

func TestFindingsOfDatabases(t *testing.T) {
	for kind, stops := range map[postgres.FindingKind]bool{ //nolint:exhaustive // examples
		postgres.SettingIgnored: false, postgres.BackupOld: false, postgres.SettingRefused: true, postgres.ArchiveFailing: true,
	} {
		s := Status{Problems: []health.Problem{{Kind: health.Kind(kind)}}}
		if err := s.checkWell(); (err != nil) != stops {
			t.Errorf("%s: %v", kind, err)
		}
	}
}

// A standby that could not start a resource stops the update, unless no node is left to drain.
func TestProblemAfterNode(t *testing.T) {
	for name, c := range map[string]struct {
		kind         health.Kind
		ran, message string
		warnings     int
	}{
		"unready after the first": {health.CannotStart, "A", "a fault", 0},
		"unready after the last":  {health.CannotStart, "ABC", "", 1},
		"broken after the last":   {health.InstanceBroken, "ABC", "a fault", 0},
	} {
		scenario(t, name, func(f *fake) {
			f.edit = func(s *Status) {
				if f.ran == c.ran {
					s.Problems = append(s.Problems, health.Problem{Kind: c.kind, Severity: health.Warning, Text: "a fault"})
				}
			}
			var printed string
			u := f.planned(Options{})
			u.Progress = func(line string) { printed += line + "\n" }
			f.want(u.Run(f.t.Context()), c.message, c.ran, "")
			if strings.Count(printed, "warning: a fault") != c.warnings {
				f.t.Errorf("it has printed:\n%s", printed)
			}
		})
	}
}
