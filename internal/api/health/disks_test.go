package health

import (
	"slices"
	"strings"
	"testing"

	"clusd/internal/api/drbd"
)

// disk makes pg a replicated disk with copies on N1 and N3.
func disk(first, second *drbd.Report) *Snapshot {
	s := healthy()
	s.Disks = []ReplicatedDisk{{Name: "pg", Copies: []DiskCopy{
		{Node: "N1", Group: "pg-N1", Promoted: first.Usable(), Report: first}, {Node: "N3", Group: "pg-N3", Report: second},
	}}}
	if !second.Usable() {
		s.disconnect()
	}
	return s
}

func TestDiskIsWellOnlyWithTwoConnectedCopies(t *testing.T) {
	reports := []*drbd.Report{nil}
	for _, state := range []drbd.State{drbd.Primary, drbd.UpToDate, drbd.Resyncing, drbd.Stale, drbd.Waiting, drbd.Broken, "new"} {
		reports = append(reports, &drbd.Report{State: state}, &drbd.Report{State: state, Connected: true})
	}
	for _, first := range reports {
		for _, second := range reports {
			s := disk(first, second)
			s.Clones = nil // the scores say nothing
			r := Assess(*s)
			text := strings.Join(Lines(r.Problems), "\n")
			well := first == nil && second == nil || first.Usable() && second.Usable() && first.Connected && second.Connected
			harmful := "disk replace"
			if first.Usable() || second.Usable() {
				harmful = "clone promote"
			}
			if r.Well != well || strings.Contains(text, harmful) {
				t.Errorf("%+v and %+v: %q", first, second, text)
			}
		}
	}
}

func TestDiskProblems(t *testing.T) {
	alone, primary := &drbd.Report{State: drbd.Primary}, &drbd.Report{State: drbd.Primary, Connected: true}
	down, evicted, waits := disk(alone, nil), disk(alone, nil), disk(&drbd.Report{State: drbd.Stale}, nil)
	down.loseN3()
	waits.loseN3()
	waits.stop("DB", "Offline").Nodes = []string{"N3"}
	evicted.Disks[0].Copies, evicted.Disks[0].Missing = evicted.Disks[0].Copies[:1], []string{"N3"}
	failed := disk(primary, &drbd.Report{State: drbd.UpToDate, Connected: true})
	failed.stop("DB", "Failed", crashed)
	for name, c := range map[string]struct {
		*Snapshot
		want []string
	}{
		"a resync": {disk(primary, &drbd.Report{State: drbd.Resyncing, Percent: 40}), []string{
			`copy-resyncing warning +no-replica: the copy of disk "pg" on N3 is resyncing: 40% done, and it is unusable until the end; only N1`,
		}},
		"a broken copy":        {disk(alone, &drbd.Report{State: drbd.Broken}), []string{"clusctl disk replace pg N3 NODE=DEVICE"}},
		"a cut link":           {disk(alone, &drbd.Report{State: drbd.Stale}), []string{"firewall"}},
		"a stopped instance":   {disk(alone, nil), []string{"clusctl clone online pg"}},
		"a node is down":       {down, []string{"will not return, replace the copy"}},
		"a node was evicted":   {evicted, []string{"copy-missing warning"}},
		"the data is away":     {waits, []string{"+no-primary", "overwrite the other: clusctl clone promote pg N1"}},
		"a service has failed": {failed, []string{"group-failed critical: "}},
	} {
		if got := problemLines(Assess(*c.Snapshot)); !slices.EqualFunc(got, c.want, strings.Contains) {
			t.Errorf("%s:\n got %q\nwant %q", name, got, c.want)
		}
	}
}

func TestOutlookOfDisk(t *testing.T) {
	for _, connected := range []bool{true, false} {
		s := disk(&drbd.Report{State: drbd.Primary, Connected: connected}, &drbd.Report{State: drbd.UpToDate, Connected: connected})
		s.Losses = []Loss{{Node: "N1"}, {Node: "N2"}, {Node: "N3"}}
		if r := Assess(*s); r.SurvivesAny != connected {
			t.Errorf("connected %t: %s", connected, r.NextFailure)
		}
	}
}

// A disk has its primary while a guest on it takes long to shut down.
func TestSlowStopKeepsPrimary(t *testing.T) {
	for want, state := range map[bool]drbd.State{false: drbd.Primary, true: drbd.UpToDate} {
		s := disk(&drbd.Report{State: state, Connected: true}, &drbd.Report{State: drbd.UpToDate, Connected: true})
		s.Disks[0].Copies[0].Promoted = false
		g := &s.Groups[1]
		g.State, g.Owner, g.Lacking, g.RolePending = "Pending", "N1", true, 2*roleGrace
		if got := strings.Join(problemLines(Assess(*s)), ""); strings.Contains(got, "lacks its primary") != want {
			t.Errorf("with a copy that is %s: %q", state, got)
		}
	}
}
