package clusdb

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"clusd/clusdb/archive"
	"clusd/clusdb/peer"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
)

// archiveOf makes a backup through db.
func archiveOf(tb testing.TB, db *DB) *archive.Archive {
	tb.Helper()
	b, err := db.Backup(context.Background(), BackupOptions{})
	if err != nil {
		tb.Fatal(err)
	}
	a, err := archive.Read(bytes.NewReader(b.Data))
	if err != nil {
		tb.Fatal(err)
	}
	return a
}

func clusterKeyOf(tb testing.TB, dir string) []byte {
	tb.Helper()
	key, err := os.ReadFile(registry.SecretsFile(dir))
	if err != nil {
		tb.Fatal(err)
	}
	return key
}

// backedUp creates three nodes with addresses, and a backup in which n is 1. Afterwards n is 2.
func (w *world) backedUp() *archive.Archive {
	w.t.Helper()
	a, _, _ := w.three()
	update(w.t, a, func(tx *registry.Tx) (err error) {
		for node := range uint32(3) {
			_, setErr := SetPeerAddresses(tx, node+1, []string{fmt.Sprint("machine", node+1)})
			err = errors.Join(err, setErr)
		}
		return errors.Join(err, tx.SetSecret("s", []byte("secret")), tx.SetHidden(registry.HiddenToken+"00", []byte("token")),
			tx.SetHidden(registry.HiddenAPITokens+"00", []byte("token")),
			tx.SetHidden(registry.HiddenIncidents+"head", []byte("incident")),
			tx.SetHidden(registry.HiddenCloneRecord+"DB", []byte("record")))
	})
	w.set(a, "n", 1)
	backup := archiveOf(w.t, a)
	w.set(a, "n", 2)
	return backup
}

func (w *world) bare() string { return filepath.Join(w.dir, "bare", "db") }

// prepareRestore prepares a restore with the cluster's key. Its search finds the running replicas.
func (w *world) prepareRestore(dir string, a *archive.Archive, o RestoreOptions) *ClusterRestore {
	w.t.Helper()
	o.Key, o.Logger = clusterKeyOf(w.t, w.home(1)), w.log
	r, err := PrepareRestore(dir, a, o)
	if err != nil {
		w.t.Fatal(err)
	}
	w.t.Cleanup(func() { r.Close() })
	r.identify = func(_ context.Context, addr string) (peer.Identity, error) {
		for _, db := range w.all() {
			if addr == fmt.Sprint("machine", db.NodeID()) {
				return peer.Identity{Cluster: db.ClusterID(), Name: fmt.Sprint("NODE", db.NodeID())}, nil
			}
		}
		return peer.Identity{}, os.ErrDeadlineExceeded
	}
	return r
}

// restoreCluster stops all nodes, restores the backup in dir, and starts that replica.
func (w *world) restoreCluster(dir string, a *archive.Archive, o RestoreOptions) (*ClusterRestore, *DB) {
	w.t.Helper()
	w.end()
	r := w.prepareRestore(dir, a, o)
	_, err := r.Commit(context.Background())
	if err = errors.Join(err, r.Close()); err != nil {
		w.t.Fatal(err)
	}
	return r, w.openRestored(dir, r.Epoch)
}

// openRestored moves a restored replica to the home of its raft ID, and starts it.
func (w *world) openRestored(dir string, id uint64) *DB {
	w.t.Helper()
	if err := errors.Join(os.Rename(dir, w.home(id)), os.WriteFile(registry.SecretsFile(w.home(id)), clusterKeyOf(w.t, dir), 0o600)); err != nil {
		w.t.Fatal(err)
	}
	db := w.open(id)
	w.ready(db)
	return db
}

// follow starts old replicas as the manual says, and waits until they serve the epoch of db.
func (w *world) follow(db *DB, ids ...uint64) {
	w.t.Helper()
	w.prevent = true
	for _, id := range ids {
		w.open(id)
	}
	w.until("they follow", func() bool {
		w.reap()
		return !slices.ContainsFunc(ids, func(id uint64) bool {
			other := w.node(id)
			return other == nil || other.Epoch() != db.Epoch() || !other.holding.isServing()
		})
	})
	w.prevent = false
	w.equal()
}

// shutOut starts an old replica, and waits until it has stopped as evicted.
func (w *world) shutOut(id uint64) {
	w.t.Helper()
	w.open(id)
	w.until(fmt.Sprint("replica ", id, " is out"), func() bool { w.reap(); return w.node(id) == nil })
}

