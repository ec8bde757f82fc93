package health

import (
	"testing"
	"time"
)

func TestOutcome(t *testing.T) {
	const p, r, f = Pending, Reached, Failed
	observers := [...]Progress{
		{Lasted: ConfirmTime - 1},
		{Lasted: ConfirmTime},
		{Lasted: Final, Busy: true},
		{Lasted: time.Second, Unasked: true},
		{Lasted: 2 * time.Second, Unasked: true},
	}
	for _, c := range []struct {
		goal  Goal
		state string
		want  [len(observers)]Result
	}{
		{GoalOnline, "Online", [...]Result{p, r, r, r, r}},
		{GoalOnline, "PartialOnline", [...]Result{p, f, p, p, f}},
		{GoalOnline, "Offline", [...]Result{p, f, p, p, f}},
		{GoalOnline, "Failed", [...]Result{p, f, p, p, f}},
		{GoalOnline, "Pending", [...]Result{p, p, p, p, p}},
		{GoalOnline, "OnlinePending", [...]Result{p, p, p, p, p}},
		{GoalOnline, "Initializing", [...]Result{p, p, p, p, p}},
		{GoalOffline, "Offline", [...]Result{r, r, r, r, r}},
		{GoalOffline, "Online", [...]Result{p, p, p, p, p}},
		{GoalOffline, "PartialOnline", [...]Result{p, p, p, p, p}},
		{GoalOffline, "Failed", [...]Result{p, f, p, p, f}},
		{GoalOffline, "OfflinePending", [...]Result{p, p, p, p, p}},
		{GoalSettled, "Online", [...]Result{p, r, r, r, r}},
		{GoalSettled, "PartialOnline", [...]Result{p, r, p, r, r}},
		{GoalSettled, "Offline", [...]Result{r, r, p, r, r}},
		{GoalSettled, "Failed", [...]Result{p, f, p, p, f}},
		{GoalSettled, "unreachable", [...]Result{p, p, p, p, p}},
	} {
		for i, seen := range observers {
			seen.Goal, seen.State = c.goal, c.state
			if got := Outcome(seen); got != c.want[i] {
				t.Errorf("%+v: got %d, want %d", seen, got, c.want[i])
			}
		}
	}
}

func TestLongerConfirmation(t *testing.T) {
	for lasted, want := range map[time.Duration]Result{time.Second: Pending, 2 * time.Second: Reached} { //nolint:exhaustive // durations are no enumeration
		if got := Outcome(Progress{Goal: GoalOnline, State: "Online", Lasted: lasted, Confirm: 2 * time.Second}); got != want {
			t.Errorf("after %v: %v, want %v", lasted, got, want)
		}
	}
}
