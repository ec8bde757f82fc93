package incidents

import (
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"clusd/internal/api/application"
)

var start = time.Date(2027, 1, 1, 12, 0, 0, 0, time.UTC)

const lease = 5 * time.Second

func at(seconds int) time.Time { return start.Add(time.Duration(seconds) * time.Second) }

func firstTracker() *Tracker {
	return newTracker(head{}, map[string]*record{}, Term{Elected: start, Lease: lease}, Clock{Wall: start})
}

// Over months of random outages, availability equals what a client counts in each second.
func TestAvailabilityMatchesClient(t *testing.T) {
	causes := []application.Cause{application.Planned, application.ResourceFailed}
	for seed := range uint64(200) {
		random := rand.New(rand.NewPCG(seed, 0))
		tracker, now := firstTracker(), start
		var outages [][2]time.Time
		state, counts := Serving, false
		for range 60 {
			tracker.Observe(Observation{ID: "a", Name: "A", State: state, At: now, Cause: causes[random.IntN(2)]})
			length := time.Duration(math.Exp(random.Float64()*13)) * time.Second
			counts = state == Serving || counts && state == Down // a start after a time offline is no outage
			if counts && state == Down {
				outages = append(outages, [2]time.Time{now, now.Add(length)})
			}
			now, state = now.Add(length), []State{Serving, Serving, Down, Down, Idle}[random.IntN(5)]
			tracker.Settle(now)
		}
		var want float64
		for _, o := range outages {
			want += max(0, o[1].Sub(later(o[0], windowStart(now))).Seconds())
		}
		a := tracker.records["a"].availability(now)
		wantRatio := 1 - want/now.Sub(later(start, windowStart(now))).Seconds()
		if math.Abs(a.DownSeconds-want) > 0.001 || math.Abs(a.Ratio-wantRatio) > 1e-9 || len(a.Days) > application.WindowDays {
			t.Fatalf("seed %d: %+v, want %v s and %v", seed, a, want, wantRatio)
		}
		for n, i := range tracker.settled {
			if i.Lasts() || n > 0 && i.Began.Before(tracker.settled[n-1].Ended) || i.DownSeconds > i.Ended.Sub(i.Began).Seconds() {
				t.Fatalf("seed %d: incident %d is %+v", seed, n, i)
			}
		}
	}
}

// The last leader stored both clocks at start, and the cluster time had advanced by 100 s when it ended.
func TestStartAfterVacancy(t *testing.T) {
	lost := Observation{Cause: application.NodeLost, AfterLease: true, Unheard: true}
	failed := Observation{Cause: application.ResourceFailed}
	for _, test := range []struct {
		name           string
		term           Term
		seen           Observation
		cause          application.Cause
		began, beganBy time.Time
	}{
		{"the leader is lost", Term{Elected: at(112), LastGrant: at(110)}, lost, application.NodeLost, at(110), time.Time{}},
		{"quorum is lost", Term{Elected: at(900), LastGrant: at(110)}, lost, application.ClusterDown, at(110), at(115)},
		{"the power is cut", Term{Elected: at(900)}, Observation{FirstSight: true}, application.ClusterDown, at(100), at(135)},
		{"this node was cut off long before", Term{Elected: at(900), LastGrant: at(10)}, lost, application.ClusterDown, at(100), at(135)},
		{"a restore", Term{Elected: at(900), Epoch: 1}, Observation{FirstSight: true}, application.ClusterDown, at(100), at(900)},
		{"a failure just after the vacancy", Term{Elected: at(900), LastGrant: at(110)}, failed, application.ResourceFailed, at(905), time.Time{}},
	} {
		test.term.Lease, test.term.ClusterTimeLoss = lease, 30*time.Second
		records := map[string]*record{"a": {State: Serving, Since: start, Changed: start}}
		tracker := newTracker(head{Wall: start}, records, test.term, Clock{test.term.Elected.Add(time.Second), 101 * time.Second})
		o := test.seen
		o.ID, o.State = "a", Down
		o.At = test.term.Elected.Add(lease)
		tracker.Observe(o)
		if i := records["a"].Current; i.Cause != test.cause || !i.Began.Equal(test.began) || !i.BeganBy.Equal(test.beganBy) {
			t.Errorf("%s: %+v", test.name, i)
		}
	}
}

