//go:build system || long

package agent_test

import (
	"errors"
	"os"
	"strconv"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"clusd/internal/api/postgres"
	"clusd/internal/workload/postgres/rule"
	"clusd/resmon/types"
)

// A switchover under load loses no row, and repairs no directory. The new primary does not need the
// standby that is down, because the old one has shut down cleanly.
func TestSwitchover(t *testing.T) {
	t.Parallel()
	db := startCluster(t, 3, nil)
	a, b, c := db.nodes[0], db.nodes[1], db.nodes[2]
	b.forgetStates()
	b.refuse("A has a primary role too")

	wait := a.load()
	a.demote()
	wait()
	c.crash()
	b.elect()
	b.commit()
	c.start()
	db.settle()
	a.checkRepairs()
	b.checkRepairs()
}

// The standby that gets the role first fetches the commits that only the other one has confirmed.
func TestFailoverToLaggingStandby(t *testing.T) {
	t.Parallel()
	db := startCluster(t, 3, nil)
	a, b, c := db.nodes[0], db.nodes[1], db.nodes[2]
	a.isolate() // so the record goes on naming both standbys
	db.cut(c, a)
	wait := a.load()
	a.crash()
	wait()
	b.crash()
	c.refuse("it may lack commits, so it waits for B or for the last primary, A")

	b.start()
	b.awaitState(postgres.Waiting)
	c.elect()
	db.must(c.checkRows())
	c.commit()
	db.settle()
}

// A standby that has missed commits is promoted only if an administrator names it. The directory
// that has those commits is then kept.
func TestForcedPromotion(t *testing.T) {
	t.Parallel()
	db := startCluster(t, 2, nil)
	a, b := db.nodes[0], db.nodes[1]
	b.stop()
	missed := a.commit()
	a.crash()
	b.start()
	b.awaitState(postgres.Waiting)
	if b.score() != "" {
		t.Fatal("a standby that lacks commits has a score")
	}
	b.refuse("it may lack commits, so it waits for the last primary, A")
	db.update(func() { db.named = a.name })
	b.refuse("it may lack commits")

	db.update(func() { db.named = b.name })
	db.must(b.promote())
	db.update(func() { db.named = "" })
	db.rows.forget(missed)
	b.commit()
	a.start()
	db.settle()
	a.checkKept(missed)
}

// A primary whose disk was rolled back leaves the role to the standby that has the lost commits.
func TestRolledBackPrimaryIsRefused(t *testing.T) {
	t.Parallel()
	db := startCluster(t, 2, nil)
	a, b := db.nodes[0], db.nodes[1]
	a.isolate()
	rollBack := a.snapshot()
	a.commit()
	a.crash()
	rollBack()
	a.start()
	a.refuse("it has lost WAL that B has")
	b.elect()
	b.commit()
	db.settle()
}

// A promotion that ends before it has accepted a commit does not hold up the other standby.
func TestFailedPromotionIsHandedOver(t *testing.T) {
	t.Parallel()
	db := startCluster(t, 3, nil)
	a, b, c := db.nodes[0], db.nodes[1], db.nodes[2]
	last := a.commit()
	b.awaitValue("select max(id) from orders", last)
	c.awaitValue("select max(id) from orders", last)
	a.stop()
	db.onStore(func(rule.Record) error { return b.call(b.role.Terminate) })
	if b.promote() == nil {
		t.Fatal("a role that was terminated has come online")
	}
	db.onStore(nil)
	b.crash()
	c.elect()
	c.commit()
	db.settle()
}

// A promotion that fails after it has acknowledged a commit is not handed over.
func TestFailedPromotionKeepsItsCommit(t *testing.T) {
	t.Parallel()
	db := startCluster(t, 2, nil)
	a, b := db.nodes[0], db.nodes[1]
	a.demote()
	a.awaitState(postgres.Waiting)
	id := db.rows.next()
	db.onStore(func(next rule.Record) error {
		if !next.Began {
			return nil
		}
		if _, err := b.query("insert into orders values (" + id + ")"); err != nil {
			t.Error(err)
		}
		return types.ErrRecordChanged
	})
	if b.promote() == nil {
		t.Fatal("the role has come online, although the record was not stored")
	}
	db.onStore(nil)
	db.rows.add(id)
	a.refuse("it may lack commits, so it waits for the last primary, B")
	b.crash() // ends the time in which it leaves the role to others
	b.start()
	b.elect()
	db.settle()
}

