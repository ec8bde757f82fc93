package engine

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rs/zerolog"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover"
	"clusd/internal/api/application"
	"clusd/internal/api/health"
	"clusd/internal/api/postgres"
	"clusd/internal/cluster/incidents"
	"clusd/resmon"
	"clusd/resmon/types"
)

// settled is longer than an incident takes to settle.
const settled = 15 * time.Second

// recording runs a test on a cluster with leases of 8 s, in which the group g has served on NODE1.
func recording(t *testing.T, size int, test func(w *world)) {
	t.Helper()
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := emptyWorld(t, zerolog.Nop())
		w.record = true
		w.form(size, 1000, 8)
		w.group("g", "r1", "r2")
		w.list[0].do(online("g"))
		w.list[0].until(failover.GroupOnline, 1)
		time.Sleep(time.Minute)
		test(w)
	})
}

func (m *machine) incidents() (list []application.Incident) {
	m.w.t.Helper()
	m.w.must(m.db.Local(func(tx *registry.Tx) (err error) {
		list, err = incidents.List(tx, application.Question{Limit: incidents.Capacity}, time.Now())
		return err
	}))
	return list
}

func (m *machine) summaries() (all map[string]incidents.Summary) {
	m.w.t.Helper()
	m.w.must(m.db.Local(func(tx *registry.Tx) (err error) {
		all, err = incidents.Summaries(tx, time.Now())
		return err
	}))
	return all
}

// onlyIncident waits until the cluster is quiet, and returns its one incident.
func (m *machine) onlyIncident(cause application.Cause, why string) application.Incident {
	m.w.t.Helper()
	time.Sleep(settled)
	list := m.incidents()
	if len(list) != 1 || list[0].Cause != cause || !strings.Contains(list[0].Why, why) {
		m.w.t.Fatalf("want one incident with the cause %s and %q, got %+v", cause, why, list)
	}
	return list[0]
}

func (w *world) wantNear(what string, got, want time.Time) {
	w.t.Helper()
	if got.Sub(want).Abs() > time.Second {
		w.t.Errorf("%s is %v off", what, got.Sub(want))
	}
}

func (w *world) leader() *machine {
	w.t.Helper()
	for _, m := range w.list {
		if m.db == nil {
			continue
		}
		if _, leads := m.db.Leads(); leads {
			return m
		}
	}
	w.t.Fatal("no node leads")
	return nil
}

// cutPower ends a node and its resources at once.
func (m *machine) cutPower() {
	m.die()
	m.w.must(m.mon.Stop(context.Background()))
}

func (m *machine) moveTo(node uint32) {
	m.do(failover.Request{Kind: failover.RequestMoveGroupTo, Object: "g", Node: node})
	m.until(failover.GroupOnline, node)
}

// What an administrator does to a healthy application is no incident, and a quiet cluster writes nothing.
func TestRecorderSparesHealthyCluster(t *testing.T) {
	recording(t, 2, func(w *world) {
		m := w.list[0]
		m.moveTo(2)
		m.do(failover.Request{Kind: failover.RequestOfflineGroup, Object: "g"})
		time.Sleep(time.Minute)
		slow := w.list[1].hold("r2")
		m.do(online("g"))
		<-slow
		time.Sleep(20 * time.Second)
		w.list[1].mon.Release()
		m.until(failover.GroupOnline, 2)

		w.group("g", "r1", "r2", "r3")
		slow = w.list[1].hold("r3")
		m.do(online("g"))
		<-slow
		time.Sleep(20 * time.Second)
		w.list[1].mon.Release()
		time.Sleep(settled)
		s := m.summaries()
		if list := m.incidents(); len(list) > 0 || len(s) != 1 || s["g"].State != incidents.Serving || s["g"].Availability.DownSeconds > 1 {
			w.t.Fatalf("incidents %+v, summaries %+v", list, s)
		}

		before := m.db.Applied()
		time.Sleep(time.Minute)
		if commits := m.db.Applied() - before; commits > 2 { // those of the cluster time
			w.t.Errorf("%d commits in a quiet minute", commits)
		}
	})
}

