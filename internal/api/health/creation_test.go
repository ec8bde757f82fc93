package health

import (
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"clusd/internal/api/drbd"
	"clusd/internal/api/postgres"
)

// unled returns a new database whose role waits for a primary.
func unled(reports ...*postgres.Report) *Snapshot {
	s := database(reports...)
	s.Databases[0].New, s.Databases[0].Instances[0].Promoted = true, false
	s.stop("DB", "Offline").Waits = "no instance can be promoted"
	return s
}

func TestDatabaseIsBeingCreated(t *testing.T) {
	empty, founding := &postgres.Report{State: postgres.Empty}, &postgres.Report{State: postgres.Starting, Detail: "creating the database"}
	led := func(reports ...*postgres.Report) *Snapshot {
		s := database(reports...)
		s.Databases[0].New = true
		return s
	}
	starting, offline, promoting, old := unled(empty, empty), unled(empty, empty), unled(waiting, empty), unled(founding, empty)
	starting.Databases[0].Instances[1].Report, offline.Databases[0].Instances[1].Report = nil, nil
	starting.stop("pg-N2", "Pending")
	promoting.stop("DB", "Pending").RolePending = time.Minute
	old.Databases[0].New = false
	for name, c := range map[string]struct {
		*Snapshot
		problem string
	}{
		"an instance starts":       {starting, ""},
		"the first data":           {unled(founding, empty, empty), ""},
		"a slow first promotion":   {promoting, ""},
		"the standbys are copied":  {led(lonely, copying, joining), ""},
		"and commits wait for one": {led(strict, copying), ""},
		"it is not new":            {old, "no-primary critical"},
		"an instance is broken":    {unled(broken, empty), "no-primary critical"},
		"an instance is offline":   {offline, "no-primary critical"},
		"a node is down":           {unled(empty, empty, nil), "node-down critical"},
		"a copy cannot begin":      {led(lonely, &postgres.Report{State: postgres.Empty, Obstructed: true}), "standby-not-streaming"},
	} {
		r := Assess(*c.Snapshot)
		problems, notes := strings.Join(problemLines(r), "\n"), Lines(r.Notes)
		if c.problem != "" {
			if !strings.Contains(problems, c.problem) || len(notes) > 0 {
				t.Errorf("%s: problems %q, notes %q", name, problems, notes)
			}
		} else if !r.Well || len(notes) != 1 || !strings.HasPrefix(notes[0], `being created: database "pg"`) || r.Notes[0].Advice != (Advice{}) {
			t.Errorf("%s: problems %q, notes %q", name, problems, notes)
		}
	}
}

func TestDiskIsBeingCreated(t *testing.T) {
	for state, well := range map[drbd.State]bool{drbd.Waiting: true, drbd.Broken: false, drbd.Resyncing: false} { //nolint:exhaustive // the others are past the creation
		s := disk(&drbd.Report{State: drbd.Waiting}, &drbd.Report{State: state})
		s.Disks[0].New = true
		s.stop("DB", "Offline")
		if r := Assess(*s); r.Well != well || slices.Equal(Lines(r.Notes), []string{`being created: disk "pg"`}) != well {
			t.Errorf("%s: problems %q, notes %q", state, problemLines(r), Lines(r.Notes))
		}
	}
}

// Advice that can lose data waits until the state cannot end by itself.
func TestPassingStatesLoseNothing(t *testing.T) {
	connecting, apart := &drbd.Report{State: drbd.Waiting, Connecting: true}, &drbd.Report{State: drbd.Waiting}
	starting := disk(apart, nil)
	starting.stop("pg-N3", "Pending")
	for name, c := range map[string]struct {
		*Snapshot
		advised bool
	}{
		"copies connect":           {disk(connecting, connecting), false},
		"the other copy starts":    {starting, false},
		"a split brain":            {disk(apart, apart), true},
		"a standby restarts":       {database(strict, &postgres.Report{State: postgres.Starting}), false},
		"a standby catches up":     {database(strict, &postgres.Report{State: postgres.CatchingUp}), false},
		"a standby cannot connect": {database(strict, &postgres.Report{State: postgres.CatchingUp, Obstructed: true}), true},
		"a standby is broken":      {database(strict, broken), true},
	} {
		if text := strings.Join(problemLines(Assess(*c.Snapshot)), "\n"); text == "" || strings.Contains(text, "clusctl") != c.advised {
			t.Errorf("%s: %q", name, text)
		}
	}
}

func TestAllowWithoutClusterNetwork(t *testing.T) {
	for allow, want := range map[string][]string{
		"192.0.2.0/24": {`database "pg" rejects clients from 198.51.100.0/24 (its Allow has no network of the cluster: ` +
			"if it has clients there, run clusctl clone set pg Allow=192.0.2.0/24,198.51.100.0/24)"},
		"198.51.100.7/32": {},
		"0.0.0.0/0":       {},
	} {
		s := database(leading, following)
		d := &s.Databases[0]
		d.Allow, d.Networks = []netip.Prefix{netip.MustParsePrefix(allow)}, []netip.Prefix{netip.MustParsePrefix("198.51.100.0/24")}
		if got := Lines(Assess(*s).Notes); !slices.Equal(got, want) {
			t.Errorf("%s: %q", allow, got)
		}
	}
}
