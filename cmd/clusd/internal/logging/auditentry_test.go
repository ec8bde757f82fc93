package logging

import (
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"testing"

	"clusd/clusdb"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
)

func TestHistoryEntries(t *testing.T) {
	dir := t.TempDir()
	err := clusdb.Form(dir, clusdb.FormOptions{Cluster: "DEMO", Node: "N1", Version: schema.Personas()[schema.DefaultPersona]})
	if err != nil {
		t.Fatal(err)
	}
	db, err := clusdb.Open(clusdb.Options{Dir: dir})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	if err = db.WaitReady(t.Context()); err != nil {
		t.Fatal(err)
	}
	askNode := func(tx *registry.Tx) error {
		key, failed := tx.OpenKey(registry.Root, `Nodes\1`)
		return errors.Join(failed, tx.Asked(key))
	}
	write := func(tx *registry.Tx) error {
		return errors.Join(schema.Touch(tx, schema.ClassGroup), tx.SetDWord(registry.Root, "Answer", 42))
	}
	for _, c := range []struct {
		action        string // empty in the records of earlier releases
		change        func(*registry.Tx) error
		outcome, what string
	}{
		{"pause node N1", askNode, "asked", "pause node N1"},
		{"", askNode, "asked", `Nodes\1 (N1)`},
		{"renamed a: b to c", write, "changed", "renamed a: b to c"},
		{"", write, "changed", "Answer"},
		{strings.Repeat("ä", 100), askNode, "asked", strings.Repeat("ä", 58) + "... (N1)"},
	} {
		who := registry.Who{User: "ann", Call: "Method"}
		if err = db.Update(t.Context(), who.WithAction(c.action), c.change); err != nil {
			t.Fatal(err)
		}
		list, failed := readHistory(t.Context(), db, &AuditQuery{HistoryFilter: registry.HistoryFilter{Who: "ann"}, Limit: 1})
		if failed != nil || len(list) != 1 || list[0].Who != who || list[0].Outcome != c.outcome || list[0].What != c.what {
			t.Errorf("got %+v, %v; want %s: %s", list, failed, c.outcome, c.what)
		}
	}
}

func TestFileEntries(t *testing.T) {
	for line, want := range map[string]string{
		`{"outcome":"changed","names":["app","Shop"]}`:                            "app, Shop", // of an earlier release
		`{"outcome":"changed","names":["app","Shop"],"what":"delete group Shop"}`: "delete group Shop (app)",
		`{"outcome":"denied","names":[],"what":"cluster maintenance on"}`:         "cluster maintenance on",
		`{"outcome":"refused","error":"evict it","what":"clean up node N1"}`:      "clean up node N1: evict it",
		`{"error":"wrong password"}`:                                              "wrong password",
	} {
		if list := parseAuditLines([]json.RawMessage{json.RawMessage(line)}, &AuditQuery{}); len(list) != 1 || list[0].What != want {
			t.Errorf("%s: got %+v, want %s", line, list, want)
		}
	}
}

func TestDeletionIsListedOnce(t *testing.T) {
	entry := func(outcome, what string) AuditEntry {
		return AuditEntry{Who: registry.Who{Remote: "192.0.2.1:5000", Call: "DeleteGroup"}, Outcome: outcome, What: what}
	}
	asked, other, named := entry("asked", "delete group Shop"), entry(outcomeChanged, "delete group Web"), entry(outcomeChanged, "delete group Shop (app)")
	got := mergeEntries([]AuditEntry{entry(outcomeChanged, "delete group Shop"), asked, other}, []AuditEntry{named})
	if want := []AuditEntry{asked, other, named}; !slices.Equal(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
