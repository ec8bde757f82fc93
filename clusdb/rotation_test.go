package clusdb

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"

	"clusd/clusdb/archive"
	"clusd/clusdb/internal/keyring"
	"clusd/clusdb/lease"
	"clusd/clusdb/pb"
	"clusd/clusdb/peer"
	"clusd/clusdb/peer/memnet"
	"clusd/clusdb/registry"
	"clusd/internal/api/health"
)

// keyCluster is a cluster in virtual time whose nodes use TLS. Its machines are numbered from 0.
type keyCluster struct {
	t       *testing.T
	dir     string
	began   time.Time
	network *memnet.Network
	dbs     [4]*DB
	blocked atomic.Bool // no new connection succeeds
	hook    atomic.Pointer[func(machine int, point string)]
}

// keyBubble runs a test on three nodes that have the secret "s".
func keyBubble(t *testing.T, f func(c *keyCluster)) {
	t.Helper()
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := &keyCluster{t: t, dir: tempDir(t), began: time.Now(), network: memnet.New(time.Millisecond, 1<<20)}
		defer c.halt(0, 1, 2, 3)
		c.ok(Form(c.home(0), FormOptions{Cluster: "CLUS1", Node: "NODE1", Interfaces: loopback(), Addresses: []string{c.addr(0)}}))
		c.start(0)
		c.settle()
		c.join(1, false)
		c.join(2, false)
		update(t, c.dbs[0], func(tx *registry.Tx) error { return tx.SetSecret("s", []byte("secret")) })
		f(c)
	})
}

func (c *keyCluster) home(i int) string { return filepath.Join(c.dir, fmt.Sprint(i), "db") }
func (c *keyCluster) host(i int) string { return fmt.Sprint("192.0.2.", i+1) }
func (c *keyCluster) addr(i int) string { return c.host(i) + ":3344" }

func (c *keyCluster) ok(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c *keyCluster) start(machines ...int) {
	c.t.Helper()
	for _, i := range machines {
		in := defaultInternals()
		in.hook = func(point string) {
			if hook := c.hook.Load(); hook != nil {
				(*hook)(i, point)
			}
		}
		db, err := openLinked(Options{
			Dir: c.home(i), Reserve: 1, Listen: []string{c.addr(i)},
			Clock:       func() lease.Instant { return lease.Instant(time.Hour + time.Since(c.began)) },
			NewListener: func(_ context.Context, addr string) (net.Listener, error) { return c.network.Listen(addr) },
			Dial: func(ctx context.Context, addr string) (net.Conn, error) {
				if c.blocked.Load() {
					return nil, os.ErrDeadlineExceeded
				}
				return c.network.Dialer(c.host(i))(ctx, addr)
			},
		}, in)
		c.ok(err)
		c.dbs[i] = db
	}
}

func (c *keyCluster) halt(machines ...int) {
	for _, i := range machines {
		if c.dbs[i] != nil {
			c.dbs[i].halt()
			c.dbs[i] = nil
		}
	}
}

func (c *keyCluster) join(i int, witness bool) {
	c.t.Helper()
	_, err := Join(c.t.Context(), c.home(i), JoinOptions{
		Host: c.addr(0), Token: token(c.t, c.dbs[0], time.Minute), Node: fmt.Sprint("NODE", i+1), Witness: witness,
		Interfaces: loopback(), Addresses: []string{c.addr(i)}, Dial: c.network.Dialer(c.host(i)),
	})
	c.ok(err)
	c.start(i)
	c.settle()
	time.Sleep(3 * time.Second) // for its vote
}

func (c *keyCluster) until(what string, ok func() bool) {
	c.t.Helper()
	for end := time.Now().Add(2 * time.Minute); !ok(); time.Sleep(20 * time.Millisecond) {
		if time.Now().After(end) {
			c.t.Fatalf("never: %s; %+v", what, rotationOf(c.dbs[0]))
		}
	}
}

// settle waits until the running nodes serve. Machine 3 is a witness.
func (c *keyCluster) settle() {
	c.t.Helper()
	for _, db := range c.dbs[:3] {
		c.until("the nodes serve", func() bool { return db == nil || db.Current(c.t.Context()) == nil })
	}
}

func rotationOf(db *DB) rotationRecord {
	r, _ := parseRotation(db.members.Load().Rotation)
	return r
}

// begin starts a rotation, and returns the keys from before it.
func (c *keyCluster) begin() keyring.Ring {
	c.t.Helper()
	c.settle()
	old := clusterKeyOf(c.t, c.home(0))
	c.ok(c.dbs[0].Commit(c.t.Context(), registry.Who{}, RotateKeys))
	return old
}

func (c *keyCluster) awaitObstacle(text string) {
	c.t.Helper()
	c.until(text, func() bool { return strings.Contains(rotationOf(c.dbs[0]).Obstacle, text) })
}

