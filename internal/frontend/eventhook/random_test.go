package eventhook

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"clusd/clusdb/registry"
	"clusd/internal/api/alert"
	"clusd/internal/api/application"
	"clusd/internal/api/health"
	"clusd/internal/cluster/incidents"
)

// learnedWithin is how long a reader of mail may be wrong about an application.
const learnedWithin = 3 * time.Minute

// randomScene plays random faults, and compares the mails with the truth.
type randomScene struct {
	*scene
	random *rand.Rand
	truth  []appTruth
	story  []string
	read   int // events
}

type appTruth struct {
	down, planned bool
	toldDown      bool
	since         time.Time
}

func (s *randomScene) stop(app int, cause application.Cause, why string) {
	if a := &s.truth[app]; !a.down {
		*a = appTruth{down: true, planned: cause == application.Planned, toldDown: a.toldDown, since: s.now}
		s.interrupt(app, cause, why)
	}
}

func (s *randomScene) start(app int) {
	if a := &s.truth[app]; a.down {
		*a = appTruth{toldDown: a.toldDown, since: s.now}
		resources := s.facts.Groups[app].Resources
		s.serve(app, "N2")
		s.facts.Groups[app].Resources = resources
	}
}

func (s *randomScene) act() {
	app := s.random.IntN(len(s.truth))
	g := &s.facts.Groups[app]
	action := []string{
		"crash", "crash", "stop", "fail", "start", "start", "start", "loop", "calm", "move", "lose node", "regain node", "link", "new leader",
	}[s.random.IntN(14)]
	s.story = append(s.story, fmt.Sprint(s.checks, " ", action, " ", g.Name))
	switch action {
	case "crash":
		s.stop(app, application.ResourceFailed, "it crashed")
		s.now = s.now.Add(time.Second)
		s.start(app)
	case "stop":
		s.stop(app, application.ResourceFailed, "it crashed")
	case "fail":
		s.stop(app, application.ResourceFailed, "it crashed")
		g.State = "Failed"
	case "start":
		s.start(app)
	case "loop":
		g.Resources = []health.Resource{{ID: g.ID, Name: g.ID, Restarts: 9}}
	case "calm":
		g.Resources = nil
	case "move":
		s.stop(app, application.Planned, "it was moved")
	case "lose node":
		s.facts.Nodes[0].State = "Down"
		s.each(func(each int) { s.stop(each, application.NodeLost, "node N2 was lost") })
	case "regain node":
		s.facts.Nodes[0].State = "Up"
	case "link":
		s.stop(app, application.NetworkFailed, "its link was down")
	case "new leader":
		s.watch = s.service.newProblemWatch(nil)
		for i := range s.truth {
			s.truth[i].since = s.now // its waits begin again
		}
	}
}

// readMail notes what the latest mail says about each application.
func (s *randomScene) readMail() {
	for ; s.read < len(s.events); s.read++ {
		e := &s.events[s.read]
		isMailed := wants(alert.Settings{Mail: &alert.Mail{}, ProblemsOnly: true}, e)
		s.story = append(s.story, fmt.Sprintf("\t%s %s (mailed: %t)", e.Kind, e.Text, isMailed))
		for app, g := range s.facts.Groups {
			var mentioned, down bool
			for _, i := range e.Incidents {
				mentioned = mentioned || i.Application == g.ID
				down = down || i.Application == g.ID && i.Lasts()
			}
			if isMailed && mentioned {
				s.truth[app].toldDown = down
			}
		}
	}
}

func (s *randomScene) failf(format string, args ...any) {
	s.t.Helper()
	s.t.Fatalf("%s:\n%s", fmt.Sprintf(format, args...), strings.Join(s.story, "\n"))
}

func (s *randomScene) compare() {
	s.readMail()
	for app, a := range s.truth {
		if a.down != a.toldDown && !a.planned && s.now.Sub(a.since) >= learnedWithin {
			s.failf("a%d is down: %t, and the mails say otherwise at check %d", app, a.down, s.checks)
		}
	}
}

// checkEnd requires that each beginning has had its end, and each unplanned interruption its event.
func (s *randomScene) checkEnd(tx *registry.Tx) error {
	open := announced{}
	told := map[string]int{}
	for _, e := range s.events {
		if e.isEnd() && e.Key != "" && !open.has(e.Key) {
			s.failf("%q ends without a beginning", e.Key)
		}
		if e.Key != "" {
			open.apply(e)
		}
		for _, i := range e.Incidents {
			told[i.ID] = i.Interruptions
		}
	}
	if len(open) > 0 {
		s.failf("%v have not ended", open)
	}
	feed, err := incidents.Follow(tx, 0, s.now)
	for _, i := range feed.Settled {
		if i.Cause != application.Planned && told[i.ID] != i.Interruptions {
			s.failf("%d interruptions are told of %+v", told[i.ID], i)
		}
	}
	return err
}

// Whatever happens, a reader of mail soon knows which applications are down.
func FuzzRandomFaults(f *testing.F) {
	for _, seed := range []uint64{60, 73, 76, 134, 175, 335} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, seed uint64) {
		s := &randomScene{scene: newScene(t, 2), random: rand.New(rand.NewPCG(seed, 0)), truth: make([]appTruth, 2)}
		for range 14 {
			s.act()
			s.wait(time.Duration([]int{0, 5, 10, 20, 45, 200}[s.random.IntN(6)]) * time.Second)
			s.compare()
		}
		s.story = append(s.story, fmt.Sprint(s.checks, " all is well"))
		s.facts.Nodes[0].State = "Up"
		s.each(func(app int) {
			s.facts.Groups[app].Resources = nil
			s.start(app)
		})
		s.wait(20 * time.Minute)
		s.compare()
		check(t, s.service.cfg.DB.Local(s.checkEnd))
	})
}
