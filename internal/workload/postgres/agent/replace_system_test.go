//go:build system || long

package agent_test

import (
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"clusd/internal/api/control"
	"clusd/internal/api/postgres"
	"clusd/internal/workload/postgres/rule"
	"clusd/resmon/types"
)

// control sends a code to the instance.
func (n *node) control(code uint32, request, answer any) {
	n.c.t.Helper()
	in, err := json.Marshal(request)
	n.c.must(err)
	out, status := n.instance.(types.Controller).Control(n.c.t.Context(), code, in)
	if status != 0 {
		n.c.t.Fatalf("%s has answered the code %#x with the status %d", n.name, code, status)
	}
	n.c.must(json.Unmarshal(out, answer))
}

// facts asks the instance as the server does before an order.
func (n *node) facts(req postgres.ReplaceRequest) (facts postgres.ReplaceFacts) {
	n.c.t.Helper()
	n.c.wait(func() error {
		facts = postgres.ReplaceFacts{}
		n.control(control.CallPostgreSQLReplace, req, &facts)
		if facts.Pending {
			return errors.New("the answer is pending")
		}
		return nil
	})
	return facts
}

// order puts a replacement on a node into the record, and returns its ID.
func (n *node) order(order rule.Replacement) string {
	if order.ID == "" {
		order.ID = rand.Text()
	}
	order.Node = n.name
	n.c.update(func() { n.c.record = n.c.decode(n.c.record).Ordered(order).Encode() })
	return order.ID
}

// awaitOutcome demotes a primary that has withdrawn its score, as the engine would.
func (c *cluster) awaitOutcome(id string) (outcome rule.Outcome) {
	c.t.Helper()
	c.wait(func() error {
		for _, n := range c.nodes {
			if n.role != nil && n.score() == "" {
				n.demote()
			}
		}
		last := c.stored().Outcome
		if last == nil || last.ID != id {
			return fmt.Errorf("the replacement has no outcome: %s", c.stored().Encode())
		}
		outcome = *last
		return nil
	})
	return outcome
}

// replace has a node replace the data, and become the primary.
func (n *node) replace(order rule.Replacement) {
	n.c.t.Helper()
	if outcome := n.c.awaitOutcome(n.order(order)); outcome.Fault != "" {
		n.c.t.Fatalf("the %s has failed: %s", order.Action, outcome.Fault)
	}
	n.elect()
	n.c.settle()
}

// failToReplace checks that a replacement fails for a reason, and stays in its epoch.
func (n *node) failToReplace(order rule.Replacement, reason string) {
	n.c.t.Helper()
	epoch := n.c.stored().Epoch
	if outcome := n.c.awaitOutcome(n.order(order)); !strings.Contains(outcome.Fault, reason) || n.c.stored().Epoch != epoch {
		n.c.t.Fatalf("the %s has ended with %+v, want a failure with %q", order.Action, outcome, reason)
	}
}

func (n *node) wantSiblings(ending string, want int) {
	n.c.t.Helper()
	n.c.wait(func() error {
		if found, _ := filepath.Glob(n.dir + ending + "*"); len(found) != want { // the pattern is valid
			return fmt.Errorf("%s has %q, want %d of them", n.name, found, want)
		}
		return nil
	})
}

// A restore to a time takes a mistake back, and an undo takes the restore back.
func TestRestoreInPlace(t *testing.T) {
	t.Parallel()
	db := newOriginal(t, 2)
	db.adopt()
	a, b := db.nodes[0], db.nodes[1]
	a.firstBackup()
	a.commit()
	a.writeFile("own.key", "of the node")
	target := time.Now()
	mistake := a.commit()

	a.failToReplace(rule.Replacement{Action: postgres.RestoreInPlace, Time: time.Unix(1, 0)}, "before the oldest backup")
	a.elect()
	db.settle()

	db.rows.forget(mistake)
	a.replace(rule.Replacement{Action: postgres.RestoreInPlace, Time: target})
	for _, n := range db.nodes {
		if n.hasRow(mistake) {
			t.Fatalf("%s has the row from after the target", n.name)
		}
		n.wantSiblings("~kept-", 1)
	}
	a.checkFile("own.key", "of the node")
	later := a.commit()
	a.firstBackup() // the repository takes the new epoch

	if facts := b.facts(postgres.ReplaceRequest{Action: postgres.Undo, Token: "undo"}); len(facts.Kept) != 1 {
		t.Fatalf("the former standby offers no way back: %+v", facts)
	}
	db.rows.forget(later)
	db.rows.add(mistake)
	b.replace(rule.Replacement{Action: postgres.Undo})
	b.checkKept(later)

	a.wantSiblings("~kept-", 2)
	if facts := a.facts(postgres.ReplaceRequest{Action: postgres.Discard, Token: "list", Check: true}); len(facts.Kept) != 2 {
		t.Fatalf("the list of kept directories is %+v", facts)
	}
	a.wantSiblings("~kept-", 2)
	a.facts(postgres.ReplaceRequest{Action: postgres.Discard, Token: "discard"})
	a.wantSiblings("~kept-", 0)
	a.wantSiblings("~scratch-", 0)
	db.settle()
}

