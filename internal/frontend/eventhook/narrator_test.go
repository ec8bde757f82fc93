package eventhook

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"clusd/clusdb/registry"
	"clusd/internal/api/alert"
	"clusd/internal/api/application"
	"clusd/internal/api/health"
	"clusd/internal/cluster/incidents"
	"clusd/internal/testkit/testnode"
)

// scene plays faults in virtual time, with the real records and the real judge of status.
type scene struct {
	t       *testing.T
	service *Service
	watch   *problemWatch
	tracker *incidents.Tracker
	now     time.Time
	facts   health.Snapshot

	checks    int
	newLeader int // the check before which the leader changes
	index     uint64
	events    []Event
}

// newScene has applications that serve on N2. Each has one group, whose ID is its name.
func newScene(t *testing.T, applications int) *scene {
	t.Helper()
	s := &scene{t: t, service: &Service{cfg: Config{DB: testnode.OpenDB(t)}}, now: time.Now().Add(-time.Hour)}
	s.watch = s.service.newProblemWatch(nil)
	check(t, s.service.cfg.DB.Local(func(tx *registry.Tx) (err error) {
		s.tracker, err = incidents.Load(tx, incidents.Term{}, incidents.Clock{})
		return err
	}))
	s.facts.Nodes = []health.Node{{ID: "2", Name: "N2", State: "Up"}}
	for i := range applications {
		id := fmt.Sprint("a", i)
		s.facts.Groups = append(s.facts.Groups, health.Group{ID: id, Name: id})
		s.facts.Applications = append(s.facts.Applications, health.Application{
			ID: id, Groups: []application.Group{{ID: id}}, Resources: []health.Part{{ID: id}},
		})
		s.serve(i, "N2")
	}
	s.wait(5 * time.Second)
	return s
}

func (s *scene) observe(app int, o incidents.Observation) {
	o.ID = s.facts.Groups[app].ID
	o.Name, o.At = o.ID, s.now
	s.tracker.Observe(o)
}

func (s *scene) setGroup(app int, g health.Group) {
	g.ID = s.facts.Groups[app].ID
	g.Name = g.ID
	s.facts.Groups[app] = g
}

func (s *scene) serve(app int, node string) {
	s.setGroup(app, health.Group{State: "Online"})
	s.observe(app, incidents.Observation{State: incidents.Serving, Node: node})
}

func (s *scene) interrupt(app int, cause application.Cause, why string) {
	s.observe(app, incidents.Observation{State: incidents.Down, Cause: cause, Why: why})
}

func (s *scene) each(do func(app int)) {
	for app := range s.facts.Groups {
		do(app)
	}
}

func (s *scene) loseNode() {
	s.facts.Nodes[0].State = "Down"
	s.each(func(app int) { s.interrupt(app, application.NodeLost, "node N2 was lost") })
}

// crash interrupts the first application for a second.
func (s *scene) crash(restartOn string) {
	s.interrupt(0, application.ResourceFailed, "it crashed")
	s.now = s.now.Add(time.Second)
	s.observe(0, incidents.Observation{State: incidents.Serving, Node: restartOn})
}

// wait runs the checks of a time, and collects their events.
func (s *scene) wait(d time.Duration) {
	db := s.service.cfg.DB
	for range d / problemInterval {
		s.now = s.now.Add(problemInterval)
		s.tracker.Settle(s.now)
		for s.tracker.Unstored() {
			var stored func()
			testnode.Update(s.t, db, func(tx *registry.Tx) (err error) {
				stored, err = s.tracker.Write(tx, incidents.Clock{})
				return err
			})
			stored()
		}
		s.checks++
		if s.checks == s.newLeader {
			s.watch = s.service.newProblemWatch(nil)
		}
		check(s.t, s.watch.announce(s.t.Context(), health.ProblemsOf(s.facts)))
		check(s.t, db.Local(s.collect))
	}
}

func (s *scene) collect(tx *registry.Tx) error {
	seen := s.index
	for v, err := range tx.Volatiles(problemRecord) {
		if err != nil {
			return err
		}
		if v.Changed > seen {
			s.events = append(s.events, *ofProblem(v.Data))
			s.index = v.Changed
		}
	}
	return nil
}

// mails waits until all is quiet, and returns what the guide's receiver has got.
func (s *scene) mails() (lines []string) {
	s.wait(3 * time.Minute)
	for i := range s.events {
		if e := &s.events[i]; wants(alert.Settings{Mail: &alert.Mail{}, ProblemsOnly: true}, e) {
			lines = append(lines, e.Kind+" "+e.Severity+": "+e.Text)
		}
	}
	return lines
}