// A demotion without a shutdown checkpoint does not let a lagging standby take over alone.
func TestDemotionOfKilledServer(t *testing.T) {
	t.Parallel()
	db := startCluster(t, 3, nil)
	a, b, c := db.nodes[0], db.nodes[1], db.nodes[2]
	a.exec("checkpoint")
	a.commit()
	db.wait(c.checkRows)
	a.isolate()
	db.must(a.call(a.instance.(types.Suspender).Suspend)) // so it does not restart the server
	db.cut(c, a)
	a.commit()
	db.must(a.scope.Signal(unix.SIGKILL))
	a.rejoin()
	a.demote()
	a.crash()
	b.crash()
	c.refuse("it may lack commits, so it waits for B")
}

// A primary that crashes keeps the role. One whose role is terminated stops writing at once.
func TestPrimaryIsKilled(t *testing.T) {
	t.Parallel()
	db := startCluster(t, 2, nil)
	a, b := db.nodes[0], db.nodes[1]
	run, wait := a.report().Run, a.load()
	db.must(a.scope.Signal(unix.SIGKILL))
	wait()
	a.await("a new primary", func(r postgres.Report) bool { return r.State == postgres.Primary && r.Run != run })
	db.must(a.call(a.role.IsAlive))
	db.settle()

	wait = a.load()
	a.terminateRole()
	wait()
	b.elect()
	b.commit()
	db.settle()
}

// With strict durability, a commit waits until a standby has it.
func TestStrictCommitWaitsForStandby(t *testing.T) {
	t.Parallel()
	db := startCluster(t, 2, types.Properties{postgres.PropDurability: postgres.Strict})
	a, b := db.nodes[0], db.nodes[1]
	b.stop()
	a.await("that commits wait", func(r postgres.Report) bool { return r.Alone && r.Strict })
	id, result := db.rows.next(), make(chan error, 1)
	go func() {
		_, err := a.query("insert into orders values (" + id + ")")
		result <- err
	}()
	a.awaitValue("select count(*) from pg_stat_activity where wait_event = 'SyncRep'", "1")
	b.start()
	db.must(<-result)
	db.rows.add(id)
	db.settle()

	// Without the standby, the primary cannot rule out that it has lost WAL.
	a.crash()
	b.crash()
	a.start()
	db.wait(func() error {
		if why := a.objection(); !strings.Contains(why, "waits to compare its WAL with that of B") {
			return errors.New("the objection is: " + why)
		}
		return nil
	})
}

// A standby that was copied after a commit has nothing left to confirm when it becomes synchronous.
// The commit is released although no keepalive or background process causes a reply.
func TestCopiedStandbyReleasesWaitingCommit(t *testing.T) {
	t.Parallel()
	db := startCluster(t, 2, types.Properties{postgres.PropDurability: postgres.Strict, postgres.PropParameters: []string{
		"shared_buffers=4MB", "autovacuum=off", "wal_sender_timeout=0", "wal_receiver_timeout=0", "wal_receiver_status_interval=1h",
	}})
	a, b := db.nodes[0], db.nodes[1]
	b.stop()
	db.must(os.RemoveAll(b.dir))
	writer, err := strconv.Atoi(a.exec("select pid from pg_stat_activity where backend_type = 'background writer'"))
	db.must(err)
	db.must(unix.Kill(writer, unix.SIGSTOP)) // it would log the running transactions within 15 s
	defer func() { db.must(unix.Kill(writer, unix.SIGCONT)) }()
	result := make(chan error, 1)
	go func() {
		_, failed := a.query("insert into orders values (-1)")
		result <- failed
	}()
	a.awaitValue("select count(*) from pg_stat_activity where wait_event = 'SyncRep'", "1")
	b.start()
	db.must(<-result)
	db.settle()
}
