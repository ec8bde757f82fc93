//go:build long

package postgresql

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"clusd/conformance/internal/rig"
	"clusd/internal/api/clones"
	"clusd/internal/api/postgres"
)

// This file tests that clusd never destroys the only copy of anything.

// A primary that returns without its data is replaced, and copied from its successor.
func TestWipedPrimary(t *testing.T) {
	c := start(t, options{})
	old, _ := c.roles()
	c.check(old.Service.PowerOff(), c.wipe(old), old.Service.Start())
	c.verify()
	if primary, _ := c.roles(); primary == old {
		t.Errorf("%s is the primary again", old.Name)
	}
}

// A primary that has committed alone returns without its data. Neither the old standby nor a new,
// empty database takes its place.
func TestWipedLastCopy(t *testing.T) {
	c := start(t, options{nodes: 2})
	primary, standbys := c.roles()
	standby := standbys[0]
	c.check(standby.Service.PowerOff())
	c.mark(standby)
	c.awaitInstance(primary, func(i clones.Instance) bool { return i.Database.Alone })
	c.commit()
	c.check(primary.Service.PowerOff(), c.wipe(primary))
	lost := time.Now()
	c.check(primary.Service.Start(), standby.Service.Start())
	c.awaitState(primary, postgres.Empty)
	c.awaitState(standby, postgres.Waiting)
	c.awaitWaiting(primary)
	c.awaitProblem()
	c.wantNoPrimary(lost)
	c.wantMarked(standby, "")

	c.check(standby.Service.PowerOff(), c.wipe(standby), standby.Service.Start())
	c.awaitState(standby, postgres.Empty)
	c.wantNoPrimary(lost)
	for _, m := range c.Members {
		if found, _ := filepath.Glob(c.data(m) + "*/PG_VERSION"); len(found) > 0 { // the pattern is valid
			t.Errorf("%s has a new database: %q", m.Name, found)
		}
	}
}

// The directory of another database is refused at the creation, and left alone if it appears later.
func TestForeignDirectory(t *testing.T) {
	c := form(t, options{})
	m := c.Members[1]
	c.run(m, "runuser -u postgres -- "+debianPrograms+"/initdb --no-sync "+postgres.DefaultDirectory(name))
	foreign, aside := c.digest(c.data(m)), c.own(m, "/aside")
	untouched := func() {
		t.Helper()
		if c.digest(c.data(m)) != foreign {
			t.Fatalf("the other database on %s was changed", m.Name)
		}
	}
	c.wantRefusal(nil, m.Name, postgres.DefaultDirectory(name))
	untouched()

	c.check(os.Rename(c.data(m), aside))
	c.create()
	c.serve()
	c.check(m.Service.PowerOff(), os.RemoveAll(c.data(m)), os.Rename(aside, c.data(m)), m.Service.Start())
	c.awaitInstance(m, func(i clones.Instance) bool {
		return i.Available && (i.State == clones.Failed || i.Database.State == postgres.Broken)
	})
	c.awaitProblem()
	c.commit()
	time.Sleep(calm)
	untouched()

	c.check(os.Rename(c.data(m), aside))
	c.verify()
}

// A standby whose WAL is gone is copied again, and its old directory is moved aside.
func TestWALGone(t *testing.T) {
	c := start(t, options{}, forgetful())
	_, standbys := c.roles()
	m := standbys[0]
	c.leaveBehind(m)
	c.check(m.Service.Start())
	c.verify()
	c.wantMarked(m, "~old")
}

func TestPowerLossDuringCopy(t *testing.T) {
	c := start(t, options{onDisk: true}, forgetful())
	_, standbys := c.roles()
	m := standbys[0]
	c.leaveBehind(m)
	c.slowCopy(m)
	c.check(m.Service.PowerOff())
	c.wantMarked(m, "", "~old")
	c.check(c.Cluster.Network.Heal(), m.Service.Start())
	c.verify()
	c.wantMarked(m, "~old")
}

func TestFullDiskDuringCopy(t *testing.T) {
	c := start(t, options{}, forgetful())
	_, standbys := c.roles()
	m := standbys[0]
	c.leaveBehind(m)
	c.slowCopy(m)
	free := c.fill(m)
	c.check(c.Cluster.Network.Heal())
	c.awaitState(m, postgres.Broken)
	c.awaitProblem()
	c.commit()
	c.wantMarked(m, "", "~old")
	free()
	c.verify()
}

