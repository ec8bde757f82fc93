package status

import (
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"testing"

	"clusd/clusdb"
	"clusd/clusdb/lease"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover/detect"
	"clusd/internal/api/health"
	"clusd/internal/testkit/testnode"
)

// A node that is up or still sends gossip is not shown as down.
func TestStates(t *testing.T) {
	s := Node{Status: clusdb.Status{Cluster: "C1", Leader: 1}, Health: &health.Snapshot{}}
	tests := []struct {
		note health.Node
		up   bool
		want string
	}{
		{health.Node{}, true, "up"},
		{health.Node{Quarantined: true}, true, "quarantined"},
		{health.Node{Isolated: true}, false, "isolated"},
		{health.Node{Incompatible: true}, false, "incompatible"},
		{health.Node{Quarantined: true}, false, "down (lease over)"},
	}
	for i, tt := range tests {
		tt.note.Name = fmt.Sprint("NODE", i)
		if tt.note.State = "Down"; tt.up {
			tt.note.State = "Up"
		}
		s.Health.Nodes = append(s.Health.Nodes, tt.note)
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
	for _, remark := range []string{`node "NODE2" is Down: `, `node "NODE3" is Down: it runs an incompatible`, "quarantined: NODE1 ("} {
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
	for _, want := range []string{`"N2" is Down: it runs an incompatible`, "\nunfenced: N1 ("} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("no %q in\n%s", want, &out)
		}
	}
}

// Without a leader, no state is shown as current. Bad disks and unreachable nodes are named.
func TestStatusWithoutLeader(t *testing.T) {
	up := lease.Node{Role: lease.Member, Up: true, Since: 1}
	s := Node{
		Status: clusdb.Status{Cluster: "C1", Copy: 1, Copies: []clusdb.CopyStatus{
			{Copy: 1, Name: "N1", Lease: up, Disk: clusdb.DiskFull}, {Copy: 2, Name: "N2", Lease: up, Unreachable: true},
		}},
		Health: &health.Snapshot{Node: "N1", NoQuorum: true, Nodes: []health.Node{{Name: "N1", Disk: health.DiskFull}, {Name: "N2", Unreachable: true}}},
	}
	var out strings.Builder
	if err := Print(&out, "N1", s); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{`N1 +1 +last known up +unknown `, `N2 +2 +unreachable, last known up +unknown `, `cannot reach N2`, `\ndisk full: N1 `} {
		if !regexp.MustCompile(want).MatchString(out.String()) {
			t.Errorf("no %q in\n%s", want, &out)
		}
	}
	if s.Health = nil; len(NewView("N1", s).Notes) != 1 {
		t.Error("the status of an older process does not say that it lacks the problems")
	}
}
