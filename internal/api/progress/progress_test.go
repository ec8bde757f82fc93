package progress

import (
	"testing"
	"time"

	"clusd/internal/api/health"
)

type facts struct {
	at   Position
	work Work
}

func (f facts) Position() (Position, error) { return f.at, nil }
func (f facts) Work() (Work, error)         { return f.work, nil }

func TestVerdictOnALastingState(t *testing.T) {
	online, failed := Position{State: "Online", Node: "A"}, Position{State: "Failed", Node: "A"}
	for name, tt := range map[string]struct {
		move Move
		facts
		want health.Result
	}{
		"on its target":         {Move{To: "a"}, facts{at: online}, health.Reached},
		"beside its target":     {Move{To: "B"}, facts{at: online}, health.Failed},
		"back at its origin":    {Move{From: "A"}, facts{at: online}, health.Failed},
		"about to leave":        {Move{From: "A"}, facts{online, Work{Busy: true}}, health.Pending},
		"failing over":          {Move{}, facts{failed, Work{Busy: true}}, health.Pending},
		"retried soon":          {Move{}, facts{failed, Work{Retries: []time.Duration{time.Minute}}}, health.Pending},
		"retried after an hour": {Move{}, facts{failed, Work{Retries: []time.Duration{time.Hour}}}, health.Failed},
	} {
		now := time.Now()
		o := Observer{Goal: health.GoalSettled, Move: tt.move, Deadline: now.Add(24 * time.Hour)}
		first, _ := o.Observe(tt.facts, now)
		second, _ := o.Observe(tt.facts, now.Add(health.ConfirmTime))
		if first.Result != health.Pending || second.Result != tt.want {
			t.Errorf("%s: %+v and then %+v, want %v", name, first, second, tt.want)
		}
	}
}

func TestRestartBetweenObservationsIsNoSuccess(t *testing.T) {
	now, o := time.Now(), Observer{Goal: health.GoalOnline}
	for range 3 {
		now = now.Add(health.ConfirmTime)
		if r, _ := o.Observe(facts{Position{State: "Online"}, Work{Since: now}}, now); r.Result != health.Pending {
			t.Fatalf("the verdict is %+v", r)
		}
	}
}

func TestEndlessRestartsFail(t *testing.T) {
	began := time.Now()
	o := Observer{Goal: health.GoalOnline, Deadline: began.Add(time.Hour), Recovery: 3 * time.Second}
	for i, want := range []health.Result{health.Pending, health.Pending, health.Pending, health.Failed} {
		now := began.Add(time.Duration(i) * time.Second)
		if r, _ := o.Observe(facts{Position{State: "Failed"}, Work{Busy: true, Since: now}}, now); r.Result != want {
			t.Errorf("after %d s the verdict is %+v", i, r)
		}
	}
}
