//go:build system || long

package guest

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"clusd/internal/api/migration"
	"clusd/internal/testkit/tooltest"
	"clusd/internal/workload/tool"
	"clusd/resmon/types"
)

// The target refuses each obstacle with its reason, and leaves no probe.
func TestRefusals(t *testing.T) {
	for want, change := range map[string]func(*standIn, *description){
		"":                               func(*standIn, *description) {},
		"the property Domain is g now":   func(_ *standIn, d *description) { d.Domain = "old" },
		"same host UUID":                 func(_ *standIn, d *description) { d.HostUUID = "h" },
		"already runs on n1":             func(s *standIn, _ *description) { s.set("paused (user)") },
		"has the UUID u on n1":           func(_ *standIn, d *description) { d.UUID = "v" },
		"guests of the type kvm":         func(_ *standIn, d *description) { d.Type = "kvm" },
		"machine type pc-i440fx-9.0":     func(_ *standIn, d *description) { d.Machine = "pc-i440fx-9.0" },
		"different CPU (only one has x)": func(_ *standIn, d *description) { d.HostCPU = &hostCPU{Model: "A"} },
		"cannot provide the guest's CPU": func(s *standIn, _ *description) { s.on("hypervisor-cpu-compare", refuse) },
		"MiB of memory":                  func(_ *standIn, d *description) { d.MemoryKiB = 1 << 50 },
		"adapter br9":                    func(_ *standIn, d *description) { d.Interfaces = []string{"br9"} },
		"net-start default":              func(_ *standIn, d *description) { d.Networks = []string{"default"} },
		"is not the guest's LUN":         func(_ *standIn, d *description) { d.LUNs = map[string]string{"/dev/null": "naa.1"} },
		"missing or different":           func(s *standIn, d *description) { d.Media = map[string]int64{s.dir + "/disk": 7} },
		"libvirt does not answer":        func(s *standIn, _ *description) { s.on("*", refuse) },
		"lacks a disk":                   func(s *standIn, _ *description) { tooltest.Shell(s.t, "rm %s/disk", s.dir) },
		"does not share the directory": func(s *standIn, _ *description) {
			tooltest.Shell(s.t, "printf 1-2-2 >%s/clusd-probe-%s", s.dir, testID)
		},
	} {
		t.Run(want, func(t *testing.T) {
			s := newStandIn(t)
			o := s.becomeTarget(migration.Live)
			d, err := parseDescription(o.Guest)
			if err != nil {
				t.Fatal(err)
			}
			change(s, d)
			if o.Guest, err = json.Marshal(d); err != nil {
				t.Fatal(err)
			}
			if want != "" {
				s.fails("control", step(o, migration.Receive), "", want)
			} else if r := s.must("control", step(o, migration.Receive)); r.Reply.Socket != "/run/libvirt/libvirt-sock" {
				t.Errorf("%+v", r)
			}
			s.wantNoFiles()
		})
	}
}

// A check of a hung libvirt ends before the caller's deadline, which would cost the host.
func TestHungCheckIsRefused(t *testing.T) {
	s := newStandIn(t)
	hang := func(ctx context.Context, _ []string) (string, error) {
		<-ctx.Done()
		return "", context.Cause(ctx)
	}
	g := newGuest(&testEnv{virsh: hang}, types.Resource{ID: testID, Properties: s.Properties})
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	_, err := g.answer(ctx, &migration.Order{Step: migration.Describe, Kind: migration.Live, Ticket: "1"})
	if err == nil || ctx.Err() != nil || !strings.Contains(err.Error(), errSlowCheck.Error()) {
		t.Errorf("the check ends with %v, and the caller's context with %v", err, ctx.Err())
	}
}

func receiving(t *testing.T) (*standIn, migration.Order) {
	t.Helper()
	s := newStandIn(t)
	o := s.becomeTarget(migration.Live)
	s.must("control", step(o, migration.Receive))
	s.must("open", nil) // a fresh host
	return s, o
}