var stories = []struct {
	name         string
	applications int
	play         func(*scene)
	want         []string
}{
	{"lost node", 100, func(s *scene) {
		s.loseNode()
		s.wait(5 * time.Second)
		s.each(func(app int) { s.serve(app, []string{"N1", "N3"}[app%2]) })
		s.wait(2 * time.Minute)
		s.facts.Nodes[0].State = "Up"
	}, []string{
		`problem warning: node "N2" is Down; 100 applications were down for up to 5s, and now run on N1 (50) and N3 (50)`,
		`problem-ended info: ended: node "N2" is Down`,
	}},
	{"lost node and slow starts", 100, func(s *scene) {
		s.loseNode()
		s.wait(30 * time.Second)
		s.each(func(app int) {
			s.serve(app, "N1")
			if app%10 == 0 {
				s.wait(20 * time.Second)
			}
		})
		s.wait(time.Minute)
		s.facts.Nodes[0].State = "Up"
	}, []string{
		`problem error: node "N2" is Down; 100 applications are down`,
		`incident-ended info: 100 applications were down for up to 3m50s, and now run on N1`,
		`problem-ended info: ended: node "N2" is Down`,
	}},
	{"lost node and failed starts", 100, func(s *scene) {
		s.loseNode()
		s.each(func(app int) { s.setGroup(app, health.Group{State: "Failed"}) })
		s.wait(2 * time.Minute)
		s.facts.Nodes[0].State = "Up"
		s.each(func(app int) { s.serve(app, "N2") })
	}, []string{
		`problem error: node "N2" is Down; 100 applications are down`,
		`problem-ended info: ended: node "N2" is Down; 100 applications were down for up to 2m0s, and now run on N2`,
	}},
	{"lost node and a group that waits for it", 2, func(s *scene) {
		s.loseNode()
		s.setGroup(0, health.Group{State: "Offline", Lacking: true, Nodes: []string{"N2"}})
		s.wait(5 * time.Second)
		s.serve(1, "N1")
		s.wait(time.Minute)
		s.facts.Nodes[0].State = "Up"
		s.serve(0, "N2")
	}, []string{
		`problem error: node "N2" is Down; a0 is down; a1 was down for 5s, and now runs on N1`,
		`problem-ended info: ended: node "N2" is Down; a0 was down for 1m5s, and now runs on N2`,
	}},
	{"two crashes", 1, func(s *scene) {
		s.crash("N2")
		s.wait(time.Minute)
		s.crash("N1")
	}, []string{
		"incident warning: it crashed; a0 was down for 1s, and now runs on N2",
		"incident warning: it crashed; a0 was down for 1s, and now runs on N1",
	}},
	{"drill", 1, func(s *scene) {
		s.crash("N1")
		s.crash("N3")
		s.interrupt(0, application.ResourceFailed, "it crashed")
		s.setGroup(0, health.Group{State: "Failed"})
		s.wait(2 * time.Minute)
		s.setGroup(0, health.Group{State: "Offline"})
		s.observe(0, incidents.Observation{State: incidents.Gone})
	}, []string{
		`problem error: group "a0" is Failed; a0 is down`,
		`problem-ended info: ended: group "a0" is Failed; a0 was removed`,
	}},
	{"slow restart that becomes a problem", 1, func(s *scene) {
		s.interrupt(0, application.ResourceFailed, "it crashed")
		s.wait(time.Minute)
		s.setGroup(0, health.Group{State: "Pending", Lacking: true, Pending: time.Hour})
		s.wait(time.Minute)
		s.serve(0, "N1")
	}, []string{
		"incident error: it crashed; a0 is down",
		"incident-ended info: a0 was down for 2m0s, and now runs on N1",
	}},
	{"problem that outlasts its outage", 1, func(s *scene) {
		s.interrupt(0, application.ResourceFailed, "it crashed")
		s.wait(time.Minute)
		s.setGroup(0, health.Group{State: "Failed"})
		s.wait(time.Minute)
		s.observe(0, incidents.Observation{State: incidents.Serving, Node: "N1"})
	}, []string{
		"incident error: it crashed; a0 is down",
		"incident-ended info: a0 was down for 2m0s, and now runs on N1",
		`problem error: group "a0" is Failed`,
	}},
	{"all nodes", 5, func(s *scene) {
		s.each(func(app int) { s.interrupt(app, application.ClusterDown, "all nodes were down") })
		s.now = s.now.Add(time.Minute)
		s.each(func(app int) {
			s.serve(app, "N1")
			s.wait(5 * time.Second)
		})
	}, []string{"incident warning: all nodes were down; 5 applications were down for up to 1m20s, and now run on N1"}},
	{"planned move, and another problem", 1, func(s *scene) {
		s.interrupt(0, application.Planned, "it was moved")
		s.facts.Nodes[0].Disk = health.DiskFull
		s.wait(50 * time.Second)
		s.serve(0, "N1")
	}, []string{"problem error: disk full: N2"}},
	{"planned move that fails", 1, func(s *scene) {
		s.interrupt(0, application.Planned, "it was moved")
		s.setGroup(0, health.Group{State: "Offline", Lacking: true})
		s.wait(time.Minute)
		s.serve(0, "N1")
	}, []string{
		`problem error: group "a0" is Offline; a0 is down`,
		`problem-ended info: ended: group "a0" is Offline; a0 was down for 1m0s, and now runs on N1`,
	}},
}