func TestIncidentOfLostNode(t *testing.T) {
	for _, leads := range []bool{false, true} {
		t.Run(fmt.Sprint("leader ", leads), func(t *testing.T) {
			recording(t, 3, func(w *world) {
				w.list[0].moveTo(2)
				time.Sleep(time.Minute) // the leadership may leave the owner
				owner := w.list[1]
				if leads != (w.leader() == owner) {
					owner = w.leader()
					if !leads {
						owner = w.list[owner.id%3]
					}
					w.list[0].moveTo(owner.id)
					time.Sleep(2 * time.Second)
				}
				other, began := w.list[owner.id%3], time.Now()
				owner.cutPower()
				time.Sleep(9 * time.Second)
				other.until(failover.GroupOnline, 0)
				i := other.onlyIncident(application.NodeLost, fmt.Sprint("node NODE", owner.id, " was lost"))
				w.wantNear("the start", i.Began, began)
				if !i.BeganBy.IsZero() || i.From != fmt.Sprint("NODE", owner.id) || i.To == i.From || i.DownSeconds < 7 || i.DownSeconds > 12 || !i.Settled {
					w.t.Errorf("%+v", i)
				}
				if a := other.summaries()["g"].Availability; a.DownSeconds < i.DownSeconds || a.Ratio > 0.97 || a.Ratio < 0.85 {
					w.t.Errorf("%+v", a)
				}
			})
		})
	}
}

// Failures in quick succession are one incident. The output of the resource stays out of it.
func TestIncidentOfFailures(t *testing.T) {
	recording(t, 2, func(w *world) {
		m, began := w.list[0], time.Now()
		m.mon.Fail("r2", "exit status 3")
		time.Sleep(3 * time.Second)
		slow := w.list[1].hold("r2")
		m.mon.Fail("r2", "exit status 4")
		<-slow
		time.Sleep(20 * time.Second)
		if i := m.summaries()["g"].Incident; i == nil || !strings.HasPrefix(i.Text, "g has been down since ") {
			w.t.Fatalf("while it is down: %+v", i)
		}
		w.list[1].mon.Release()
		ended := time.Now()
		i := m.onlyIncident(application.ResourceFailed, `resource "r2" failed on NODE1 (exit status 3)`)
		w.wantNear("the start", i.Began, began)
		w.wantNear("the end", i.Ended, ended)
		if i.Interruptions != 2 || i.DownSeconds < 20 || i.DownSeconds > 21 || !strings.HasSuffix(i.Text, "and now runs on NODE2") {
			w.t.Errorf("%+v", i)
		}
	})
}

// An incident that lasts continues under the next leader, and ends when an administrator gives up.
func TestIncidentOutlastsLeader(t *testing.T) {
	recording(t, 3, func(w *world) {
		old := w.leader()
		owner := w.list[old.id%3]
		old.moveTo(owner.id)
		slow, began := owner.hold("r2"), time.Now()
		owner.mon.Fail("r2", "exit status 3")
		<-slow
		time.Sleep(time.Second)
		old.cutPower()
		time.Sleep(20 * time.Second)
		owner.mon.Release()
		ended := time.Now()
		i := owner.onlyIncident(application.ResourceFailed, "exit status 3")
		w.wantNear("the start", i.Began, began)
		w.wantNear("the end", i.Ended, ended)
	})
}

func TestSlowMoveIsPlannedIncident(t *testing.T) {
	recording(t, 2, func(w *world) {
		slow := w.list[1].hold("r2")
		w.list[0].do(failover.Request{Kind: failover.RequestMoveGroupTo, Object: "g", Node: 2})
		<-slow
		time.Sleep(30 * time.Second)
		w.list[1].mon.Release()
		if i := w.list[0].onlyIncident(application.Planned, "move g to NODE2"); i.DownSeconds < 30 || i.DownSeconds > 31 {
			w.t.Errorf("%+v", i)
		}
	})
}

// The incident and the history outlast a power cut of all nodes. The start is known within bounds.
func TestIncidentOfPowerCut(t *testing.T) {
	recording(t, 3, func(w *world) {
		m := w.list[0]
		m.moveTo(2)
		time.Sleep(50 * time.Second)
		before := m.answer(`{"kind":"history","limit":1000}`).History
		began := time.Now()
		var all sync.WaitGroup
		for _, each := range w.list {
			all.Go(each.cutPower)
		}
		all.Wait()
		time.Sleep(time.Hour)
		for _, each := range w.list {
			each.start()
		}
		time.Sleep(30 * time.Second)
		m.until(failover.GroupOnline, 0)
		i := m.onlyIncident(application.ClusterDown, "all nodes were down")
		if i.Began.After(began) || i.BeganBy.Before(began) || i.BeganBy.Sub(i.Began) > 40*time.Second || i.Ended.Sub(began) < time.Hour ||
			!strings.Contains(i.Text, "a time between") {
			w.t.Errorf("the power was cut at %v: %+v", began, i)
		}
		after := m.answer(`{"kind":"history","limit":1000}`).History
		same := func(a, b Entry) bool { return a.At == b.At && a.Action.Text == b.Action.Text }
		if len(after) <= len(before) || !slices.EqualFunc(after[len(after)-len(before):], before, same) {
			w.t.Errorf("the history was\n%+v\nand is\n%+v", before, after)
		}
	})
}