// A move whose start fails is no longer planned, however short it is.
func TestPlannedTurnsFault(t *testing.T) {
	tracker := firstTracker()
	for n, o := range []Observation{
		{State: Serving, Node: "N1"},
		{State: Down, Cause: application.Planned, Why: "it was moved"},
		{State: Down, Cause: application.ResourceFailed, Why: "web failed"},
		{State: Serving, Node: "N3"},
	} {
		o.ID, o.Name = "a", "Web"
		o.At = start.Add(time.Hour + time.Duration(n)*time.Second)
		tracker.Observe(o)
	}
	const want = "Web was down from 2027-01-01 13:00:01 UTC to 2027-01-01 13:00:03 UTC (2s), because it was moved, and then web failed, and now runs on N3"
	if i := tracker.records["a"].current(start); i == nil || i.Text != want || i.Cause != application.ResourceFailed {
		t.Errorf("%+v", i)
	}
	tracker.Observe(Observation{ID: "a", Name: "Web", State: Serving, Node: "N2", At: start.Add(time.Hour + 4*time.Second)})
	if i := tracker.records["a"].current(start); i == nil || !strings.HasSuffix(i.Text, "then ran on N3") {
		t.Errorf("after a move: %+v", i)
	}
}

// outages returns a tracker whose application goes down and returns in turn, at the given seconds.
func outages(cause application.Cause, seconds ...int) *Tracker {
	tracker := firstTracker()
	tracker.Observe(Observation{ID: "a", State: Serving, At: start})
	for n, second := range seconds {
		tracker.Observe(Observation{ID: "a", State: []State{Down, Serving}[n%2], At: at(second), Cause: cause})
	}
	return tracker
}

// An incident sums up its interruptions. Time that runs backwards, as under a new leader whose
// clock is behind, adds nothing to a sum and takes nothing away.
func TestSumsOfIncidents(t *testing.T) {
	const failed, planned = application.ResourceFailed, application.Planned
	for _, test := range []struct {
		name    string
		cause   application.Cause
		seconds []int
		want    string  // the start, end, interruptions and seconds of each incident
		down    float64 // the seconds that count against availability
	}{
		{"a crash loop", failed, []int{100, 103, 105, 109, 118, 120}, "100-120 3x 9s;", 9},
		{"a failure after 10 s", failed, []int{100, 103, 113, 114}, "100-103 1x 3s;113-114 1x 1s;", 4},
		{"moves of 4, 5 and 6 s", planned, []int{100, 104, 105, 110, 111, 117}, "105-110 1x 5s;111-117 1x 6s;", 15},
		{"an end before the start", failed, []int{100, 70}, "100-100 1x 0s;", 0},
		{"an earlier end of the second interruption", failed, []int{100, 103, 105, 70}, "100-105 2x 3s;", 3},
		{"a start before the last end", failed, []int{100, 110, 80, 112}, "100-112 2x 12s;", 12},
		{"both before the last end", failed, []int{100, 110, 80, 70, 75, 112}, "100-112 3x 12s;", 12},
	} {
		tracker, got := outages(test.cause, test.seconds...), ""
		tracker.Settle(at(1000))
		for _, i := range tracker.settled {
			got += fmt.Sprintf("%v-%v %dx %vs;", i.Began.Sub(start).Seconds(), i.Ended.Sub(start).Seconds(), i.Interruptions, i.DownSeconds)
		}
		if down := tracker.records["a"].availability(at(1000)).DownSeconds; got != test.want || down != test.down {
			t.Errorf("%s: %q and %v s, want %q and %v s", test.name, got, down, test.want, test.down)
		}
	}
}

// A reader adds the interruption that lasts to the earlier ones, unless its own clock is behind.
func TestSumOfLastingIncident(t *testing.T) {
	r := outages(application.ResourceFailed, 100, 103, 105).records["a"]
	for now, want := range map[int]float64{110: 8, 104: 3, 2: 3, 0: 3} {
		i, a := r.current(at(now)), r.availability(at(now))
		if !i.Lasts() || i.DownSeconds != want || a.DownSeconds != want || a.Ratio < 0 || a.Ratio > 1 {
			t.Errorf("at %d s: %+v and %+v, want %v s", now, i, a, want)
		}
	}
}

