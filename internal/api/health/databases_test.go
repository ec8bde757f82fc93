package health

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"clusd/internal/api/postgres"
)

var (
	leading   = &postgres.Report{State: postgres.Primary}
	lonely    = &postgres.Report{State: postgres.Primary, Alone: true}
	strict    = &postgres.Report{State: postgres.Primary, Strict: true}
	following = &postgres.Report{State: postgres.Streaming, Synchronous: true, LagBytes: 1 << 20}
	joining   = &postgres.Report{State: postgres.Streaming}
	copying   = &postgres.Report{State: postgres.Copying, Detail: "40%"}
	broken    = &postgres.Report{State: postgres.Broken, Detail: "the disk is full"}
	waiting   = &postgres.Report{State: postgres.Waiting, Synchronous: true}
)

// database makes pg a database with one instance for each report. N1 is promoted. A nil report
// stands for N3 being down.
func database(reports ...*postgres.Report) *Snapshot {
	s := healthy()
	d := Database{Name: "pg"}
	for i, r := range reports {
		node := fmt.Sprint("N", i+1)
		d.Instances = append(d.Instances, DatabaseInstance{Node: node, Group: "pg-" + node, Promoted: i == 0, Report: r})
		if r == nil {
			s.loseN3()
		} else if i > 0 && !r.Synchronous {
			s.Clones[0].Replicas[i-1].Unfit = "has no promotion score"
		}
	}
	s.Databases, s.Clones[0].Replicas = []Database{d}, s.Clones[0].Replicas[:len(reports)-1]
	return s
}

func TestDatabaseProblems(t *testing.T) {
	stopped := database(waiting, waiting, waiting)
	stopped.Databases[0].Instances[0].Promoted, stopped.Groups[1].Role, stopped.Clones = false, "", nil
	for name, c := range map[string]struct {
		*Snapshot
		want []string
	}{
		"settled":                    {database(leading, following, following), nil},
		"settled and strict":         {database(strict, following), nil},
		"one instance":               {database(lonely), nil},
		"the role was taken offline": {stopped, nil},
		"one strict instance": {database(strict), []string{
			`commits-wait critical: clone "pg" has no synchronous standby: its commits wait (to accept them on N1 alone, and lose them with it: clusctl clone set pg Durability=available); give`,
		}},
		"standbys that have yet to count": {database(lonely, joining, joining), []string{
			`primary-alone warning +no-replica: clone "pg" has no synchronous standby: new commits exist only on N1`,
		}},
		"a copy": {database(leading, following, copying), []string{
			`standby-not-streaming warning: the standby of clone "pg" on N3 does not stream: copying: 40%$`,
		}},
		"the only standby is broken": {database(lonely, broken), []string{
			`instance-broken warning +primary-alone +no-replica: the instance of clone "pg" on N2 is broken: the disk is full; clone "pg" has no synchronous standby, so new`,
		}},
		"one of two standbys is down": {database(leading, following, nil), []string{`node-down warning +instance-offline: `}},
		"a dead node leaves the primary alone": {database(lonely, joining, nil), []string{
			`node-down warning +instance-offline +primary-alone +no-replica: `,
		}},
		"a strict primary still records its standby": {database(strict, waiting), []string{`standby-not-streaming critical +commits-wait: `}},
		"the primary is broken":                      {database(broken, waiting), []string{`instance-broken critical +no-primary: `}},
		"the primary restarts in place": {database(&postgres.Report{State: postgres.Starting}, waiting), []string{
			`no-primary critical: clone "pg" lacks its primary: the server on N1 accepts no writes (starting)$`,
		}},
	} {
		r := Assess(*c.Snapshot)
		if got := problemLines(r); !slices.EqualFunc(got, c.want, strings.HasPrefix) || r.Well != (c.want == nil) {
			t.Errorf("%s: well %t\n got %q\nwant %q", name, r.Well, got, c.want)
		}
	}
}

