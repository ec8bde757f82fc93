package incidents

import (
	"math"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"clusd/internal/api/application"
)

var start = time.Date(2027, 1, 1, 12, 0, 0, 0, time.UTC)

const lease = 5 * time.Second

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
	at := func(seconds int) time.Time { return start.Add(time.Duration(seconds) * time.Second) }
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
