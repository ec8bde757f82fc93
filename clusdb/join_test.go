package clusdb

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"clusd/clusdb/peer"
	"clusd/clusdb/quorum"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
)

// takenAddrs holds the results of freeAddr.
var takenAddrs sync.Map

// freeAddr returns an unused address. It is specific to this process and returned only once, so no
// other process or test can take it while its node is stopped.
func freeAddr(tb testing.TB) string {
	tb.Helper()
	pid := os.Getpid()
	l, err := net.Listen("tcp", fmt.Sprintf("127.%d.%d.%d:0", 1+pid>>16, pid>>8&255, pid&255))
	if err != nil {
		tb.Fatal(err)
	}
	defer l.Close()
	addr := l.Addr().String()
	if _, taken := takenAddrs.LoadOrStore(addr, true); taken {
		return freeAddr(tb)
	}
	return addr
}

// linked opens a database that uses TCP.
func linked(tb testing.TB, dir, addr string) *DB {
	tb.Helper()
	db, err := Open(Options{Dir: dir, Logger: testLog(tb), Reserve: 1, Listen: []string{addr}})
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() {
		if err := db.Close(); err != nil {
			tb.Errorf("close: %v", err)
		}
	})
	return db
}

func waitReady(tb testing.TB, db *DB) {
	tb.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	if err := db.WaitReady(ctx); err != nil {
		tb.Fatal(err)
	}
}

func token(tb testing.TB, db *DB, life time.Duration) string {
	tb.Helper()
	text, err := db.CreateToken(context.Background(), registry.Who{}, life, "")
	if err != nil {
		tb.Fatal(err)
	}
	return text
}

// realThree creates a cluster of three nodes over TCP on loopback.
func realThree(tb testing.TB) (dbs [3]*DB, addrs [3]string) {
	tb.Helper()
	dirs := [3]string{}
	for i := range dbs {
		dirs[i], addrs[i] = filepath.Join(tb.TempDir(), "db"), freeAddr(tb)
		name := fmt.Sprint("NODE", i+1)
		if i == 0 {
			if err := Form(dirs[0], FormOptions{Cluster: "CLUS1", Node: name, Interfaces: loopback(), Addresses: addrs[:1]}); err != nil {
				tb.Fatal(err)
			}
		} else {
			j, err := Join(context.Background(), dirs[i], JoinOptions{
				Host: addrs[i-1], Token: token(tb, dbs[0], time.Minute), Node: name, Interfaces: loopback(), Addresses: addrs[i : i+1],
			})
			if err != nil || j.Cluster != "CLUS1" || int(j.Node) != i+1 {
				tb.Fatalf("joined %+v: %v", j, err)
			}
		}
		dbs[i] = linked(tb, dirs[i], addrs[i])
		waitReady(tb, dbs[i])
		if i == 0 { // long leases, so that a slow machine does not expire them
			update(tb, dbs[0], func(tx *registry.Tx) error {
				return errors.Join(tx.SetDWord(registry.Root, schema.ValSameSubnetDelay, 1000), tx.SetDWord(registry.Root, schema.ValSameSubnetThreshold, 10))
			})
		}
	}
	return dbs, addrs
}

// TestJoin joins three nodes over TCP and TLS, and checks the errors for nodes that must not join.
func TestJoin(t *testing.T) {
	t.Parallel()
	dbs, addrs := realThree(t)
	update(t, dbs[2], func(tx *registry.Tx) error { return tx.SetDWord(registry.Root, "n", 7) })
	for _, db := range dbs {
		view(t, db, func(tx *registry.Tx) error {
			v, err := tx.DWord(registry.Root, "n", 0)
			if err == nil && v != 7 {
				err = fmt.Errorf("n is %d", v)
			}
			return err
		})
	}
	view(t, dbs[1], func(tx *registry.Tx) error {
		nets, err := schema.Objects(tx, schema.ClassNetwork)
		if err != nil || len(nets) != 1 {
			return fmt.Errorf("networks %v: %w", nets, err)
		}
		cards, err := schema.Objects(tx, schema.ClassNetInterface)
		if err != nil || len(cards) != 3 {
			return fmt.Errorf("interfaces %v: %w", cards, err)
		}
		return nil
	})
	used := token(t, dbs[0], time.Minute)
	update(t, dbs[0], func(tx *registry.Tx) error { return tx.DeleteValue(registry.Root, schema.ValNextNodeID) }) // any client could do this
	j, err := Join(context.Background(), filepath.Join(t.TempDir(), "db"), JoinOptions{
		Host: addrs[1], Token: used, Node: "NODE4", Interfaces: loopback(), Addresses: []string{freeAddr(t)},
	})
	if err != nil || j.Node != 4 {
		t.Fatalf("joined %+v: %v", j, err)
	}
	good := func() string { return token(t, dbs[0], time.Minute) }
	for _, c := range []struct {
		what    string
		o       JoinOptions
		reason  error
		message string
	}{
		{"name", JoinOptions{Token: good(), Node: "node2"}, peer.ErrNameTaken, "node2 is node 2 of cluster CLUS1"},
		{"active", JoinOptions{Token: good(), Node: "NODE2", Replace: true}, peer.ErrNameTaken, "NODE2 is active"},
		{"cluster's name", JoinOptions{Token: good(), Node: "CLUS1"}, peer.ErrNameTaken, "name of the cluster"},
		{"expired", JoinOptions{Token: token(t, dbs[0], -time.Second), Node: "NODE5"}, peer.ErrTokenExpired, "expired"},
		{"used", JoinOptions{Token: used, Node: "NODE5"}, peer.ErrTokenUsed, "used"},
		{"persona", JoinOptions{Token: good(), Node: "NODE5", Version: schema.Personas()[2016]}, peer.ErrPersona, "10.0.14393"},
		{"no node to replace", JoinOptions{Token: good(), Node: "NODE9", Replace: true}, peer.ErrBadRequest, "joins without --replace"},
	} {
		c.o.Host, c.o.Interfaces, c.o.Addresses = addrs[0], loopback(), []string{freeAddr(t)}
		_, err := Join(context.Background(), filepath.Join(t.TempDir(), "db"), c.o)
		if !errors.Is(err, c.reason) || !strings.Contains(err.Error(), c.message) {
			t.Errorf("%s: %v", c.what, err)
		}
	}
	dir := filepath.Join(t.TempDir(), "db") // after a refused join, the directory can still form a cluster
	if _, err := Join(t.Context(), dir, JoinOptions{Host: addrs[0], Token: used, Node: "NODE5", Interfaces: loopback()}); err == nil {
		t.Error("joined with a used token")
	}
	if err := Form(dir, FormOptions{Cluster: "CLUS2", Node: "NODE5", Interfaces: loopback()}); err != nil {
		t.Error(err)
	}
	var many []schema.Interface // as on a container host
	for i := range 400 {
		card := schema.Interface{Name: fmt.Sprint("veth", i), Label: fmt.Sprint("veth", i), Speed: 10000}
		if i%4 == 0 {
			card.Prefixes = []netip.Prefix{netip.PrefixFrom(netip.AddrFrom4([4]byte{10, 99, byte(i / 4), 1}), 24)}
		}
		many = append(many, card)
	}
	if _, err := Join(t.Context(), filepath.Join(t.TempDir(), "db"), JoinOptions{Host: addrs[0], Token: good(), Node: "NODE6", Interfaces: many}); err != nil {
		t.Errorf("with many adapters: %v", err)
	}
	member := JoinOptions{Token: good(), Node: "NODE5", Interfaces: loopback(), Host: addrs[0]}
	if _, err := Join(context.Background(), dbs[1].o.Dir, member); !errors.Is(err, peer.ErrMember) {
		t.Errorf("a member: %v", err)
	}
}