// A copy runs after one call of virsh, and its ticket works once.
func TestResumeCopy(t *testing.T) {
	s, o := receiving(t)
	s.arrive(o.Ticket, "paused (user)")
	s.must("control", step(o, migration.Receive)) // a repeated order spares the copy
	s.takeCalls()
	s.on("resume", func(context.Context) (string, error) {
		if r := readRecord[reception](tool.MarkerDir + "/" + testID + ".receive"); r != nil && !r.Ended {
			t.Error("the ticket is not spent")
		}
		s.set("running (unpaused)")
		return "", errors.New("killed")
	})
	r := s.must("online", step(o, migration.Resume))
	if calls := s.takeCalls(); !slices.Equal(calls[:3], []string{"resume", "qemu-monitor-command", "autostart"}) || !r.Facts.Offer.Live {
		t.Errorf("%v, %+v", calls, r)
	}
	s.set("paused (user)")
	s.fails("online", step(o, migration.Resume), "", "does not expect")
}

func TestResumeRefusesOtherCopies(t *testing.T) {
	for want, arrive := range map[string]func(*standIn){
		"has ended":            func(*standIn) {},
		"incomplete":           func(s *standIn) { s.arrive("1-2-3", "paused (migrating)") },
		"not the paused copy":  func(s *standIn) { s.arrive("1-2-2", "paused (user)") },
		"does not expect the ": func(s *standIn) { s.must("terminate", nil); s.arrive("1-2-3", "paused (user)") },
	} {
		t.Run(want, func(t *testing.T) {
			s, o := receiving(t)
			arrive(s)
			s.takeCalls()
			s.fails("online", step(o, migration.Resume), "", want)
			if calls := s.takeCalls(); calls != nil {
				t.Errorf("virsh was called: %v", calls)
			}
		})
	}
}

// A reception ends without libvirt. A copy that comes later is reported, and never adopted.
func TestEndOfReception(t *testing.T) {
	s, o := receiving(t)
	s.arrive(o.Ticket, "paused (user)")
	s.on("*", refuse)
	if r := s.must("terminate", nil); s.hasQEMU() || r.Published[migratedFrom] != "" {
		t.Fatalf("%+v", r)
	}
	s.on("*", nil)
	s.set("shut off (crashed)")
	if s.must("probe", nil).Active {
		t.Error("the reception goes on")
	}
	s.arrive(o.Ticket, "paused (user)")
	if !s.must("probe", nil).Active {
		t.Error("a late copy is not reported")
	}
	s.takeCalls()
	s.must("online", nil)
	if calls := s.takeCalls(); !slices.Contains(calls, "start") {
		t.Errorf("a late copy was adopted: %v", calls)
	}
}

// An ended reception spares a guest that an administrator has brought here.
func TestEndedReceptionSparesOtherGuest(t *testing.T) {
	s, _ := receiving(t)
	s.must("terminate", nil)
	s.arrive("", "paused (user)")
	s.must("online", nil)
	s.wantState("paused (user)")
}

// What Send returns, and what a fresh host then publishes, after each end of virsh.
func TestSendResults(t *testing.T) {
	killed := &types.Exit{Signal: 9}
	for _, c := range []struct {
		before, after string
		exit          error
		sent          bool
		retry         types.Retry
		state, from   string
	}{
		{"running (booted)", "shut off (migrated)", nil, true, "", "shut off", ""},
		{"running (booted)", "shut off (migrated)", killed, true, "", "shut off", ""},
		{"running (booted)", "shut off (migrated)", errDisconnected, true, "", "shut off", ""},
		{"running (booted)", "running (booted)", errDisconnected, false, types.RetryKept, "running", ""},
		{"running (booted)", "shut off (migrated)", errRefused, false, "", "shut off", "n1"}, // an administrator was faster
		{"running (booted)", "shut off (shutdown)", errRefused, false, "", "shut off", ""},
		{"running (booted)", "shut off (unknown)", errRefused, false, "", "shut off", ""},
		{"running (booted)", "running (booted)", errRefused, false, types.RetryKept, "running", ""},
		{"running (booted)", "paused (migrating)", killed, false, types.RetryKept, "running", ""},
		{"running (booted)", "paused (user)", errRefused, false, types.RetryKept, "paused", ""},
		{"paused (user)", "paused (migrating)", errRefused, false, types.RetryKept, "paused", ""},
	} {
		t.Run(fmt.Sprint(c.before, c.after, c.exit), func(t *testing.T) {
			s := newStandIn(t)
			s.set(c.before)
			s.on("migrate", func(ctx context.Context) (string, error) {
				s.set(c.after)
				s.takeCalls()
				if errors.Is(c.exit, errDisconnected) {
					return disconnect(ctx)
				}
				return "", c.exit
			})
			if r := s.call("offline", step(s.order(migration.Live), migration.Send)); (r.Error == "") != c.sent || r.Retry != c.retry {
				t.Fatalf("%+v", r)
			}
			if calls := s.takeCalls(); c.exit == nil && calls != nil {
				t.Errorf("calls during the guest's pause: %v", calls)
			}
			s.wantState(c.state)
			s.must("open", nil)
			if r := s.must("terminate", nil); r.Published[migratedFrom] != c.from {
				t.Errorf("%+v", r)
			}
		})
	}
}

