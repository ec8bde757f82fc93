package engine

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover"
	"clusd/failover/detect"
)

// observing is recording. Its function news waits until the cluster is quiet, and returns the
// observations that a node has got since the last call.
func observing(t *testing.T, size int, test func(w *world, news func(*machine) []*Entry)) {
	t.Helper()
	recording(t, size, func(w *world) {
		var next uint64
		news := func(m *machine) (list []*Entry) {
			time.Sleep(40 * time.Second)
			entries := m.archived()
			for _, position := range slices.Sorted(maps.Keys(entries)) {
				if e := entries[position]; position >= next && e.Observed != nil && e.GroupName != "Cluster Group" {
					list, next = append(list, e), position+1
				}
			}
			return list
		}
		w.wantObserved(news(w.list[0]), "cluster formed NODE1", "g came online NODE1")
		test(w, news)
	})
}

func describeObserved(list []*Entry) (lines []string) {
	for _, e := range list {
		o := e.Observed
		words := fmt.Sprint(e.ResourceName, " ", e.GroupName, " ", o.Kind, " ", e.NodeNames[e.Action.Node])
		lines = append(lines, strings.Join(strings.Fields(words), " "))
	}
	return lines
}

func (w *world) wantObserved(list []*Entry, want ...string) {
	w.t.Helper()
	if got := describeObserved(list); !slices.Equal(got, want) {
		w.t.Errorf("observed %q, want %q", got, want)
	}
}

// quorumLosses returns those entries, in the order of their nodes.
func quorumLosses(list []*Entry) []*Entry {
	list = slices.DeleteFunc(list, func(e *Entry) bool { return e.Observed.Kind != ObservedQuorumLost })
	slices.SortStableFunc(list, func(a, b *Entry) int { return int(a.Action.Node) - int(b.Action.Node) })
	return list
}

func (w *world) eachAtOnce(list []*machine, f func(*machine)) {
	var all sync.WaitGroup
	for _, m := range list {
		all.Go(func() { f(m) })
	}
	all.Wait()
}

// eachLink calls f for both directions of the links between some nodes and all others.
func (w *world) eachLink(of []*machine, f func(from, to string)) {
	for _, a := range of {
		for _, b := range w.list {
			if a != b {
				f(a.host(), b.host())
				f(b.host(), a.host())
			}
		}
	}
}

// stopInOrder ends a node as the daemon does. Without quorum, its request outlasts its lease.
func (m *machine) stopInOrder() {
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	_ = m.e.Leave(ctx)
	m.exit()
}

// exit ends a node that has been emptied.
func (m *machine) exit() {
	m.stop()
	err := m.mon.Stop(context.Background())
	inc, _ := m.db.RunLease()
	m.db.ReportLeft(inc)
	m.w.must(errors.Join(err, m.db.Close()))
	m.db = nil
}

// crash is cutPower, but the process does not get to note its end.
func (m *machine) crash() {
	path := filepath.Join(m.home(), outageFile)
	data, err := os.ReadFile(path)
	m.w.must(err)
	m.cutPower()
	m.w.must(os.WriteFile(path, data, 0o600))
}

func TestObservationsOfGroups(t *testing.T) {
	observing(t, 3, func(w *world, news func(*machine) []*Entry) {
		m := w.list[0]
		decisions := len(m.answer(`{"kind":"history"}`).History)
		m.do(failover.Request{Kind: failover.RequestOfflineGroup, Object: "g"})
		w.wantObserved(news(m), "g went offline NODE1")
		if now := len(m.answer(`{"kind":"history"}`).History); now != decisions {
			w.t.Errorf("the history had %d decisions, and has %d", decisions, now)
		}
		m.do(failover.Request{Kind: failover.RequestMoveGroupTo, Object: "g", Node: 3})
		w.wantObserved(news(m))
		m.do(online("g"))
		w.wantObserved(news(m), "g came online NODE3")
		m.moveTo(2)
		w.wantObserved(news(m), "g went offline NODE3", "g came online NODE2")
		w.list[1].mon.Fail("r2", "exit status 3")
		w.wantObserved(news(m), "g came online NODE2")
		for _, mode := range []uint32{failover.MaintenanceOwn, 0} {
			m.do(failover.Request{Kind: failover.RequestSetMaintenance, Object: "r2", Value: mode})
		}
		w.wantObserved(news(m), "r2 g resource maintenance began NODE2", "r2 g resource maintenance ended NODE2")

		w.list[1].crash()
		list := news(m)
		if len(list) != 1 || list[0].Observed.Kind != ObservedGroupOnline || list[0].Action.Node == 2 {
			w.t.Errorf("after the loss of the owner: %q", describeObserved(list))
		}
	})
}