func wantFates(t *testing.T, r *ClusterRestore, want map[string]MemberFate) {
	t.Helper()
	have := map[string]MemberFate{}
	for _, m := range r.Members {
		have[m.Name] = m.Fate
	}
	if !maps.Equal(have, want) {
		t.Errorf("fates %v, want %v", have, want)
	}
}

func groupStates(t *testing.T, db *DB) (online int) {
	t.Helper()
	view(t, db, func(tx *registry.Tx) error {
		groups, err1 := schema.Objects(tx, schema.ClassGroup)
		resources, err2 := schema.Objects(tx, schema.ClassResource)
		for _, o := range slices.Concat(groups, resources) {
			state, err := tx.DWord(o.Key, schema.ValPersistentState, 0)
			if err != nil {
				return err
			}
			online += int(state)
		}
		return errors.Join(err1, err2)
	})
	return online
}

// The restored node serves the content of the backup under a new raft ID, and the others follow.
func TestRestoreCluster(t *testing.T) {
	t.Parallel()
	bubble(t, 1, func(w *world) {
		backup := w.backedUp()
		update(t, w.node(1), func(tx *registry.Tx) error {
			return errors.Join(
				schema.CreateObject(tx, schema.KeyGroups, schema.NewID(), schema.ValName, "Later"),
				tx.DeleteTree(registry.Root, schema.KeyQuorum), tx.SetSecret("s", []byte("changed")),
			)
		})
		before := w.node(2).applied()
		r, db := w.restoreCluster(w.home(2), backup, RestoreOptions{Node: "node2", Addresses: []string{"elsewhere"}})
		want := []Difference{
			{Kind: "cluster", Name: "CLUS1", Values: []string{"n"}},
			{Kind: "group", Name: "Later", Removed: true},
			{Kind: "key", Name: schema.KeyQuorum, Added: true},
		}
		if len(r.Differences) != 4 || !reflect.DeepEqual(r.Differences[:3], want) || r.Differences[3].Name != "s" {
			t.Errorf("differences %+v", r.Differences)
		}
		wantFates(t, r, map[string]MemberFate{"NODE1": MemberFollows, "NODE2": MemberRestored, "NODE3": MemberFollows})
		m := db.members.Load()
		if !m.Revoked(2) || db.NodeID() != 2 || EpochGeneration(db.Epoch()) != 2 || db.incarnation.Load() < before+indexJump ||
			!slices.Equal(m.Find(db.copyID()).GetAddresses(), []string{"elsewhere"}) {
			t.Errorf("node %d, epoch %x, incarnation %d, members %v", db.NodeID(), db.Epoch(), db.incarnation.Load(), m.List)
		}
		if n := groupStates(t, db); n != 0 || !slices.Equal(r.Online, []string{"Available Storage", "Cluster Group"}) {
			t.Errorf("%d objects are online; in the backup: %v", n, r.Online)
		}
		view(t, db, func(tx *registry.Tx) error {
			secret, err1 := tx.Secret("s")
			join, err2 := tx.Hidden(registry.HiddenToken + "00")
			record, err3 := tx.Hidden(registry.HiddenCloneRecord + "DB")
			if incident, failed := tx.Hidden(registry.HiddenIncidents + "head"); incident == nil {
				t.Errorf("the incidents are lost: %v", failed)
			}
			if api, failed := tx.Hidden(registry.HiddenAPITokens + "00"); api != nil || failed != nil {
				t.Errorf("API token %q, %v", api, failed)
			}
			if string(secret) != "secret" || join != nil || record != nil {
				t.Errorf("secret %q, token %q, record %q", secret, join, record)
			}
			return errors.Join(err1, err2, err3)
		})
		w.follow(db, 1, 3)
		w.vote("NODE1", "NODE2", "NODE3")
		w.crash(db.copyID())
		if err := w.writes(w.node(1), 10*time.Second); err != nil || w.get(w.node(1), "n") != 1 {
			t.Errorf("without the restored node: %v", err)
		}
		// The replica that the restore has renamed can never return.
		if err := os.Rename(w.home(2)+".before-restore-1", w.home(2)); err != nil {
			t.Fatal(err)
		}
		w.shutOut(2)
	})
}