// A restore to the end keeps every commit of a running database, or fails.
func TestRestoreToEndLosesNoCommit(t *testing.T) {
	t.Parallel()
	db := newOriginal(t, 2)
	db.adopt()
	a, b := db.nodes[0], db.nodes[1]
	a.firstBackup()
	archive := db.inRepository("archive/*/*/*[0-9A-F]")
	chmod := func(mode os.FileMode) {
		for _, dir := range archive {
			db.must(os.Chmod(dir, mode))
		}
	}
	chmod(0o500)
	a.commit()
	b.failToReplace(rule.Replacement{Action: postgres.RestoreInPlace}, "may lack commits")
	b.wantSiblings("~copy", 0)
	a.elect()
	db.settle()

	chmod(0o750)
	a.archiveRow()
	ended := a.load()
	a.replace(rule.Replacement{Action: postgres.RestoreInPlace})
	ended()
	db.must(a.checkRows())
}

// No member is promoted during a replacement. It ends with its node, and the present data serves.
func TestReplacementOnLostNode(t *testing.T) {
	t.Parallel()
	db := startCluster(t, 2, nil)
	a, b := db.nodes[0], db.nodes[1]
	b.isolate()
	id := b.order(rule.Replacement{Action: postgres.RestoreInPlace})
	db.wait(func() error {
		if a.score() != "" {
			return errors.New("the primary keeps its score")
		}
		return nil
	})
	a.demote()
	db.update(func() { db.named = a.name })
	a.refuse("being restored on B")
	db.update(func() { db.named = "" })
	b.crash()
	if outcome := db.awaitOutcome(id); outcome.Fault != "B has gone down" {
		t.Fatalf("the outcome is %+v", outcome)
	}
	a.elect()
	db.mkdir("b/data~copy")
	b.start()
	db.settle()
	b.wantSiblings("~[cs]", 0)
}

// After the loss of all nodes the database waits. Its restore outlasts a crash between the record and
// the directory.
func TestLostDatabaseWaitsForRestore(t *testing.T) {
	t.Parallel()
	db := newOriginal(t, 2)
	db.adopt()
	a, b := db.nodes[0], db.nodes[1]
	a.firstBackup()
	a.archiveRow()
	for _, n := range []*node{b, a} {
		n.crash()
		db.must(os.RemoveAll(filepath.Dir(n.dir)))
	}
	db.update(func() { db.record = "" })
	db.must(os.WriteFile(filepath.Join(db.dir, "repository/clusd.alive"), []byte(`{"epoch":"lost","time":"2020-01-01T00:00:00Z"}`), 0o644))
	a.installTemplate() // as the installation of a package may leave it
	a.start()
	b.start()
	a.awaitFinding(postgres.NeedsRestore, "no node has its data")
	b.awaitFinding(postgres.NeedsRestore, "no node has its data")
	a.refuse("no data to serve")

	db.onStore(func(next rule.Record) error {
		if !next.NamesData() {
			return nil
		}
		db.update(func() { db.record, a.isolated = next.Encode(), true })
		return errIsolated
	})
	if outcome := db.awaitOutcome(a.order(rule.Replacement{Action: postgres.RestoreInPlace})); outcome.Fault != "" {
		t.Fatal(outcome.Fault)
	}
	a.crash()
	db.onStore(nil)
	a.wantSiblings("~copy", 1)
	a.start()
	a.elect()
	db.settle()
	a.firstBackup()
	for _, f := range b.report().Findings {
		if f.Kind == postgres.NeedsRestore {
			t.Fatalf("the finding remains: %+v", f)
		}
	}
}