// Polls resume a guest whose disk the target's copy has locked, and then leave it alone.
func TestPollResumesSource(t *testing.T) {
	s := newStandIn(t)
	send := step(s.order(migration.Live), migration.Send)
	s.on("resume", refuse)
	s.on("migrate", func(ctx context.Context) (string, error) {
		s.set("paused (api error)")
		return refuse(ctx)
	})
	s.fails("offline", send, types.RetryKept, "refused")
	s.must("poll", nil)
	s.fails("offline", send, types.RetryKept, "has not recovered")
	s.on("resume", nil)
	s.must("poll", nil)
	s.wantState("running")
	s.set("paused (api error)")
	s.must("poll", nil)
	s.wantState("paused")
}

// A job that gets no further is aborted, but one that is only slow is not.
func TestJobIsSupervised(t *testing.T) {
	for want, shrinks := range map[string]bool{"has sent none": false, "cancelled": true} {
		t.Run(want, func(t *testing.T) {
			s := newStandIn(t)
			s.PendingTimeout = jobInterval * 3 / 2
			s.must("open", nil)
			s.must("online", nil)
			o := s.order(migration.Live)
			o.Permit = t.TempDir()
			aborted, remaining := make(chan struct{}, 100), 60
			s.on("domjobabort", func(context.Context) (string, error) {
				aborted <- struct{}{}
				return "", nil
			})
			s.on("migrate", func(ctx context.Context) (string, error) {
				defer s.setJob("")
				for begun := time.Now(); ; {
					s.setJob(fmt.Sprintf("Job type: 2\nmemory_total: 100\nmemory_remaining: %d\nmemory_processed: %d\n", remaining, 100-remaining))
					select {
					case <-aborted:
						return refuse(ctx)
					case <-time.After(jobInterval / 4):
					}
					if shrinks {
						remaining--
					}
					if shrinks && time.Since(begun) > 3*jobInterval {
						_ = os.Remove(o.Permit)
					}
				}
			})
			r := s.fails("offline", step(o, migration.Send), types.RetryKept, want)
			if r.Reports < 4 || len(r.Percents) > 5 || r.Percents[0] < 40 || r.Facts.Percent != 0 {
				t.Errorf("%+v", r)
			}
		})
	}
}

func saved(t *testing.T) (*standIn, *migration.Order) {
	t.Helper()
	s := newStandIn(t)
	s.must("offline", step(s.order(migration.Quick), migration.Send))
	s.must("terminate", nil)
	s.must("open", nil)
	return s, step(s.order(migration.Quick), migration.Resume)
}

// No code of a guest runs while its save is sealed, whether it resumes or boots.
func TestSealGoesFirst(t *testing.T) {
	for _, how := range []string{"resume", "boot", "adoption"} {
		t.Run(how, func(t *testing.T) {
			s, resume := saved(t)
			if mode := tooltest.Shell(t, "stat -c %%a %s", s.save()); mode != "700" {
				t.Errorf("the save has the mode %s", mode)
			}
			s.on("resume", func(context.Context) (string, error) {
				if tool.Exists(sealFile(s.save())) {
					t.Error("the guest runs with a seal")
				}
				s.set("running (unpaused)")
				return "", nil
			})
			first := map[string]*migration.Order{"resume": resume}[how]
			if how == "adoption" {
				s.set("running (booted)")
			}
			s.must("online", first)
			if s.wantState("running"); slices.Contains(s.takeCalls(), "restore") != (first != nil) {
				t.Error("the wrong kind of start")
			}
			s.wantNoFiles()
			s.must("terminate", nil)
			s.fails("online", resume, "", "no sealed memory")
		})
	}
}