// A bare machine takes the place of a node. A second one joins, and an old node follows.
func TestRestoreClusterOnBareMachine(t *testing.T) {
	t.Parallel()
	bubble(t, 2, func(w *world) {
		r, db := w.restoreCluster(w.bare(), w.backedUp(), RestoreOptions{Node: "NODE3", Start: true})
		if r.HasLocal || r.LocalProblem != nil || groupStates(t, db) != 3 {
			t.Errorf("restored %+v", r)
		}
		w.ready(w.join(db, "NODE2", true))
		w.follow(db, 1)
		w.vote("NODE1", "NODE2", "NODE3")
		w.shutOut(2)
		w.shutOut(3)
		for _, other := range w.all() {
			if n := w.get(other, "n"); n != 1 {
				t.Errorf("n is %d on node %d", n, other.NodeID())
			}
		}
	})
}

// A restore undoes no eviction that the local replica knows or the operator names.
func TestRestoreClusterAfterEviction(t *testing.T) {
	t.Parallel()
	for name, fate := range map[string]MemberFate{"same": MemberStaysEvicted, "bare": MemberLeftOut} {
		t.Run(name, func(t *testing.T) {
			bubble(t, 3, func(w *world) {
				backup := w.backedUp()
				a := w.node(1)
				w.crash(3)
				if err := a.Evict(context.Background(), registry.Who{}, 3); err != nil {
					t.Fatal(err)
				}
				w.ready(w.join(a, "NODE4", false))
				dir, o := w.home(1), RestoreOptions{Node: "NODE1"}
				want := map[string]MemberFate{"NODE1": MemberRestored, "NODE2": MemberFollows, "NODE3": fate}
				if name == "bare" {
					dir, o.Evict = w.bare(), []string{"node3"}
				} else {
					want["NODE4"] = MemberJoinedLater
				}
				r, db := w.restoreCluster(dir, backup, o)
				wantFates(t, r, want)
				w.shutOut(3)
				w.shutOut(4)
				w.follow(db, 2)
				again := w.join(db, "NODE3", false)
				w.ready(again)
				if name == "same" && again.NodeID() != 5 {
					t.Errorf("node ID %d was assigned again", again.NodeID())
				}
			})
		})
	}
}

// A replica that has replaced another since the backup follows if the local replica knows it.
func TestRestoreClusterAfterReplacement(t *testing.T) {
	t.Parallel()
	for _, bare := range []bool{false, true} {
		bubble(t, 4, func(w *world) {
			backup := w.backedUp()
			a := w.node(1)
			w.crash(3)
			w.until("node 3 is down", func() bool { return !a.NodeUp(3) && a.holding.isServing() })
			w.ready(w.join(a, "NODE3", true))
			if !bare {
				_, db := w.restoreCluster(w.home(1), backup, RestoreOptions{Node: "NODE1"})
				w.shutOut(3)
				w.follow(db, 2, 4)
				w.vote("NODE1", "NODE2", "NODE3")
				return
			}
			// The backup lists this node under raft ID 3, which the others have revoked.
			_, db := w.restoreCluster(w.bare(), backup, RestoreOptions{Node: "NODE3"})
			w.follow(db, 1, 2)
			w.shutOut(4)
			w.vote("NODE1", "NODE2", "NODE3")
		})
	}
}

// A restore overrules one later forced quorum. After two, a bare machine's epoch is too early: it
// stops, and a restore on a node of the later epoch wins.
func TestRestoreClusterAfterForcedQuorum(t *testing.T) {
	t.Parallel()
	for _, forced := range []int{1, 2} {
		bubble(t, 5, func(w *world) {
			backup := w.backedUp()
			w.end()
			for range forced {
				if _, err := ForceQuorum(w.home(2), w.log); err != nil {
					t.Fatal(err)
				}
			}
			<-time.After(time.Second)
			_, db := w.restoreCluster(w.bare(), backup, RestoreOptions{Node: "NODE1"})
			followers := []uint64{2, 3}
			if forced == 2 {
				later := w.open(2)
				w.until("the restored node stops", func() bool { // it may learn of the epoch first
					w.reap()
					return w.node(db.copyID()) == nil
				})
				if w.ready(later); w.get(later, "n") != 2 {
					t.Error("the histories have mixed")
				}
				_, db = w.restoreCluster(w.home(2), backup, RestoreOptions{Node: "NODE2"})
				followers = []uint64{1, 3}
			}
			w.follow(db, followers...)
			if n := w.get(w.node(3), "n"); n != 1 {
				t.Errorf("n is %d", n)
			}
		})
	}
}