func TestDatabaseNotes(t *testing.T) {
	r := Assess(*database(&postgres.Report{State: postgres.Primary, PendingRestart: true}, following,
		&postgres.Report{State: postgres.Streaming, PendingRestart: true, Kept: "/d/pg~kept\n"}))
	want := []string{
		`restart pending: "pg" on N1, N3 (a changed setting is not in effect: run clusctl postgres restart pg)`,
		`kept directory: "/d/pg~kept\n" of "pg" on N3 (`,
	}
	if !r.Well || !slices.EqualFunc(Lines(r.Notes), want, strings.HasPrefix) {
		t.Errorf("well %t, notes %q", r.Well, Lines(r.Notes))
	}
}

func TestOutlookOfStrictDatabase(t *testing.T) {
	for want, s := range map[string]*Snapshot{
		"":                        database(strict, following, following),
		"N1 DB true N2 DB true":   database(strict, following),
		"N1 DB false N3 DB false": database(strict, broken, following),
	} {
		s.Losses = []Loss{{Node: "N1"}, {Node: "N2"}, {Node: "N3"}}
		r := Assess(*s)
		var got []string
		for _, survival := range r.Survives {
			for _, c := range survival.Reasons {
				got = append(got, survival.Node, c.Group, fmt.Sprint(c.Chosen))
			}
		}
		if strings.Join(got, " ") != want || r.SurvivesAny != (want == "") {
			t.Errorf("%q, not %q: %s", got, want, r.NextFailure)
		}
	}
}

func reporting(r *postgres.Report, kinds ...postgres.FindingKind) *postgres.Report {
	with := *r
	for _, kind := range kinds {
		with.Findings = append(with.Findings, postgres.Finding{Kind: kind, Detail: "cause", Advice: "cure"})
	}
	return &with
}

func TestDatabaseFindings(t *testing.T) {
	r := Assess(*database(reporting(leading, postgres.NoCommits, postgres.LowSpace, postgres.Unsupported),
		reporting(following, "of-a-later-release"), reporting(following, postgres.LowSpace, postgres.DataDamaged)))
	want := []string{
		`database-not-committing critical: database "pg" on N1: cause; cure$`,
		`database-disk-low warning: database "pg" on N1, N3: cause; cure$`,
		`other warning: database "pg" on N2: cause; cure$`,
		`data-damaged critical: database "pg" on N3: cause; cure$`,
	}
	if got := problemLines(r); !slices.Equal(got, want) || len(r.Notes) != 1 || r.Notes[0].Kind != "unsupported-feature" {
		t.Errorf("problems %q, notes %v", got, r.Notes)
	}
}

func TestPendingRole(t *testing.T) {
	for seconds, want := range map[int][]string{
		2: nil,
		6: {`no-primary critical: clone "pg" lacks its primary: group "DB" has been Pending`},
	} {
		s, pending := database(waiting, waiting, waiting), time.Duration(seconds)*time.Second
		s.Databases[0].Instances[0].Promoted = false
		s.Groups[1].State, s.Groups[1].Lacking, s.Groups[1].RolePending = "Pending", true, pending
		if got := problemLines(Assess(*s)); !slices.EqualFunc(got, want, strings.HasPrefix) {
			t.Errorf("after %v: %q", pending, got)
		}
	}
}

// The planner predicts no casualty here, as if the scores were out of date.
func TestOutlookNeedsFitStandby(t *testing.T) {
	lacking := reporting(following, postgres.MissingOnNode)
	for want, s := range map[string]*Snapshot{
		"survives the loss of any one node":                  database(leading, lacking, following),
		"may not survive the loss of N1, because no standby": database(leading, lacking, joining),
		`because clone "pg" has no primary now`:              database(waiting, waiting, waiting),
	} {
		s.Losses = []Loss{{Node: "N1"}, {Node: "N2"}, {Node: "N3"}}
		if got := Assess(*s).NextFailure; !strings.Contains(got, want) {
			t.Errorf("%q lacks %q", got, want)
		}
	}
}