// Each story has the same messages, also if the leader changes in it.
func TestStories(t *testing.T) {
	for _, story := range stories {
		for _, newLeader := range []int{0, 3, 5, 28} {
			t.Run(fmt.Sprint(story.name, " ", newLeader), func(t *testing.T) {
				s := newScene(t, story.applications)
				s.newLeader = newLeader
				story.play(s)
				if got := s.mails(); !slices.Equal(got, story.want) {
					t.Errorf("got:\n%s\nwant:\n%s", strings.Join(got, "\n"), strings.Join(story.want, "\n"))
				}
			})
		}
	}
}

// A program gets the beginning and the end of every problem, with a bounded list of incidents.
func TestProgramsGetEveryProblem(t *testing.T) {
	s := newScene(t, 30)
	s.loseNode()
	s.setGroup(0, health.Group{State: "Failed"})
	s.wait(time.Minute)
	s.facts.Nodes[0].State = "Up"
	s.each(func(app int) { s.serve(app, "N2") })
	s.wait(2 * time.Minute)
	var got []string
	for i := range s.events {
		if e := &s.events[i]; wants(alert.Settings{Script: "/x", ProblemsOnly: true}, e) {
			got = append(got, fmt.Sprintf("%s, %s, %s, %t, %d+%d", e.Kind, e.Problem, e.Key, e.Repeats, len(e.Incidents), e.MoreIncidents))
		}
	}
	if want := []string{
		"problem, node-down, node-down node 2, false, 20+10",
		"problem, group-failed, group-failed group a0, true, 0+0",
		"problem-ended, node-down, node-down node 2, false, 20+10",
		"problem-ended, group-failed, group-failed group a0, true, 0+0",
	}; !slices.Equal(got, want) {
		t.Errorf("got:\n%s", strings.Join(got, "\n"))
	}
}

// A program crashes for half an hour. Few messages tell of all its interruptions.
func TestCrashLoop(t *testing.T) {
	for _, c := range []struct {
		period    time.Duration
		isProblem bool
		messages  int
	}{{5 * time.Second, true, 2}, {20 * time.Second, true, 4}, {5 * time.Second, false, 5}, {time.Minute, false, 5}} {
		t.Run(fmt.Sprint(c), func(t *testing.T) {
			s := newScene(t, 1)
			crashes := int(30 * time.Minute / c.period)
			for i := range crashes {
				s.crash("N2")
				if c.isProblem && i >= 2 {
					s.setGroup(0, health.Group{State: "Online", Resources: []health.Resource{{ID: "a0", Restarts: i + 1}}})
				}
				s.wait(c.period)
			}
			s.serve(0, "N2")
			s.wait(15 * time.Minute)
			mails := s.mails()
			told, cut := map[string]int{}, 0
			for _, e := range s.events {
				cut += e.MoreIncidents
				for _, i := range e.Incidents {
					told[i.ID] = i.Interruptions
				}
			}
			for _, interruptions := range told {
				crashes -= interruptions
			}
			if len(mails) != c.messages || crashes != cut {
				t.Errorf("%d crashes are not told in:\n%s", crashes-cut, strings.Join(mails, "\n"))
			}
		})
	}
}

// A receiver gets the incidents after it was set, and none from a time without receivers.
func TestNoOldIncidents(t *testing.T) {
	s := newScene(t, 1)
	check(t, s.watch.dropLedger(t.Context()))
	s.crash("N1")
	s.now = s.now.Add(time.Minute)
	s.service.since = s.now
	s.crash("N3")
	if got := s.mails(); len(got) != 1 || !strings.HasSuffix(got[0], "down for 1s, and now runs on N3") {
		t.Errorf("got %q", got)
	}
	check(t, s.service.cfg.DB.Local(func(tx *registry.Tx) error {
		stored, err := tx.Hidden(ledgerRecord)
		if want := `{"next":2,"told":{},"open":{}}`; string(stored) != want {
			t.Errorf("the ledger is %s, want %s", stored, want)
		}
		return err
	}))
}

// A leader that has read the records before another one changed them announces nothing.
func TestOverlappingLeaders(t *testing.T) {
	s := newScene(t, 1)
	db := s.service.cfg.DB
	var before announcements
	check(t, db.Local(func(tx *registry.Tx) (err error) {
		before, err = readAnnouncements(tx)
		return err
	}))
	s.crash("N1")
	s.wait(time.Minute)
	testnode.Update(t, db, func(tx *registry.Tx) error { return writeEvents(tx, s.events, before, before) })
	if got := s.mails(); len(got) != 1 {
		t.Errorf("got %q", got)
	}
}
