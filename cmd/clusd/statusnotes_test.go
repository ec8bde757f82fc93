package main

import (
	"strings"
	"testing"
	"time"
)

// A suspension that is over is a note. One that lasts is shown by the node itself.
func TestStatusShowsSuspensions(t *testing.T) {
	s := nodeStatus{Nodes: []nodeNote{{Name: "NODE1"}, {Name: "NODE2", SuspendedFor: 7900 * time.Millisecond}}}
	if r := remarksOn(s.Nodes); len(r.Problems) != 0 || len(r.Notes) != 1 || !strings.HasPrefix(r.Notes[0], "suspended within the last hour: NODE2 for 7.9s") {
		t.Errorf("remarks: %+v", r)
	}
	s.Suspended = []string{"db", "web"}
	if v := viewOf("NODE1", s); len(v.Problems) != 1 || !strings.HasPrefix(v.Problems[0], "suspended now: db, web") {
		t.Errorf("problems: %q", v.Problems)
	}
}
