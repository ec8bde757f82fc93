package clusdb

import (
	"context"
	"crypto/tls"
	"errors"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"

	"clusd/clusdb/pb"
	"clusd/clusdb/peer"
	"clusd/clusdb/registry"
)

// shifted opens a single-node cluster whose wall clock the test can shift.
func shifted(t *testing.T) (db *DB, addr string, shift *atomic.Int64) {
	t.Helper()
	return shiftedAs(t, defaultInternals())
}

func shiftedAs(t *testing.T, in internals) (db *DB, addr string, shift *atomic.Int64) {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "db")
	addr, shift = freeAddr(t), &atomic.Int64{}
	if err := Form(dir, FormOptions{Cluster: "CLUS1", Node: "NODE1", Interfaces: loopback(), Addresses: []string{addr}}); err != nil {
		t.Fatal(err)
	}
	db, err := openLinked(Options{
		Dir: dir, Logger: testLog(t), Reserve: 1, Listen: []string{addr},
		Now: func() time.Time { return time.Now().Add(time.Duration(shift.Load())) },
	}, in)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := db.Close(); err != nil {
			t.Error(err)
		}
	})
	waitReady(t, db)
	return db, addr, shift
}

// A certificate is renewed once, when a third of its lifetime remains, and no earlier.
func TestRenewal(t *testing.T) {
	db, addr, shift := shifted(t)
	read := func() *peer.Credentials {
		c, err := loadCredentials(db.o.Dir)
		if err != nil {
			t.Fatal(err)
		}
		return c
	}
	first := read()
	info, changed := db.GuardianInfo()
	for _, step := range []struct {
		left    time.Duration // remaining lifetime of the first certificate
		renewed bool
	}{{peer.NodeLife - time.Hour, false}, {renewBefore + time.Hour, false}, {renewBefore - time.Hour, true}} {
		shift.Store(int64(time.Until(first.NotAfter.Add(-step.left))))
		if err := db.renewCertificate(); err != nil {
			t.Fatal(err)
		}
		if now := read(); now.NotAfter.After(first.NotAfter) != step.renewed || now.Identity != first.Identity {
			t.Errorf("%s before its end: valid until %s, of %s", step.left, now.NotAfter, now.Identity)
		}
	}
	second := read()
	select {
	case <-changed:
	default:
		t.Error("the guardian was not notified")
	}
	if now, _ := db.GuardianInfo(); now.Until == info.Until || now.Until != second.NotAfter.Unix() {
		t.Errorf("the guardian has %+v, and had %+v", now, info)
	}
	if err := db.renewCertificate(); err != nil || !read().NotAfter.Equal(second.NotAfter) {
		t.Errorf("renewed again: %v", err)
	}
	c, err := tls.Dial("tcp", addr, &tls.Config{InsecureSkipVerify: true, NextProtos: []string{"clusd-join/1"}}) //nolint:gosec // it is looked at below
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if shown := c.ConnectionState().PeerCertificates[0].NotAfter; !shown.Equal(second.NotAfter) {
		t.Errorf("peers see a certificate valid until %s, want %s", shown, second.NotAfter)
	}
}

// A certificate that was renewed while the clock was years ahead is valid after the clock is
// corrected.
func TestClockWasAhead(t *testing.T) {
	db, addr, shift := shifted(t)
	cred, err := loadCredentials(db.o.Dir)
	if err != nil {
		t.Fatal(err)
	}
	before := cred.NotAfter
	shift.Store(int64(peer.NodeLife - time.Hour))
	if err = db.renewCertificate(); err != nil {
		t.Fatal(err)
	}
	shift.Store(0)
	if cred, err = loadCredentials(db.o.Dir); err != nil || !cred.NotAfter.After(before) {
		t.Fatalf("not renewed: %v", err)
	}
	if _, err = peer.Call(t.Context(), cred, db.Epoch(), addr, nil); errors.Is(err, peer.ErrCertificate) {
		t.Errorf("with the right time: %v", err)
	}
}

