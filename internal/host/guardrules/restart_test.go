package guardrules

import (
	"reflect"
	"testing"
)

// Only groups of guests and their disks wait, and only if the lease leaves the time to freeze them.
func TestWaitForRestart(t *testing.T) {
	s := Situation{Now: 749, Lease: Lease{Incarnation: 7, Until: 1000, Budget: 250}, CanSuspend: true, Resources: []Resource{
		{ID: "disk", Group: "a", Part: Disk},
		{ID: "vm", Group: "a", Part: Guest},
		{ID: "disk alone", Group: "b", Part: Disk},
		{ID: "vm beside app", Group: "c", Part: Guest},
		{ID: "app", Group: "c", Suspendable: true},
		{ID: "vm with stop time", Group: "d", Part: Guest, StopTime: 1},
		{ID: "doomed vm", Group: "e", Part: Guest, State: Killing},
	}}
	if got := WaitForRestart(s); !reflect.DeepEqual(got, [][]string{{"disk", "vm"}}) {
		t.Errorf("%q wait", got)
	}
	late, unable := s, s
	late.Now++
	unable.CanSuspend = false
	if got := append(WaitForRestart(late), WaitForRestart(unable)...); got != nil {
		t.Errorf("%q wait", got)
	}
}

// No lease resumes a waiting resource, not even one of its own incarnation. Its limit ends it.
func TestNoLeaseResumesWaiting(t *testing.T) {
	waiting := []Resource{{ID: "vm", Group: "a", Part: Guest, State: Waiting, Incarnation: 7, Limit: 500}}
	for _, lease := range []Lease{{Incarnation: 7, Until: 1000}, {Incarnation: 8, Until: 1000}, {Incarnation: 7}} {
		if p := Decide(Situation{Now: 499, Lease: lease, Resources: waiting}); len(p.Resume)+len(p.Expired) > 0 {
			t.Errorf("under %+v: %+v", lease, p)
		}
		if p := Decide(Situation{Now: 500, Lease: lease, Resources: waiting}); len(p.Resume) > 0 || p.Expired["vm"] == "" {
			t.Errorf("at the limit, under %+v: %+v", lease, p)
		}
	}
}