// A new leader observes the end of a start that the old one has begun.
func TestObservationOutlastsLeader(t *testing.T) {
	observing(t, 3, func(w *world, news func(*machine) []*Entry) {
		leader := w.leader()
		target := w.list[leader.id%3]
		if target.id == 1 {
			target = w.list[1]
		}
		slow := target.hold("r2")
		target.do(failover.Request{Kind: failover.RequestMoveGroupTo, Object: "g", Node: target.id})
		<-slow
		leader.crash()
		time.Sleep(15 * time.Second)
		target.mon.Release()
		w.wantObserved(news(target), "g went offline NODE1", fmt.Sprint("g came online NODE", target.id))
	})
}

func TestLostQuorumIsObserved(t *testing.T) {
	observing(t, 3, func(w *world, news func(*machine) []*Entry) {
		m, began := w.list[0], time.Now()
		w.eachLink(w.list, w.net.Cut)
		time.Sleep(12 * time.Second)
		w.eachLink(w.list, w.net.Heal)
		list := quorumLosses(news(m))
		w.wantObserved(list, "quorum lost NODE1", "quorum lost NODE2", "quorum lost NODE3")
		for _, e := range list {
			if after := e.Observed.Time.Sub(began); after < 6*time.Second || after > 10*time.Second {
				w.t.Errorf("a lease of 8 s has ended after %v", after)
			}
		}

		w.eachLink(w.list[2:], w.net.Cut)
		time.Sleep(20 * time.Second)
		w.eachLink(w.list[2:], w.net.Heal)
		w.wantObserved(quorumLosses(news(m)), "quorum lost NODE3")
	})
}

// The survivor remembers the loss although it is restarted before the others return.
func TestLostQuorumOutlastsRestart(t *testing.T) {
	observing(t, 3, func(w *world, news func(*machine) []*Entry) {
		m := w.list[0]
		w.eachAtOnce(w.list[1:], (*machine).cutPower)
		time.Sleep(time.Minute)
		m.stopInOrder()
		for _, each := range w.list {
			each.start()
		}
		w.wantObserved(quorumLosses(news(m)), "quorum lost NODE1")
	})
}

func TestPowerCutIsLostQuorum(t *testing.T) {
	observing(t, 3, func(w *world, news func(*machine) []*Entry) {
		w.eachAtOnce(w.list, (*machine).crash)
		time.Sleep(time.Hour)
		for _, each := range w.list {
			each.start()
		}
		if list := quorumLosses(news(w.list[0])); len(list) != 1 || !strings.Contains(list[0].Action.Reason.Cause, "all nodes were down") {
			w.t.Errorf("observed %q", describeObserved(list))
		}
	})
}

func TestHealthyClusterLosesNoQuorum(t *testing.T) {
	for name, chore := range map[string]func(w *world){
		"election": func(w *world) {
			w.leader().crash()
			time.Sleep(time.Minute)
		},
		"short interruption": func(w *world) {
			w.eachLink(w.list, w.net.Cut)
			time.Sleep(3 * time.Second)
			w.eachLink(w.list, w.net.Heal)
		},
		"reload": func(w *world) {
			for _, m := range w.list {
				m.replace()
			}
		},
		"stop of one node after another": func(w *world) {
			for _, m := range w.list {
				m.stopInOrder()
			}
		},
		"shutdown of the cluster": func(w *world) {
			w.list[0].do(failover.Request{Kind: failover.RequestShutdown})
			for _, m := range w.list {
				<-m.e.Halted()
			}
			w.eachAtOnce(w.list[1:], (*machine).exit)
			time.Sleep(20 * time.Second) // the last node is slow
			w.list[0].exit()
		},
		"stop that finds the others gone": func(w *world) {
			w.eachLink(w.list, w.net.Cut)
			w.eachAtOnce(w.list, (*machine).stopInOrder)
			w.eachLink(w.list, w.net.Heal)
		},
		"stop of all nodes at once": func(w *world) { w.eachAtOnce(w.list, (*machine).stopInOrder) },
	} {
		t.Run(name, func(t *testing.T) {
			observing(t, 3, func(w *world, news func(*machine) []*Entry) {
				chore(w)
				for _, m := range w.list {
					if m.db == nil {
						m.start()
						time.Sleep(20 * time.Second) // the first node waits for the others
					}
				}
				w.wantObserved(quorumLosses(news(w.list[0])))
				w.list[0].until(failover.GroupOnline, 0)
			})
		})
	}
}

