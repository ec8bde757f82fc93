package main

import (
	"strings"
	"testing"
	"time"

	"clusd/clusdb"
)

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
		{clusdb.StoreDisputed, 2 * repairNoted, "store disputed: NODE2 (bad block;", ""},
		{clusdb.StoreIntact, time.Hour, "", "store repaired: NODE2 (at "},
		{clusdb.StoreIntact, 2 * repairNoted, "", ""},
	} {
		var s nodeStatus
		s.Copies = []clusdb.CopyStatus{
			{Name: "NODE1"},
			{Name: "NODE2", Store: clusdb.StoreHealth{Condition: c.condition, Cause: "bad block", Time: now.Add(-c.age)}},
		}
		is := func(lines []string, want string) bool {
			return want == "" && lines == nil || want != "" && len(lines) == 1 && strings.HasPrefix(lines[0], want)
		}
		if r := s.remarks(now); !is(r.Problems, c.problem) || !is(r.Notes, c.note) {
			t.Errorf("%q, %s old: %+v", c.condition, c.age, r)
		}
	}
}