// A node returns to a cluster whose leader joined while that node was away.
func TestUnknownLeader(t *testing.T) {
	t.Parallel()
	dbs, addrs := realThree(t)
	if err := dbs[1].Close(); err != nil {
		t.Fatal(err)
	}
	dir, addr := filepath.Join(t.TempDir(), "db"), freeAddr(t)
	if _, err := Join(t.Context(), dir, JoinOptions{
		Host: addrs[0], Token: token(t, dbs[0], time.Minute), Node: "NODE4", Interfaces: loopback(), Addresses: []string{addr},
	}); err != nil {
		t.Fatal(err)
	}
	fourth := linked(t, dir, addr)
	waitReady(t, fourth)
	for deadline := time.Now().Add(time.Minute); fourth.node.leader.Load() != fourth.copyID(); <-time.After(10 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatal("NODE4 does not lead")
		}
		for _, db := range []*DB{dbs[0], dbs[2]} {
			db.node.post(func() { db.node.rn.TransferLeader(fourth.copyID()) })
		}
	}
	waitReady(t, linked(t, dbs[1].o.Dir, addrs[1]))
}

// The remaining nodes refuse an evicted node's certificate, although it is still valid. The evicted
// node stops, even if quorum was forced on it.
func TestEvictedCertificate(t *testing.T) {
	t.Parallel()
	dbs, addrs := realThree(t)
	thief, err := loadCredentials(dbs[2].o.Dir)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	refused := func(addr string) bool {
		_, err = peer.Call(ctx, thief, dbs[0].Epoch(), addr, nil)
		return errors.Is(err, peer.ErrRevoked)
	}
	for _, addr := range addrs[:2] {
		if refused(addr) {
			t.Fatalf("%s, before the eviction: %v", addr, err)
		}
	}
	if err = errors.Join(dbs[2].Close(), dbs[0].Evict(ctx, registry.Who{}, 3)); err != nil {
		t.Fatal(err)
	}
	for _, addr := range addrs[:2] {
		for !refused(addr) { // it may not have applied the eviction yet
			if ctx.Err() != nil {
				t.Fatalf("%s accepts the certificate of an evicted node: %v", addr, err)
			}
		}
	}
	if _, err = ForceQuorum(dbs[2].o.Dir, testLog(t)); err != nil {
		t.Fatal(err)
	}
	forced, err := Open(Options{Dir: dbs[2].o.Dir, Logger: testLog(t), Reserve: 1, Listen: addrs[2:]})
	if err != nil {
		t.Fatal(err)
	}
	select {
	case <-forced.Done():
	case <-time.After(time.Minute):
	}
	if err = forced.Close(); !errors.Is(err, ErrEvicted) {
		t.Errorf("beside the cluster that evicted it, the forced node stopped with: %v", err)
	}
}

// A new node gets a unique ID other than the witness's, whatever clients write to NextNodeID.
func TestNodeNumbers(t *testing.T) {
	t.Parallel()
	bubble(t, 1, func(w *world) {
		a := w.form()
		for i, next := range []uint32{quorum.WitnessNode, quorum.WitnessNode - 1, math.MaxUint32, 0} {
			w.set(a, schema.ValNextNodeID, next)
			id, err := w.admit(a, joiningNode{FormOptions: FormOptions{Node: fmt.Sprint("N", i)}})
			if err != nil {
				t.Fatal(err)
			}
			if n := a.members.Load().Find(id).Node; n != uint32(i+2) {
				t.Errorf("NextNodeID %d: the new node is %d, want %d", next, n, i+2)
			}
		}
	})
}