// A new leader settles an incident 10 s after its end, or at once if its clock is 10 s behind that.
func TestSettlingUnderNewLeader(t *testing.T) {
	for now, waits := range map[int]bool{119: true, 120: false, 101: true, 100: false} {
		records := outages(application.ResourceFailed, 105, 110).records
		tracker := newTracker(head{}, records, Term{Elected: at(now), Lease: lease}, Clock{Wall: at(now)})
		if tracker.Settle(at(now)) != waits || (len(tracker.settled) == 0) != waits {
			t.Errorf("at %d s: settled %+v", now, tracker.settled)
		}
	}
}

// Whatever two leaders' clocks say, a vacancy begins between the last stored time and the election.
func TestVacancyWithUnlikeClocks(t *testing.T) {
	for _, test := range []struct{ elected, clusterTime, earliest, latest int }{
		{elected: -50, clusterTime: 100, earliest: -50, latest: -50},
		{elected: 80, clusterTime: 100, earliest: 80, latest: 80},
		{elected: 110, clusterTime: 100, earliest: 100, latest: 110},
		{elected: 900, clusterTime: -20, earliest: 0, latest: 30},
	} {
		term := Term{Elected: at(test.elected), Lease: lease, ClusterTimeLoss: 30 * time.Second}
		v := findVacancy(head{Wall: start}, term, Clock{term.Elected, at(test.clusterTime).Sub(start)})
		if !v.earliest.Equal(at(test.earliest)) || !v.latest.Equal(at(test.latest)) {
			t.Errorf("%+v: %+v", test, v)
		}
	}
}

// A node that is lost early in a term is the cause, unless a vacancy can have ended its lease.
func TestLossEarlyInTerm(t *testing.T) {
	beforeOutage := head{Wall: at(-1000), Epoch: 1}
	for _, test := range []struct {
		name       string
		stored     head
		firstSight bool // the application served when the planner was loaded
		want       application.Cause
	}{
		{"a new cluster", head{}, false, application.NodeLost},
		{"the first term with records", head{}, true, application.NodeLost},
		{"started after an outage", beforeOutage, false, application.NodeLost},
		{"started before an outage", beforeOutage, true, application.ClusterDown},
	} {
		tracker := newTracker(test.stored, map[string]*record{}, Term{Epoch: 1, Elected: start, Lease: lease}, Clock{Wall: start})
		tracker.Observe(Observation{ID: "a", State: Serving, At: start, FirstSight: test.firstSight})
		tracker.Observe(Observation{ID: "a", State: Down, At: at(8), Cause: application.NodeLost, AfterLease: true})
		if i := tracker.records["a"].Current; i.Cause != test.want || i.Began.Equal(at(8)) != (test.want == application.NodeLost) {
			t.Errorf("%s: %+v", test.name, i)
		}
	}
}

// A node has served if the application left it in order, or had run there for a while.
func TestLastServed(t *testing.T) {
	tracker := firstTracker()
	for _, o := range []Observation{
		{State: Serving, At: at(0), Node: "N1"},
		{State: Down, At: at(2), Cause: application.Planned},
		{State: Serving, At: at(5), Node: "N2"},
		{State: Down, At: at(6), Cause: application.ResourceFailed},
		{State: Serving, At: at(7), Node: "N3"},
		{State: Down, At: at(60), Cause: application.CannotServe, Why: "the check fails"},
		{State: Down, At: at(62), Cause: application.ResourceFailed, Why: "the resource failed"},
	} {
		o.ID = "a"
		tracker.Observe(o)
	}
	r := tracker.records["a"]
	if len(r.Served) != 2 || !r.Served["N1"].Equal(at(2)) || !r.Served["N3"].Equal(at(60)) || r.MoveSeconds != 3 {
		t.Errorf("%+v", r)
	}
	if i := r.Current; !i.Began.Equal(at(60)) || i.Why != "the resource failed" {
		t.Errorf("%+v", i)
	}
}
