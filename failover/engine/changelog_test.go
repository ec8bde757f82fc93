package engine

import (
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rs/zerolog"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover"
)

// sharedLog collects the log lines of all nodes.
type sharedLog struct {
	mu   sync.Mutex
	text strings.Builder
}

func (l *sharedLog) Write(line []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(line)
}

func (l *sharedLog) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}

// await waits until the log has lines that match the patterns, in that order.
func (l *sharedLog) await(t *testing.T, patterns ...string) {
	t.Helper()
	want := regexp.MustCompile(strings.Join(patterns, `(?s:.*)`))
	for deadline := time.Now().Add(limit); !want.MatchString(l.String()); time.Sleep(10 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("no lines %q in\n%s", patterns, l)
		}
	}
}

// rename gives a group or resource a name that differs from its id.
func (w *world) rename(container, id, name string) {
	w.t.Helper()
	w.must(w.list[0].db.Update(w.t.Context(), w.who, func(tx *registry.Tx) error {
		key, err := tx.OpenKey(registry.Root, container+`\`+id)
		return errors.Join(err, tx.SetString(key, schema.ValName, name))
	}))
}

// answer asks the node a question.
func (m *machine) answer(question string) (a Answer) {
	m.w.t.Helper()
	out, err := m.e.Ask(m.w.t.Context(), []byte(question))
	m.w.must(err)
	m.w.must(json.Unmarshal(out, &a))
	return a
}

// A start, a failure, a failover and a drain are logged with names at the default level. The
// answer to why has their times, and the history keeps the names of a deleted group.
func TestChangesAreLogged(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		log := &sharedLog{}
		w := emptyWorld(t, zerolog.New(log).Level(zerolog.InfoLevel))
		first := w.add()
		began := time.Now().Add(-time.Minute)
		w.group("g", "r")
		w.rename(schema.KeyGroups, "g", "Shop")
		w.rename(schema.KeyResources, "r", "web")
		first.do(failover.Request{Kind: failover.RequestOnlineGroup, Object: "g"})
		first.until(failover.GroupOnline, 1)
		w.add()
		const web = `"resource":"web","group":"Shop","owner":"NODE1",`
		log.await(t, web+`"state":"OnlinePending","was":"Offline"`, web+`"state":"Online","was":"OnlinePending"`,
			`"group":"Shop","owner":"NODE1","state":"Online","was":"Pending","message":"group changed state"`, `"member":"NODE2".*"message":"node came up"`)

		first.mon.Fail("r", "exit status 3")
		log.await(t, `"level":"warn".*`+web+`"cause":"exit status 3","message":"resource failed"`, web+`"state":"Online"`)
		first.mon.Fail("r", "exit status 4")
		log.await(t, web+`"cause":"exit status 4","message":"resource failed"`, `"group":"Shop","from":"NODE1","to":"NODE2","kind":"failover".*"group moved"`)
		first.until(failover.GroupOnline, 2)
		if n := strings.Count(log.String(), `"resource failed"`); n != 2 {
			t.Errorf("%d lines for 2 failures:\n%s", n, log)
		}

		first.do(failover.Request{Kind: failover.RequestPauseNode, Node: 2, Drain: true})
		log.await(t, `"member":"NODE2".*"node paused"`, `"member":"NODE2".*"message":"drain started"`, `"from":"NODE2","to":"NODE1","kind":"drain"`)
		first.until(failover.GroupOnline, 1)

		a := first.answer(`{"kind":"why","group":"g"}`)
		d := a.Detail
		if d == nil || d.Busy || len(d.Members) != 1 || d.Members[0].Name != "web" || len(d.Decisions) != len(a.Why) {
			t.Fatalf("why: %+v", d)
		}
		f := d.Members[0].Failure
		if f == nil || f.Cause != "exit status 4" || f.Node != 1 {
			t.Fatalf("last failure: %+v", f)
		}
		for _, at := range append(d.Decisions, f.Time, d.Since, d.Members[0].Since, d.Members[0].Decided) {
			if at.Before(began) || at.After(time.Now().Add(time.Minute)) {
				t.Errorf("why has the time %v: %+v", at, d)
			}
		}

		first.do(failover.Request{Kind: failover.RequestOfflineGroup, Object: "g"})
		first.until(failover.GroupOffline, 1)
		w.must(first.db.Update(t.Context(), w.who, func(tx *registry.Tx) error {
			return errors.Join(tx.DeleteKey(registry.Root, schema.KeyResources+`\r`), tx.DeleteKey(registry.Root, schema.KeyGroups+`\g`))
		}))
		if h := first.answer(`{"kind":"history","group":"g"}`).History[0]; h.GroupName != "Shop" || h.NodeNames[2] != "NODE2" {
			t.Errorf("history of a deleted group: %+v", h)
		}
	})
}

// planned returns a state in which the groups g0, g1, ... each have one resource and run on NODE1.
func planned(groups int) (s *failover.State, step func(*changeLog, failover.Event)) {
	c := &failover.Config{
		Nodes:  map[uint32]*failover.NodeConfig{1: {Name: "NODE1"}, 2: {Name: "NODE2"}},
		Groups: map[string]*failover.GroupConfig{}, Resources: map[string]*failover.ResourceConfig{},
	}
	for i := range groups {
		g, r := failover.DefaultGroup(), failover.DefaultResource()
		g.Name, g.Online = fmt.Sprint("Group ", i), true
		r.Name, r.Group, r.Online = fmt.Sprint("Resource ", i), fmt.Sprint("g", i), true
		c.Groups[r.Group], c.Resources[fmt.Sprint("r", i)] = &g, &r
	}
	s = &failover.State{Live: failover.Live{
		Nodes: map[uint32]*failover.NodeLive{}, Groups: map[string]*failover.GroupLive{}, Resources: map[string]*failover.ResourceLive{},
	}}
	step = func(log *changeLog, e failover.Event) {
		log.begin(s)
		actions := failover.Step(s, e)
		log.observe(s, e, actions)
		for _, a := range actions {
			if a.Kind == failover.ActionOnline {
				step(log, failover.Event{
					Kind: failover.EventResult, Node: a.Place.Node, Incarnation: a.Place.Incarnation,
					Resource: a.Resource, Number: a.Number, Outcome: failover.OutcomeOnline,
				})
			}
		}
	}
	setup := &changeLog{}
	step(setup, failover.Event{Kind: failover.EventConfig, Config: c})
	step(setup, failover.Event{Kind: failover.EventNodeUp, Node: 1, Incarnation: 1})
	step(setup, failover.Event{Kind: failover.EventNodeUp, Node: 2, Incarnation: 2})
	return s, step
}

// A new leader logs the loss of a node and its consequences, and nothing that happened earlier.
func TestNodeLossIsLogged(t *testing.T) {
	_, step := planned(1)
	log, out := &changeLog{}, &sharedLog{}
	step(log, failover.Event{Kind: failover.EventTick})
	if len(log.pending) > 0 {
		t.Errorf("lines without a change: %v", log.pending)
	}
	step(log, failover.Event{Kind: failover.EventNodeDown, Node: 1, Incarnation: 1})
	log.flush(zerolog.New(out))
	out.await(t, `"level":"warn","member":"NODE1".*"message":"node lost"`, `"group":"Group 0","from":"NODE1","to":"NODE2","kind":"node-loss","cause":"[^"]*NODE1`,
		`"resource":"Resource 0","group":"Group 0","owner":"NODE2","state":"Online"`)
}

// BenchmarkChangeLog measures the lines for one changed resource, among few and many groups.
func BenchmarkChangeLog(b *testing.B) {
	for _, groups := range []int{10, 1000} {
		s, _ := planned(groups)
		log := &changeLog{}
		log.begin(s)
		s.Changed = failover.Changed{Groups: map[string]bool{"g0": true}, Resources: map[string]bool{"r0": true}}
		b.Run(fmt.Sprint(groups, " groups"), func(b *testing.B) {
			for b.Loop() {
				s.Live.Resources["r0"].State ^= failover.ResourceOnline ^ failover.ResourceOffline
				log.observe(s, failover.Event{}, nil)
				log.flush(zerolog.Nop())
			}
		})
	}
}