// finish waits for the end of the rotation. It checks that the old keys decrypt nothing, and that all
// members trust only the stored CA.
func (c *keyCluster) finish(old keyring.Ring) {
	c.t.Helper()
	c.settle()
	c.until("the rotation ends", func() bool { return rotationOf(c.dbs[0]).Step == stepNone })
	var authority *peer.Authority
	view(c.t, c.dbs[0], func(tx *registry.Tx) error {
		if s, err := tx.Secret("s"); string(s) != "secret" {
			return fmt.Errorf("the secret is %q: %w", s, err)
		}
		text, err := tx.Sealed(registry.HiddenAuthority)
		if err == nil {
			authority, err = peer.ParseAuthority(text)
		}
		return errors.Join(err, tx.EachHidden("", func(name string, data []byte) error {
			if _, _, openErr := old.Open(data, []byte(name)); openErr == nil || strings.HasPrefix(name, registry.HiddenToken) {
				return fmt.Errorf("the record %q is not replaced", name)
			}
			return nil
		}))
	})
	for i, db := range c.dbs {
		if db == nil {
			continue
		}
		cred, err := loadCredentials(c.home(i))
		c.ok(err)
		if len(cred.Roots) != 1 || !cred.Roots[0].Equal(authority.Certificate()) {
			c.t.Errorf("machine %d trusts another CA", i)
		}
		if archive.Fingerprint(clusterKeyOf(c.t, c.home(i))) != archive.Fingerprint(clusterKeyOf(c.t, c.home(0))) {
			c.t.Errorf("machine %d has another key", i)
		}
	}
}

// credentialsFromDisk issues a certificate of NODE2 with nothing but the files of a stopped machine.
func (c *keyCluster) credentialsFromDisk(i int) (cred *peer.Credentials) {
	c.t.Helper()
	c.ok(readStopped(c.home(i), testLog(c.t), func(tx *registry.Tx, id *pb.LogID) error {
		text, err := tx.Sealed(registry.HiddenAuthority)
		c.ok(err)
		authority, err := peer.ParseAuthority(text)
		c.ok(err)
		key, err := peer.NewKey()
		c.ok(err)
		cred, err = authority.Credentials(key, peer.Identity{Cluster: id.Cluster, Node: 2, Copy: 2, Name: "NODE2"}, time.Now())
		return err
	}))
	return cred
}

// accepts reports whether NODE1 handles a call with cred. The caller trusts NODE1, so only NODE1 decides.
func (c *keyCluster) accepts(cred *peer.Credentials) bool {
	c.t.Helper()
	cred, err := cred.Trust(c.dbs[0].link.t.Credentials().Roots...)
	c.ok(err)
	request, err := proto.Marshal(&pb.Frame{ServerDead: &pb.LeaseMessage{Node: 2, Incarnation: 1}}) // an incarnation that never ran
	c.ok(err)
	if _, err = peer.CallOver(c.t.Context(), c.network.Dialer(c.host(2)), cred, c.dbs[0].Epoch(), c.addr(0), request); !errors.Is(err, peer.ErrCertificate) {
		c.ok(err)
	}
	return err == nil
}

func (c *keyCluster) evictThird() {
	c.t.Helper()
	c.halt(2)
	c.ok(c.dbs[0].Evict(c.t.Context(), registry.Who{}, 3))
}

func TestRotationShutsOutEvictedDisk(t *testing.T) {
	keyBubble(t, func(c *keyCluster) {
		c.evictThird()
		c.join(3, true)
		cred := c.credentialsFromDisk(2)
		if !c.accepts(cred) {
			t.Error("the disk's CA is refused before the rotation")
		}
		guardian, _ := c.dbs[1].GuardianInfo()
		c.begin()
		c.finish(clusterKeyOf(t, c.home(2)))
		if c.accepts(cred) {
			t.Error("the disk's CA is accepted after the rotation")
		}
		if now, _ := c.dbs[1].GuardianInfo(); now.Revision == guardian.Revision {
			t.Error("the guardian is not told")
		}
		c.ok(os.RemoveAll(filepath.Dir(c.home(2))))
		c.join(2, false)
	})
}

// While a firewall blocks new connections, the rotation keeps the old ones, and no lease lapses.
func TestRotationKeepsLeases(t *testing.T) {
	keyBubble(t, func(c *keyCluster) {
		done := make(chan struct{})
		defer close(done)
		for _, db := range c.dbs[:3] {
			first, _ := db.RunLease()
			go runEvery(10*time.Millisecond, done, func() {
				if now, until := db.RunLease(); db.ctx.Err() == nil && (now != first || until <= db.o.Clock()) {
					t.Errorf("node %d has lost its lease", db.NodeID())
				}
			})
		}
		c.blocked.Store(true)
		old := c.begin()
		c.awaitObstacle("no new connection")
		c.blocked.Store(false)
		c.finish(old)
	})
}