func TestObservationOfEmbeddedFailure(t *testing.T) {
	s := &failover.State{Live: failover.Live{Resources: map[string]*failover.ResourceLive{"r": {Group: "g"}}}}
	e := failover.Event{Kind: failover.EventHealth, Node: 2, Resource: "r", Outcome: failover.OutcomeEmbedded}
	if list := new(stepObserver).causes(s, e); list != nil {
		t.Errorf("a report that the step has ignored gives %+v", list)
	}
	s.Changed.Resources = map[string]bool{"r": true}
	want := observed{Kind: ObservedEmbeddedFailure, Node: 2, Group: "g", Resource: "r"}
	if list := new(stepObserver).causes(s, e); len(list) != 1 || list[0] != want {
		t.Errorf("got %+v, want %+v", list, want)
	}
}

func TestObservationsOfLinks(t *testing.T) {
	observing(t, 3, func(w *world, news func(*machine) []*Entry) {
		m := w.list[2]
		set := func(i detect.InterfaceState, n detect.NetworkState) {
			w.must(m.db.Update(w.t.Context(), w.who, func(tx *registry.Tx) error {
				list, err := schema.NetworkInterfaces(tx)
				own := list[slices.IndexFunc(list, func(i schema.NetworkInterface) bool { return i.Node == 3 })]
				return errors.Join(err, tx.SetVolatile(schema.VolatileInterface+own.ID, []byte{byte(i)}),
					tx.SetVolatile(schema.VolatileNetwork+own.Network, []byte{byte(n)}))
			}))
		}
		set(detect.InterfaceFailed, detect.NetworkUp) // as when a node dies
		time.Sleep(time.Second)
		set(detect.InterfaceUnavailable, detect.NetworkUp)
		time.Sleep(time.Minute)
		set(detect.InterfaceUp, detect.NetworkUp)
		w.wantObserved(news(m))

		leader := w.leader()
		set(detect.InterfaceUnreachable, detect.NetworkPartitioned)
		list := news(m)
		w.wantObserved(list, "interface unreachable NODE3", fmt.Sprint("network partitioned NODE", leader.id))
		if o := list[0].Observed; o.Interface != "NODE3 - Ethernet" || o.Network == "" || o.Network != list[1].Observed.Network {
			w.t.Errorf("the names are %+v and %+v", o, list[1].Observed)
		}
		leader.replace()
		w.wantObserved(news(m))
		set(detect.InterfaceUp, detect.NetworkUp)
		w.wantObserved(news(m), "interface up NODE3", fmt.Sprint("network up NODE", w.leader().id))
	})
}

func TestObservationOfDNSFailure(t *testing.T) {
	observing(t, 1, func(w *world, news func(*machine) []*Entry) {
		m := w.list[0]
		w.must(m.db.Update(w.t.Context(), w.who, func(tx *registry.Tx) error {
			key, err := tx.OpenKey(registry.Root, schema.KeyResources+`\r1`)
			return errors.Join(err, tx.SetString(key, schema.ValType, typeNetworkName))
		}))
		news(m)
		for _, step := range []struct {
			code uint32
			want []string
		}{{0, nil}, {9005, []string{"r1 g DNS update failed NODE1"}}, {9005, nil}} {
			w.must(m.db.Update(w.t.Context(), w.who, func(tx *registry.Tx) error {
				key, _, err := tx.CreateKey(registry.Root, schema.KeyResources+`\r1\`+schema.KeyParameters, nil)
				return errors.Join(err, tx.SetDWord(key, "StatusDNS", step.code))
			}))
			w.wantObserved(news(m), step.want...)
		}
	})
}

// A fault of the database is observed once, even if it is over before the next sample.
func TestObservationsOfDatabase(t *testing.T) {
	w := &nodeWatch{e: &Engine{node: 1}}
	for _, s := range []nodeSample{{}, {diskFull: true}, {diskFull: true}, {damaged: true}, {damaged: true}, {repairs: 1}, {repairs: 2}, {repairs: 2}} {
		w.judge(s)
	}
	var got []ObservationKind
	for _, o := range w.unreported {
		got = append(got, o.Kind)
	}
	if want := []ObservationKind{ObservedDiskFull, ObservedStoreDamaged, ObservedStoreDamaged}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestObservationsAddNoPlans(t *testing.T) {
	observing(t, 2, func(w *world, news func(*machine) []*Entry) {
		m := w.list[0]
		watcher := m.db.WatchCommitted(0)
		defer watcher.Close()
		m.moveTo(2)
		w.wantObserved(news(m), "g went offline NODE1", "g came online NODE2")
		ctx, cancel := context.WithTimeout(w.t.Context(), time.Second)
		defer cancel()
		plans := 0
		for c, err := watcher.Next(ctx); err == nil; c, err = watcher.Next(ctx) {
			if c.Who.Call == planCall {
				plans++
			}
		}
		if plans != 3 { // for the request, the stop and the start
			w.t.Errorf("the move took %d plans", plans)
		}
	})
}