// A node checks its certificate at its start, and then every minute.
func TestRenewalByItself(t *testing.T) {
	db, _, shift := shifted(t)
	read := func() time.Time {
		c, err := loadCredentials(db.o.Dir)
		if err != nil {
			t.Fatal(err)
		}
		return c.NotAfter
	}
	first := read()
	if err := db.Close(); err != nil {
		t.Fatal(err)
	}
	shift.Store(int64(peer.NodeLife - renewBefore + time.Hour))
	again, err := Open(db.o)
	if err != nil {
		t.Fatal(err)
	}
	waitReady(t, again)
	for deadline := time.Now().Add(time.Minute); !read().After(first); <-time.After(time.Millisecond) {
		if time.Now().After(deadline) {
			t.Errorf("valid until %s, as before", first)
			break
		}
	}
	if err := again.Close(); err != nil {
		t.Error(err)
	}
	synctest.Test(t, func(t *testing.T) {
		done, looked := make(chan struct{}), atomic.Int32{}
		go runEvery(renewEvery, done, func() { looked.Add(1) })
		for hours := range 3 {
			synctest.Wait()
			if looked.Load() != int32(hours+1) {
				t.Errorf("after %d hours it has checked %d times", hours, looked.Load())
			}
			<-time.After(renewEvery)
		}
		close(done)
	})
}

// A refused join names its cause: a large clock offset, a full disk, or a version that is too old.
func TestJoinRefusals(t *testing.T) {
	db, addr, shift := shifted(t)
	with := func(token string) error {
		_, err := Join(context.Background(), filepath.Join(t.TempDir(), "db"), JoinOptions{
			Host: addr, Token: token, Node: "NODE2", Interfaces: loopback(), Addresses: []string{freeAddr(t)}, Program: "v9",
		})
		return err
	}
	ask := func() error { return with(token(t, db, time.Hour)) }
	for _, c := range []struct {
		shift time.Duration
		want  string
	}{
		{-10 * time.Minute, "clocks differ too much: that of NODE2 is ahead by 10m"},
		{10 * time.Minute, "clocks differ too much: that of NODE2 is ahead by -10m"},
	} {
		shift.Store(int64(c.shift))
		err := ask()
		if r := (*peer.Refused)(nil); !errors.Is(err, peer.ErrClockSkew) || !errors.As(err, &r) || r.Skew.Abs() < 9*time.Minute || !strings.Contains(err.Error(), c.want) {
			t.Errorf("clock off by %s: %v", c.shift, err)
		}
	}
	shift.Store(0)
	good := token(t, db, time.Hour)
	db.space.setPeerFull(db.copyID(), true)
	if err := with(good); !errors.Is(err, peer.ErrBusy) || !strings.Contains(err.Error(), "is full") {
		t.Errorf("full disk: %v", err)
	}
	db.space.setPeerFull(db.copyID(), false)
	// All nodes of this cluster know commands of a later version. The node must report that version
	// too, or it would correct its record.
	later := defaultInternals()
	later.version++
	db, addr, _ = shiftedAs(t, later)
	update(t, db, func(tx *registry.Tx) error {
		m := proto.Clone(db.members.Load().List[0]).(*pb.Member)
		m.Version = registry.CommandVersion + 1
		return tx.SetMember(m)
	})
	if err := ask(); !errors.Is(err, peer.ErrIncompatible) || !strings.Contains(err.Error(), "clusd v9 is too old for this cluster") {
		t.Errorf("old version: %v", err)
	}
}

// Creating a token deletes expired ones, used or not. They are kept for a while first, so that
// their users get the error "expired".
func TestTokensAreSwept(t *testing.T) {
	db, addr, shift := shifted(t)
	count := func() (n int) {
		view(t, db, func(tx *registry.Tx) error {
			n = 0
			return tx.EachHidden(registry.HiddenToken, func(string, []byte) error { n++; return nil })
		})
		return n
	}
	old := token(t, db, time.Minute)
	token(t, db, time.Hour)
	shift.Store(int64(2 * time.Minute))
	token(t, db, time.Minute)
	if n := count(); n != 3 {
		t.Errorf("%d tokens", n)
	}
	o := JoinOptions{Host: addr, Token: old, Node: "NODE2", Interfaces: loopback(), Addresses: []string{freeAddr(t)}}
	if _, err := Join(context.Background(), filepath.Join(t.TempDir(), "db"), o); !errors.Is(err, peer.ErrTokenExpired) {
		t.Errorf("expired: %v", err)
	}
	shift.Store(int64(expiredTokenRetention + 30*time.Minute))
	token(t, db, time.Minute)
	if n := count(); n != 2 { // the one-hour token and the new one
		t.Errorf("%d tokens are left", n)
	}
}