// A restore that fails is RetryUnspent only while the memory still matches the disks.
func TestRestoreFails(t *testing.T) {
	touch := func(s *standIn) { tooltest.Shell(s.t, "touch -d 2001-01-01 %s/disk", s.dir) }
	for _, c := range []struct {
		want   string
		retry  types.Retry
		change func(*standIn, *migration.Order)
	}{
		{"refused", types.RetryUnspent, func(s *standIn, _ *migration.Order) { s.on("restore", refuse) }},
		{"refused", "", func(s *standIn, _ *migration.Order) {
			s.on("restore", func(ctx context.Context) (string, error) { touch(s); return refuse(ctx) })
		}},
		{"disk has changed", "", func(s *standIn, _ *migration.Order) { touch(s) }},
		{"no sealed memory", "", func(_ *standIn, o *migration.Order) { o.Ticket = "9" }},
		{"no sealed memory", "", func(s *standIn, _ *migration.Order) { tooltest.Shell(s.t, "chmod 777 %s", s.save()) }},
		{"already runs", "", func(s *standIn, _ *migration.Order) { s.set("running (booted)") }},
	} {
		t.Run(c.want, func(t *testing.T) {
			s, resume := saved(t)
			c.change(s, resume)
			s.takeCalls()
			s.fails("online", resume, c.retry, c.want)
			s.must("terminate", nil)
			if calls := s.takeCalls(); slices.Contains(calls, "resume") || slices.Contains(calls, "start") {
				t.Errorf("the guest has run: %v", calls)
			}
			if c.retry == types.RetryUnspent {
				s.on("restore", nil)
				s.must("online", resume)
			}
		})
	}
}

// A save that fails, or cannot be sealed, leaves a running guest and no file.
func TestSaveFails(t *testing.T) {
	for want, end := range map[string]func(*standIn) error{
		"exit status 1": func(s *standIn) error { s.set(pausedByDisk); return errRefused },
		"seal the":      func(s *standIn) error { s.set("shut off (saved)"); return os.Mkdir(sealFile(s.save()), 0o700) },
	} {
		t.Run(want, func(t *testing.T) {
			s := newStandIn(t)
			s.on("save", func(context.Context) (string, error) {
				return "", errors.Join(os.WriteFile(memoryFile(s.save()), nil, 0o600), end(s))
			})
			s.fails("offline", step(s.order(migration.Quick), migration.Send), types.RetryKept, want)
			s.wantState("running")
			s.wantNoFiles()
		})
	}
}

// A poll withdraws the offer when a device is passed through, and asks libvirt nothing for that.
func TestOfferFollowsDomain(t *testing.T) {
	s := newStandIn(t)
	s.takeCalls()
	tooltest.Shell(t, "cd /run/libvirt/qemu; sed -i 's,</devices>,<hostdev/>&,' g.xml; touch -d 2001-01-01 g.xml")
	offer := s.must("poll", nil).Facts.Offer
	if calls := s.takeCalls(); offer.Live || offer.Quick || !strings.Contains(offer.NoQuick, "passed-through") || len(calls) != 1 {
		t.Errorf("%+v after %v", offer, calls)
	}
}

// A node that lacks the pinned machine type still boots the guest, and pins its own.
func TestPinFallsBack(t *testing.T) {
	s := newStandIn(t)
	s.must("terminate", nil)
	s.Properties[machineProperty] = "pc-i440fx-99"
	s.must("open", nil)
	s.on("define", func(ctx context.Context) (string, error) {
		s.on("define", nil)
		return refuse(ctx)
	})
	if r := s.must("online", nil); r.Published[machineProperty] != "pc-i440fx-7.2" {
		t.Errorf("%+v", r)
	}
}