// The witness follows a restore, and cannot be its source.
func TestRestoreClusterWithWitness(t *testing.T) {
	t.Parallel()
	bubble(t, 6, func(w *world) {
		a, _, _ := w.pair()
		backup := archiveOf(t, a)
		w.end()
		if _, err := PrepareRestore(w.home(3), backup, RestoreOptions{Node: "NODE1"}); err == nil || !strings.Contains(err.Error(), "this is the witness") {
			t.Errorf("on the witness: %v", err)
		}
		_, db := w.restoreCluster(w.home(1), backup, RestoreOptions{Node: "NODE1"})
		w.follow(db, 2)
		w.open(3)
		w.until("the witness follows", func() bool { w.reap(); return w.node(3).Epoch() == db.Epoch() })
		w.vote("NODE1", "NODE2", "W")
	})
}

// A restore is refused while this node or another one runs, even one that starts after the plan.
func TestRestoreClusterBesideRunningNode(t *testing.T) {
	t.Parallel()
	bubble(t, 7, func(w *world) {
		backup := w.backedUp()
		if _, err := PrepareRestore(w.home(1), backup, RestoreOptions{Node: "NODE1"}); !errors.Is(err, ErrInUse) {
			t.Errorf("on a running node: %v", err)
		}
		w.end()
		for _, dir := range []string{w.home(1), w.bare()} {
			r := w.prepareRestore(dir, backup, RestoreOptions{Node: "NODE1"})
			if err := r.CheckStopped(context.Background()); err != nil {
				t.Error(err)
			}
			w.open(3)
			if _, err := r.Commit(context.Background()); !errors.Is(err, ErrNodeRuns) || !strings.Contains(err.Error(), "NODE3") {
				t.Errorf("beside NODE3: %v", err)
			}
			w.crash(3)
			r.Close()
		}
		if _, err := os.Stat(filepath.Dir(w.bare())); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("the bare machine was changed: %v", err)
		}
		w.ready(w.open(1), w.open(2), w.open(3))
		if n := w.get(w.node(1), "n"); n != 2 {
			t.Errorf("n is %d", n)
		}
	})
}

// A node whose own database is damaged is restored like a bare machine.
func TestRestoreClusterOverDamage(t *testing.T) {
	t.Parallel()
	bubble(t, 9, func(w *world) {
		backup := w.backedUp()
		w.end()
		if err := os.RemoveAll(filepath.Join(w.home(1), logDir)); err != nil {
			t.Fatal(err)
		}
		r, db := w.restoreCluster(w.home(1), backup, RestoreOptions{Node: "NODE1"})
		if r.LocalProblem == nil || r.HasLocal {
			t.Errorf("restored %+v", r)
		}
		w.follow(db, 2, 3)
	})
}

// A new identity has the configuration, but no secret, key or member address of the original.
func TestRestoreClusterNewIdentity(t *testing.T) {
	t.Parallel()
	bubble(t, 10, func(w *world) {
		backup := w.backedUp()
		r, db := w.restoreCluster(w.bare(), backup, RestoreOptions{Node: "NODE1", NewIdentity: true})
		cred, err := loadCredentials(db.o.Dir)
		if err != nil || cred.Cluster != db.ClusterID() || db.ClusterID() == w.cluster || !slices.Equal(r.Lost, []string{"s"}) ||
			bytes.Equal(clusterKeyOf(t, w.bare()), clusterKeyOf(t, w.home(1))) || db.members.Load().Find(2).Addresses != nil {
			t.Fatalf("cluster %s, lost %v: %v", db.ClusterID(), r.Lost, err)
		}
		view(t, db, func(tx *registry.Tx) error {
			secret, err1 := tx.Secret("s")
			id, err2 := tx.String(registry.Root, schema.ValClusterID)
			if secret != nil || id != db.ClusterID() {
				t.Errorf("secret %q, ID %s", secret, id)
			}
			if incident, failed := tx.Hidden(registry.HiddenIncidents + "head"); incident != nil || failed != nil {
				t.Errorf("the new cluster has the incidents of the original: %v", failed)
			}
			return errors.Join(err1, err2)
		})
		w.cluster = db.ClusterID()
		joined := w.join(db, "NODE2", true)
		if w.ready(joined); w.get(joined, "n") != 1 || archiveOf(t, db).Manifest.ClusterID != w.cluster {
			t.Error("the clone does not work as a cluster")
		}
	})
}
