//go:build system || long

package agent_test

import (
	"crypto/rand"
	"errors"
	"os"
	"slices"
	"testing"
	"time"

	"clusd/internal/api/postgres"
	"clusd/internal/workload/postgres/rule"
)

// directoryOf returns the node's directory of the state of an epoch.
func (n *node) directoryOf(epoch string) postgres.KeptDirectory {
	n.c.t.Helper()
	list := n.facts(postgres.ReplaceRequest{Action: postgres.ListKept}).Directories
	at := slices.IndexFunc(list, func(d postgres.KeptDirectory) bool { return d.State == postgres.StateID(epoch) })
	if at < 0 || !list[at].Complete {
		n.c.t.Fatalf("%s has no complete directory of the epoch %s: %+v", n.name, epoch, list)
	}
	return list[at]
}

// A restore to a time just after a mistake leaves the backups for a second try, and the original.
func TestRestoreToWrongTime(t *testing.T) {
	t.Parallel()
	db := newOriginal(t, 1)
	db.adopt()
	a, original := db.nodes[0], db.stored().Epoch
	a.firstBackup()
	a.commit()
	right := postgres.ParseLSN(a.exec("select pg_current_wal_insert_lsn()"))
	mistake := a.commit()
	a.fullBackup()
	time.Sleep(time.Second) // a backup's end is rounded up
	wrong := time.Now()
	last := a.commit()

	db.rows.forget(last)
	a.replace(rule.Replacement{Action: postgres.RestoreInPlace, Time: wrong})
	a.fullBackup() // its answer follows the expiry
	db.rows.forget(mistake)
	a.replace(rule.Replacement{Action: postgres.RestoreInPlace, LSN: right, State: postgres.StateID(original)})
	if a.hasRow(mistake) {
		t.Fatal("the row from after the LSN was restored")
	}

	db.rows.add(mistake)
	db.rows.add(last)
	a.replace(rule.Replacement{Action: postgres.Undo, Member: a.directoryOf(original).Member})
	db.must(a.checkRows())
}

// PostgreSQL alone would replay the records with which DROP DATABASE begins.
func TestRestoreBeforeDropDatabase(t *testing.T) {
	t.Parallel()
	db := newOriginal(t, 1)
	db.adopt()
	a := db.nodes[0]
	a.exec("create database app")
	a.firstBackup()
	a.commit()
	target := time.Now()
	a.exec("drop database app")
	a.replace(rule.Replacement{Action: postgres.RestoreInPlace, Time: target})
	if _, err := a.queryWith("dbname=app", "select count(*) from pg_class"); err != nil {
		t.Fatal(err)
	}
}

// The primary is lost before any standby has copied the new data. The standby's own directory is a
// way back.
func TestUndoBeforeStandbyIsCopied(t *testing.T) {
	t.Parallel()
	db := newOriginal(t, 2)
	db.adopt()
	a, b := db.nodes[0], db.nodes[1]
	original := db.stored().Epoch
	a.exec("create subscription feed connection 'port=1' publication p with (connect = false); alter subscription feed enable")
	a.firstBackup()
	a.archiveRow()
	id := a.order(rule.Replacement{Action: postgres.RestoreInPlace})
	if outcome := db.awaitOutcome(id); outcome.Fault != "" {
		t.Fatal(outcome.Fault)
	}
	a.crash()
	b.awaitFinding(postgres.EarlierData, "the data from before the restore")
	if outcome := db.awaitOutcome(b.order(rule.Replacement{Action: postgres.Undo, Member: b.directoryOf(original).Member})); outcome.Fault != "" {
		t.Fatal(outcome.Fault)
	}
	b.elect()
	db.must(b.checkRows())
	b.awaitFinding(postgres.SubscriptionOff, "feed")
}

// An undo renames directories three times. A crash after any of those steps must not cost the way
// back.
func TestUndoOutlastsCrashBetweenRenames(t *testing.T) {
	t.Parallel()
	db := newOriginal(t, 1)
	db.adopt()
	a := db.nodes[0]
	a.firstBackup()
	a.archiveRow()
	a.replace(rule.Replacement{Action: postgres.RestoreInPlace})
	for done := range 4 {
		back := a.directoryOf(db.stored().Before.Epoch)
		db.onStore(func(next rule.Record) error {
			if next.Replacement != nil || !next.AwaitsFirstPromotion() {
				return nil
			}
			db.update(func() { db.record, a.isolated = next.Encode(), true })
			return errIsolated
		})
		db.awaitOutcome(a.order(rule.Replacement{Action: postgres.Undo, Member: back.Member}))
		a.crash()
		db.onStore(nil)
		renames := [][2]string{{back.Path, a.dir + "~copy"}, {a.dir, a.dir + "~kept-" + rand.Text()}, {a.dir + "~copy", a.dir}}
		for _, r := range renames[:done] {
			db.must(os.Rename(r[0], r[1]))
		}
		a.start()
		a.elect()
		db.settle()
		a.wantSiblings("~kept-", 1)
	}
}

// The recorded version of a collation stands for a library that has changed under the data.
func TestChangedCollationIsReported(t *testing.T) {
	t.Parallel()
	db := startCluster(t, 2, nil)
	a, b := db.nodes[0], db.nodes[1]
	a.exec("create collation old (provider = icu, locale = 'und', version = '1.0'); create table words (w text collate old primary key)")
	b.stop()
	b.start()
	b.awaitFinding(postgres.CollationChanged, `"postgres"`)
	db.wait(func() error {
		if b.score() != "1" || b.attribute(postgres.ReadersAttribute(cloneName)) != "" {
			return errors.New("the standby still offers itself with the score " + b.score())
		}
		return nil
	})
}

// The standbys of a healthy database offer themselves to readers, and so does its primary as a last
// resort.
func TestOffersToReaders(t *testing.T) {
	t.Parallel()
	db := startCluster(t, 2, nil)
	a, b := db.nodes[0], db.nodes[1]
	want := func(n *node, offer string) {
		t.Helper()
		db.wait(func() error {
			if got := n.attribute(postgres.ReadersAttribute(cloneName)); got != offer {
				return errors.New(n.name + " offers " + got)
			}
			return nil
		})
	}
	want(a, postgres.ReadsOnPrimary)
	want(b, postgres.ReadsOnStandby)
	db.cut(b, a)
	a.commit()
	want(b, "")
	db.reconnect()
	want(b, postgres.ReadsOnStandby)
}