// A rotation waits for a node that is down, and says so. If that node is evicted with the new key, the
// rotation begins again. A machine that joins meanwhile takes part.
func TestRotationWaitsForMember(t *testing.T) {
	keyBubble(t, func(c *keyCluster) {
		c.blocked.Store(true)
		c.begin()
		c.awaitObstacle("no new connection")
		c.halt(2)
		c.blocked.Store(false)
		c.until("a condition names the node", func() bool {
			return slices.ContainsFunc(c.dbs[0].Conditions().List(), func(found health.Condition) bool {
				return found.Kind == health.RotationUnfinished && strings.Contains(found.Cause, "NODE3 does not answer")
			})
		})
		c.join(3, true)
		c.evictThird()
		c.finish(clusterKeyOf(t, c.home(2)))
	})
}

func TestRotationKeepsLinkedKey(t *testing.T) {
	keyBubble(t, func(c *keyCluster) {
		path := registry.SecretsFile(c.home(1))
		c.ok(errors.Join(os.Rename(path, path+".tpm"), os.Symlink(path+".tpm", path)))
		old := c.begin()
		c.awaitObstacle("NODE2: " + path + " is a symbolic link")
		c.ok(os.Rename(path+".tpm", path))
		c.finish(old)
	})
}

// A backup from before a rotation restores with the new keys, and the other nodes follow.
func TestRestoreAcrossRotation(t *testing.T) {
	for _, state := range []string{"finished", "unfinished", "only db.key"} {
		t.Run(state, func(t *testing.T) {
			keyBubble(t, func(c *keyCluster) {
				backup, cred := archiveOf(t, c.dbs[0]), c.dbs[1].link.t.Credentials()
				c.blocked.Store(state == "unfinished")
				old := c.begin()
				if state == "unfinished" {
					c.awaitObstacle("no new connection")
				} else {
					c.finish(old)
				}
				c.halt(0, 1, 2)
				c.blocked.Store(false)
				if state == "only db.key" {
					c.ok(os.RemoveAll(c.home(0)))
				}
				r, err := PrepareRestore(c.home(0), backup, RestoreOptions{Node: "NODE1", Addresses: []string{c.addr(0)}})
				c.ok(err)
				r.identify = func(context.Context, string) (peer.Identity, error) { return peer.Identity{}, os.ErrDeadlineExceeded }
				_, err = r.Commit(c.t.Context())
				c.ok(errors.Join(err, r.Close()))
				c.start(0)
				if c.settle(); !r.OldKey || c.accepts(cred) != (state == "unfinished") {
					t.Errorf("OldKey is %t, and the old CA is accepted: %t", r.OldKey, c.accepts(cred))
				}
				for i := 1; i < 3; i++ {
					c.start(i)
					var later *OldEpochError
					c.until("the node meets the new epoch", func() bool { return errors.As(c.dbs[i].Err(), &later) })
					c.halt(i)
					_, err = Rejoin(c.home(i), later)
					c.ok(err)
					c.start(i)
				}
				c.finish(old)
			})
		})
	}
}

func TestRotationFormatsWitnessStore(t *testing.T) {
	t.Parallel()
	storeBubble(t, 2, func(w *storeWorld) {
		db := w.node(1)
		old, oldErr := db.witness.target(db.members.Load().Store())
		update(t, db, RotateKeys)
		w.until("the rotation ends", func() bool { return rotationOf(db).Completed == 1 })
		now, err := db.witness.target(db.members.Load().Store())
		if err = errors.Join(oldErr, err); err != nil || bytes.Equal(now.Key, old.Key) {
			t.Errorf("the store has its old key: %v", err)
		}
		w.allVote()
		w.crash(1)
		w.mustWrite(w.node(2))
	})
}

func TestRotationRefusesOldNodes(t *testing.T) {
	t.Parallel()
	bubble(t, 1, func(w *world) {
		db := w.form()
		update(t, db, func(tx *registry.Tx) error {
			_, err := admit(tx, joiningNode{FormOptions: FormOptions{Node: "OLD"}, version: registry.SecretsVersion})
			return err
		})
		if err := db.Update(w.t.Context(), registry.Who{}, RotateKeys); !errors.Is(err, ErrOldNodes) {
			t.Errorf("got %v, want ErrOldNodes", err)
		}
	})
}

func FuzzRotationMessages(f *testing.F) {
	f.Add([]byte(`{"step":1,"key":"AA=="}`))
	f.Add([]byte(`{"step":7,"holders":[1]}`))
	f.Fuzz(func(t *testing.T, data []byte) {
		if r, _ := parseRotation(data); (r.Step.String() == "") != (r.Step == stepNone) {
			t.Errorf("accepted %+v", r)
		}
		if o, err := parseRotationOrder(data); err == nil && (o.Step.String() == "" || len(o.Key)%keyring.KeySize != 0) {
			t.Errorf("accepted %+v", o)
		}
	})
}
