package status

import (
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"clusd/clusdb"
	"clusd/clusdb/lease"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover/detect"
	"clusd/internal/testkit/testnode"
)

// Remarks report conditions that the state does not show, with advice.
func TestRemarks(t *testing.T) {
	r := nodeRemarks([]nodeNote{
		{Name: "NODE1", Unfenced: true},
		{Name: "NODE2", Isolated: true, Quarantined: true},
		{Name: "NODE3", Incompatible: true, Unfenced: true},
		{Name: "NODE4", Refused: []string{`resource "Shop": too large`}, NoCgroups: true},
	})
	lines := slices.Concat(r.Problems, r.Notes)
	want := []string{"isolated: NODE2 (", "incompatible: NODE3 (", "quarantined: NODE2 (", `files only on NODE4: resource "Shop": too large (`, "unfenced: NODE1 NODE3 (", "without cgroups: NODE4 ("}
	if len(lines) != len(want) || len(r.Notes) != 2 {
		t.Fatalf("remarks are %q", r)
	}
	for i := range want {
		if !strings.HasPrefix(lines[i], want[i]) {
			t.Errorf("%q does not begin with %q", lines[i], want[i])
		}
	}
	if r = nodeRemarks([]nodeNote{{Name: "NODE1", Unfenced: true}}); r.Problems != nil || r.Notes != nil {
		t.Errorf("something is said of a node that has no other: %q", r)
	}
}

// A node that is up or still sends gossip is not shown as down.
func TestStates(t *testing.T) {
	s := Node{Status: clusdb.Status{Cluster: "C1"}}
	tests := []struct {
		note nodeNote
		up   bool
		want string
	}{
		{nodeNote{}, true, "up"},
		{nodeNote{Quarantined: true}, true, "quarantined"},
		{nodeNote{Isolated: true}, false, "isolated"},
		{nodeNote{Incompatible: true}, false, "incompatible"},
		{nodeNote{Quarantined: true}, false, "down (lease over)"},
	}
	for i, tt := range tests {
		tt.note.Name = fmt.Sprint("NODE", i)
		s.Nodes = append(s.Nodes, tt.note)
		s.Copies = append(s.Copies, clusdb.CopyStatus{Copy: 9, Name: tt.note.Name, Lease: lease.Node{Role: lease.Member, Up: tt.up, Reason: lease.LeaseOver}})
	}
	var out strings.Builder
	if err := Print(&out, "NODE0", s); err != nil {
		t.Fatal(err)
	}
	for i, tt := range tests {
		if !regexp.MustCompile(fmt.Sprintf(`(?m)^0 +NODE%d +9 +%s  `, i, regexp.QuoteMeta(tt.want))).MatchString(out.String()) {
			t.Errorf("NODE%d is not said to be %s", i, tt.want)
		}
	}
	for _, remark := range []string{"isolated: NODE2 (", "incompatible: NODE3 (", "quarantined: NODE1 NODE4 ("} {
		if !strings.Contains(out.String(), "\n"+remark) {
			t.Errorf("nothing says %s...)", remark)
		}
	}
	if t.Failed() {
		t.Log(out.String())
	}
}

// The report that a node has published is reflected in the status, even without an engine, as on
// a witness.
func TestCollectReadsReports(t *testing.T) {
	db := testnode.OpenDB(t)
	report := detect.Report{Unfenced: true, Incompatible: []uint32{2}}
	report.Incarnation, _ = db.RunLease()
	testnode.Update(t, db, func(tx *registry.Tx) error {
		key, _, keyErr := tx.CreateKey(registry.Root, schema.KeyNodes+`\2`, nil)
		data, err := json.Marshal(report)
		return errors.Join(keyErr, err, tx.SetString(key, schema.ValNodeName, "N2"), tx.SetVolatile(detect.RecordsAt+"1", data))
	})
	s, err := Collect(db, nil)
	var out strings.Builder
	if err = errors.Join(err, Print(&out, "N1", s)); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"\nincompatible: N2 (", "\nunfenced: N1 ("} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("no %q in\n%s", want, &out)
		}
	}
}

// A past suspension is a note. A current one is a problem, reported by the node itself.
func TestStatusShowsSuspensions(t *testing.T) {
	s := Node{Nodes: []nodeNote{{Name: "NODE1"}, {Name: "NODE2", SuspendedFor: 7900 * time.Millisecond}}}
	if r := nodeRemarks(s.Nodes); len(r.Problems) != 0 || len(r.Notes) != 1 || !strings.HasPrefix(r.Notes[0], "suspended within the last hour: NODE2 for 7.9s") {
		t.Errorf("remarks: %+v", r)
	}
	s.Suspended = []string{"db", "web"}
	if v := NewView("NODE1", s); len(v.Problems) != 1 || !strings.HasPrefix(v.Problems[0], "suspended now: db, web") {
		t.Errorf("problems: %q", v.Problems)
	}
}

// A store that is not intact is a problem. A repair is a note, for a day.
func TestStoreRemarks(t *testing.T) {
	now := time.Now()
	for _, c := range []struct {
		condition     clusdb.StoreCondition
		age           time.Duration
		problem, note string
	}{
		{clusdb.StoreRebuilding, 0, "store damaged: NODE2 (bad block;", ""},
		{clusdb.StoreFileDamaged, 0, "database file damaged: NODE2 (bad block;", ""},
		{clusdb.StoreDisputed, 2 * repairShownFor, "store disputed: NODE2 (bad block;", ""},
		{clusdb.StoreIntact, time.Hour, "", "store repaired: NODE2 (at "},
		{clusdb.StoreIntact, 2 * repairShownFor, "", ""},
	} {
		var s Node
		s.Copies = []clusdb.CopyStatus{
			{Name: "NODE1"},
			{Name: "NODE2", Store: clusdb.StoreHealth{Condition: c.condition, Cause: "bad block", Time: now.Add(-c.age)}},
		}
		is := func(lines []string, want string) bool {
			return want == "" && lines == nil || want != "" && len(lines) == 1 && strings.HasPrefix(lines[0], want)
		}
		if r := s.Remarks(now); !is(r.Problems, c.problem) || !is(r.Notes, c.note) {
			t.Errorf("%q, %s old: %+v", c.condition, c.age, r)
		}
	}
}