// A primary that cannot write its WAL is replaced, and returns as a standby once there is room.
func TestFullDiskOfPrimary(t *testing.T) {
	c := start(t, options{})
	old, _ := c.roles()
	free := c.fill(old)
	c.await(func() error {
		if c.query(old.Address(), switchWAL) == nil {
			return errors.New("the primary still has segments for its WAL")
		}
		return nil
	})
	c.await(func() error {
		if primary, _ := c.roles(); primary == old {
			return errors.New("the primary with the full disk is not replaced")
		}
		return nil
	})
	c.commit()
	c.awaitProblem()
	free()
	c.verify()
}

// loseBoth turns off the primary and the only standby that has its last commits. It returns once
// the others have shown that they wait.
func (c *cluster) loseBoth() (primary, absent, other *rig.Member) {
	c.tb.Helper()
	primary, standbys := c.roles()
	absent = standbys[0]
	for _, m := range standbys[1:] {
		c.check(m.Host.Drop("tcp sport 5432"))
	}
	c.commit()
	c.check(primary.Service.PowerOff(), absent.Service.PowerOff())
	lost := time.Now()
	c.check(c.Cluster.Network.Heal())
	c.awaitWaiting(absent)
	c.awaitProblem()
	c.wantNoPrimary(lost)
	return primary, absent, standbys[1]
}

// A failover waits for a standby that may have the last commits, and goes on when it returns.
func TestAbsentStandby(t *testing.T) {
	c := start(t, options{nodes: 5})
	old, absent, _ := c.loseBoth()
	c.check(absent.Service.Start())
	c.commit()
	lost, err := c.missing(floating, c.acknowledged.Since(time.Time{}))
	c.check(err, lossOf("the primary", lost), old.Service.Start())
	c.verify()
}

// A forced promotion loses commits, which the check of the rows notices. The directories that have
// them are kept.
func TestForcedPromotion(t *testing.T) {
	c := start(t, options{nodes: 5})
	old, absent, other := c.loseBoth()
	c.must("clone", "promote", name, other.Name, "--yes", "--wait")
	c.commit()
	if lost, err := c.checkRows(); len(lost) == 0 {
		t.Fatalf("no lost row was noticed: %v", err)
	}
	for _, m := range []*rig.Member{old, absent} {
		c.mark(m)
		c.check(m.Service.Start())
	}
	c.check(c.awaitWhole())
	for _, m := range []*rig.Member{old, absent} {
		c.awaitInstance(m, func(i clones.Instance) bool { return i.Database.Kept != "" })
		c.wantMarked(m, "~kept-*")
	}
	c.check(c.checkPrimaries(time.Time{}))
}

// Deleting the clone deletes no data. A new clone takes it over only when an administrator says so.
func TestDeleteAndCreateAgain(t *testing.T) {
	c := start(t, options{})
	primary, _ := c.roles()
	c.must("clone", "offline", name, "--yes", "--wait")
	digests := map[*rig.Member]string{}
	for _, m := range c.Members {
		c.mark(m)
		digests[m] = c.digest(c.data(m))
	}
	c.must("resource", "rm", postgres.AddressName(name), "--yes")
	c.must("clone", "rm", name, "--yes")
	adopt := []string{"--adopt", primary.Name + ":" + postgres.DefaultDirectory(name)}
	c.wantRefusal(nil, primary.Name)
	c.wantRefusal(adopt, "--yes")
	for m, digest := range digests {
		if c.digest(c.data(m)) != digest {
			t.Fatalf("the data of %s was changed", m.Name)
		}
	}

	c.create(append(adopt, "--yes")...)
	c.verify()
	for _, m := range c.Members {
		if m != primary {
			c.wantMarked(m, "~kept-*")
		}
	}
}

// One command removes a running database. Its directories then hold every commit.
func TestRemoveAndAdopt(t *testing.T) {
	c := start(t, options{})
	primary, _ := c.roles()
	if out := c.must("postgres", "list"); !strings.Contains(out, floating) {
		t.Errorf("the list lacks the address:\n%s", out)
	}
	c.must("postgres", "rm", name, "--dry-run")
	c.verify()
	if out := c.must("postgres", "rm", name, "--yes"); !strings.Contains(out, postgres.DefaultDirectory(name)) {
		t.Errorf("the command does not say where the data is:\n%s", out)
	}
	if left := c.must("group", "list", "-o", "name") + c.must("resource", "list", "-o", "name"); strings.Contains(left, name+"-") {
		t.Errorf("objects are left:\n%s", left)
	}
	c.create("--adopt", primary.Name+":"+postgres.DefaultDirectory(name), "--yes")
	c.verify()
}