// The history outlasts an orderly stop, which clears the volatile records, and keeps its limit.
func TestHistoryOutlastsStops(t *testing.T) {
	recording(t, 1, func(w *world) {
		m := w.list[0]
		for round := range 3 {
			for range 250 {
				m.do(failover.Request{Kind: failover.RequestPauseNode, Node: 1})
				m.do(failover.Request{Kind: failover.RequestResumeNode, Node: 1})
			}
			m.stop()
			w.must(m.mon.Stop(context.Background()))
			inc, _ := m.db.RunLease()
			m.db.ReportLeft(inc)
			w.must(m.db.Close())
			m.start()
			m.ready()
			m.until(failover.GroupOnline, 1)
			list := m.answer(`{"kind":"history","limit":5000}`).History
			ordered := slices.IsSortedFunc(list, func(a, b Entry) int { return b.Time.Compare(a.Time) })
			if least := min(500*(round+1), historySlots); len(list) < least || len(list) > min(least+50, historySlots) || !ordered {
				w.t.Fatalf("round %d: %d entries, ordered: %t", round, len(list), ordered)
			}
		}
	})
}

func TestIncidentOfSuspension(t *testing.T) {
	recording(t, 1, func(w *world) {
		m, ended := w.list[0], time.Now()
		m.mon.Suspend(8*time.Second, "r1", "r2")
		i := m.onlyIncident(application.LeaseLost, "NODE1 had no lease")
		w.wantNear("the start", i.Began, ended.Add(-8*time.Second))
		w.wantNear("the end", i.Ended, ended)
	})
}

// A resource that is online and cannot serve is down, unless that passes at once.
func TestIncidentOfRefusal(t *testing.T) {
	recording(t, 1, func(w *world) {
		m := w.list[0]
		refuse := func(length time.Duration) {
			paused := map[string]types.Trouble{"guest": {Kind: types.TroubleKind(health.CannotServe), Text: "the guest is paused"}}
			m.mon.Report(resmon.Event{Kind: resmon.StatusText, Resource: "r2", Facts: &types.Facts{Troubles: paused}})
			time.Sleep(length)
			m.mon.Report(resmon.Event{Kind: resmon.StatusText, Resource: "r2", Facts: &types.Facts{}})
			time.Sleep(settled)
		}
		refuse(2 * time.Second)
		began := time.Now()
		refuse(time.Minute)
		i := m.onlyIncident(application.CannotServe, "the guest is paused")
		w.wantNear("the start", i.Began, began)
		w.wantNear("the end", i.Ended, began.Add(time.Minute))
	})
}

// The removal of an application ends its incident, which stays in the list.
func TestIncidentOfRemovedApplication(t *testing.T) {
	recording(t, 1, func(w *world) {
		m := w.list[0]
		w.rename(schema.KeyGroups, "g", "Shop")
		m.mon.Fail("r2", "exit status 3")
		time.Sleep(time.Second)
		m.mon.Fail("r2", "exit status 3")
		time.Sleep(settled)
		w.must(m.db.Update(w.t.Context(), w.who, func(tx *registry.Tx) error {
			return errors.Join(tx.DeleteKey(registry.Root, schema.KeyResources+`\r1`), tx.DeleteKey(registry.Root, schema.KeyResources+`\r2`),
				tx.DeleteKey(registry.Root, schema.KeyGroups+`\g`), schema.Touch(tx, schema.ClassGroup))
		}))
		if i := m.onlyIncident(application.ResourceFailed, "r2"); i.Name != "Shop" || i.Outcome != application.Removed || len(m.summaries()) != 0 {
			w.t.Errorf("%+v, %+v", i, m.summaries())
		}
	})
}

// A database is one application, and the cluster's own groups are none.
func TestApplications(t *testing.T) {
	recording(t, 3, func(base *world) {
		w := addRecordClone(base, postgres.Type)
		w.group("idle", "r9")
		time.Sleep(time.Second)
		s, err := w.list[0].e.Health(w.t.Context())
		w.must(err)
		var got []string
		for _, a := range health.Applications(s) {
			got = append(got, fmt.Sprint(a.Name, " ", a.Kind, " ", a.Health, " ", a.Failover.Verdict, " ", len(a.Groups), " ", a.Clones))
		}
		want := []string{"Db database down not-running 3 [Db]", "g service healthy yes 1 []", "idle service offline not-running 1 []"}
		if !slices.Equal(got, want) {
			w.t.Errorf("got %q, want %q", got, want)
		}
		present, err := w.list[0].e.PresentHealth(w.t.Context()) // the alerts use it
		if err != nil || len(present.Applications) != len(want) {
			w.t.Errorf("the present health has %+v: %v", present.Applications, err)
		}
	})
}
