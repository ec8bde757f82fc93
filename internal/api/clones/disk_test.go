package clones

import (
	"strings"
	"testing"

	"clusd/internal/api/drbd"
)

// disk returns a clone with the copies N1 and N2. N1 is promoted if it says so.
func disk(first, second drbd.State) *Clone {
	c := &Clone{Name: "data", Type: drbd.Type, Promotable: true, PromotedMax: 1}
	c.Roles = []Member{{Node: "N1", State: Offline, Wanted: true}}
	for n, state := range []drbd.State{first, second} {
		i := Instance{Member: Member{Node: []string{"N1", "N2"}[n], State: Online, Wanted: true}, Available: true}
		if i.Copy = (&drbd.Report{State: state, Connected: true}); i.Copy.Usable() {
			i.Score = new(int32(1))
		}
		if state == drbd.Primary {
			i.Promoted, c.Promoted, c.Roles[0].State = true, []string{i.Node}, Online
		}
		c.Instances = append(c.Instances, i)
	}
	c.State = c.Summarize()
	return c
}

func TestDisk(t *testing.T) {
	for _, want := range []struct {
		first, second                drbd.State
		state                        string
		preparing, mayName, mayLeave bool
	}{
		{drbd.Primary, drbd.UpToDate, Online, false, true, true},
		{drbd.Primary, drbd.Resyncing, Online, false, false, false},
		{drbd.Primary, drbd.Stale, Online, false, false, false},
		{drbd.Primary, drbd.Broken, PartialOnline, false, false, false},
		{drbd.UpToDate, drbd.Resyncing, PartialOnline, false, false, true},
		{drbd.Waiting, drbd.Waiting, PartialOnline, true, true, true},
		{drbd.Broken, drbd.Stale, PartialOnline, false, true, true},
	} {
		c, got := disk(want.first, want.second), want
		got.state, got.preparing = c.State, c.Preparing()
		got.mayName, got.mayLeave = c.CheckNamedCopy("n2") == nil, c.CheckCopyCanLeave("n1") == nil
		if got != want || c.CheckCopyCanLeave("n2") != nil {
			t.Errorf("got %+v, want %+v", got, want)
		}
		if risk := c.PromotionRisk(&c.Instances[1]); strings.Contains(risk, "overwritten") == (want.second == drbd.UpToDate) {
			t.Errorf("%s: the risk is %q", want.second, risk)
		}
	}
}

func TestPromotionOfDiskWaitsForItsGroup(t *testing.T) {
	c := disk(drbd.Broken, drbd.Stale)
	for why, busy := range map[string]bool{"": true, "no instance can be promoted": false} {
		c.Roles[0].Reason = why
		if p, _ := PromotedOn("N2")(c); p.Busy != busy {
			t.Errorf("with the reason %q, the progress is %+v", why, p)
		}
	}
}
