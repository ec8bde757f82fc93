package admin

import (
	"errors"
	"testing"
	"time"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/internal/api/postgres"
	"clusd/internal/cluster/clonestore"
	"clusd/internal/workload/postgres/rule"
)

func shopRecord(t *testing.T, s *Session) (c *clonestore.Clone, record rule.Record) {
	t.Helper()
	succeed(t, s.View(func(tx *registry.Tx) (err error) {
		c, record, err = databaseRecord(tx, "shop")
		return err
	}))
	return c, record
}

func TestRestoreInPlaceIsOrderedOnce(t *testing.T) {
	t.Parallel()
	s, e := newDatabaseCluster(t)
	createShop(t, s)
	req := postgres.ReplaceRequest{Name: "shop", Token: "a", Action: postgres.RestoreInPlace, Time: "2021-01-01T00:00Z"}
	refuse := func(text string, change func(*postgres.ReplaceRequest)) {
		t.Helper()
		changed := req
		change(&changed)
		_, err := s.ReplaceDatabase(changed)
		wantRefusal(t, err, text)
	}
	refuse("has no repository", func(*postgres.ReplaceRequest) {})
	succeed(t, s.SetDatabaseBackup(postgres.BackupPolicy{Name: "shop", Repository: shopBucket}))
	refuse("has no backup", func(*postgres.ReplaceRequest) {})
	e.answers[postgres.ListBackups] = postgres.BackupAnswer{Backups: []postgres.Backup{{Ended: time.Date(2020, 1, 1, 0, 0, 0, 0, time.UTC)}}}
	refuse("before the oldest backup", func(r *postgres.ReplaceRequest) { r.Time = "2019-01-01T00:00Z" })
	refuse("a time with a zone", func(r *postgres.ReplaceRequest) { r.Time = "yesterday" })
	refuse("token", func(r *postgres.ReplaceRequest) { r.Token = "" })
	refuse("unknown action", func(r *postgres.ReplaceRequest) { r.Action = "drop" })
	refuse("down or paused", func(*postgres.ReplaceRequest) {})
	succeed(t, s.Update(func(tx *registry.Tx) error { // the node gets the type
		key, err := optionalKey(tx, schema.KeyResourceTypes, postgres.Type)
		return errors.Join(err, tx.SetStrings(key, schema.ValPossibleNodes, []string{"1"}))
	}))
	refuse("it has no primary", func(r *postgres.ReplaceRequest) { r.Action = postgres.Upgrade })
	refuse("may have its only data", func(r *postgres.ReplaceRequest) { r.Action = postgres.Discard })
	refuse("has not shown that it has no data", func(r *postgres.ReplaceRequest) { r.Action = postgres.Recreate })
	refuse("no data that a restore or an upgrade has replaced", func(r *postgres.ReplaceRequest) { r.Action = postgres.Undo })
	check := req
	check.Check = true
	_, err := s.ReplaceDatabase(check)
	succeed(t, err)
	if c, record := shopRecord(t, s); record.Replacement != nil || c.HadData {
		t.Fatalf("a check or a refusal has left %+v", record)
	}

	for range 2 { // the first answer is lost
		answer, failed := s.ReplaceDatabase(req)
		c, record := shopRecord(t, s)
		if failed != nil || !answer.Begun || record.Serial != 1 || record.Replacement.Node != "node1" || record.Replacement.Time.Year() != 2021 || !c.HadData {
			t.Fatalf("the answer is %+v, and the record %s: %v", answer, record.Encode(), failed)
		}
	}
	refuse("is under way", func(r *postgres.ReplaceRequest) { r.Token = "b" })
	for range 2 { // likewise
		_, err = s.ReplaceDatabase(postgres.ReplaceRequest{Name: "shop", Token: "c", Action: postgres.Undo})
		succeed(t, err)
	}
	for _, ask := range []func(postgres.ReplaceRequest) (postgres.ReplaceAnswer, error){s.ReadReplacement, s.ReplaceDatabase} {
		if answer, failed := ask(req); failed != nil || answer.Pending || answer.Fault != "it was cancelled" {
			t.Errorf("the answer after the cancellation is %+v: %v", answer, failed)
		}
	}
	_, err = s.ReadReplacement(postgres.ReplaceRequest{Name: "shop", Token: "d"})
	wantRefusal(t, err, "has lost the outcome")
}

// An undo that was shown as a cancellation must not become a return to earlier data.
func TestConsentCoversWhatWasShown(t *testing.T) {
	t.Parallel()
	s, _ := newDatabaseCluster(t)
	createShop(t, s)
	store := func(r rule.Record) {
		succeed(t, s.Update(func(tx *registry.Tx) error {
			c, _, err := databaseRecord(tx, "shop")
			return errors.Join(err, c.SetRecord(tx, r.Encode()))
		}))
	}
	first := rule.Record{System: "1", Major: 15, Epoch: "0123456789", Term: 1, Primary: rule.Member{Node: "node1", ID: "a"}}
	made := rule.Data{Member: rule.Member{Node: "node1", ID: "b"}, System: "1", Major: 15, Epoch: "e1", Since: time.Date(2020, 1, 1, 0, 0, 0, 0, time.UTC)}
	restored := first.Ordered(rule.Replacement{ID: "r", Action: postgres.RestoreInPlace}).Replaced(made, nil, "")
	upgrading := restored.Ordered(rule.Replacement{ID: "u", Action: postgres.Upgrade, Node: "node1"})
	store(upgrading)

	undo := postgres.ReplaceRequest{Name: "shop", Token: "a", Action: postgres.Undo, Check: true}
	shown, err := s.ReplaceDatabase(undo)
	if err != nil || shown.Action != postgres.Cancel || shown.Basis == "" {
		t.Fatalf("the check gives %+v: %v", shown, err)
	}
	node, err := s.Open(schema.ClassNode, "NODE1", LevelAll)
	succeed(t, err)
	wantRefusal(t, s.PauseNode(node), "carries out the upgrade")

	failed := upgrading.Abandoned("a view is in the way")
	store(failed)
	undo.Check = false
	_, err = s.ReplaceDatabase(undo)
	wantRefusal(t, err, "to return to the data from before the restore of 2020-01-01 00:00:00 UTC, name the state 01234567")
	_, err = s.ReplaceDatabase(postgres.ReplaceRequest{Name: "shop", Token: "b", Action: postgres.Cancel})
	wantRefusal(t, err, "its last upgrade has failed")

	store(failed.Ordered(rule.Replacement{ID: "other", Action: postgres.RestoreInPlace, Node: "node1"}))
	undo.Basis = shown.Basis
	_, err = s.ReplaceDatabase(undo)
	wantRefusal(t, err, "has changed since the question")
	store(upgrading)
	_, err = s.ReplaceDatabase(undo)
	if _, record := shopRecord(t, s); err != nil || record.Replacement != nil || record.Epoch != "e1" {
		t.Errorf("the cancellation leaves %s: %v", record.Encode(), err)
	}
}
