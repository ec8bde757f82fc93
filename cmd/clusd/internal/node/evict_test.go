//go:build system || long

package node

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"clusd/clusdb"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/cmd/clusd/internal/config"
	"clusd/cmd/clusd/internal/logging"
	"clusd/failover"
	"clusd/failover/engine"
	"clusd/failover/engine/fakemon"
	"clusd/internal/testkit/testnode"
	"clusd/resmon"
)

// member is a node of a pair whose resources do what the test says.
type member struct {
	db  *clusdb.DB
	eng *engine.Engine
	mon *fakemon.Monitor
	c   *config.Config
}

func startMember(t *testing.T, dir, address string) *member {
	t.Helper()
	db, err := clusdb.Open(clusdb.Options{Dir: filepath.Join(dir, "db"), Listen: []string{address + ":3344"}, Reserve: 1, Logger: zerolog.Nop()})
	if err != nil {
		t.Fatal(err)
	}
	m := &member{db: db, mon: fakemon.New(nil, nil), c: &config.Config{Dir: dir}}
	if m.eng, err = engine.New(engine.Config{DB: db, Monitor: m.mon, NodeID: db.NodeID(), Logger: zerolog.Nop()}); err != nil {
		t.Fatal(err)
	}
	run, stop := context.WithCancel(context.Background())
	var over sync.WaitGroup
	over.Go(func() {
		if rerr := m.eng.Run(run); rerr != nil && !errors.Is(rerr, clusdb.ErrClosed) {
			t.Error(rerr)
		}
	})
	t.Cleanup(func() {
		m.mon.Release()
		stop()
		over.Wait()
		if serr := errors.Join(m.mon.Stop(context.Background()), db.Close()); serr != nil && !errors.Is(serr, clusdb.ErrEvicted) {
			t.Error(serr)
		}
	})
	if err = db.WaitReady(t.Context()); err != nil {
		t.Fatal(err)
	}
	return m
}

// progressLines is a writer that sends each write to a channel.
type progressLines chan string

func (c progressLines) Write(p []byte) (int, error) { c <- string(p); return len(p), nil }

// An eviction waits for a group to move and reports that. Cancelling it keeps the node. After it
// succeeds the node has no vote, even if it was the only voter.
func TestEvictWaits(t *testing.T) {
	dir, first, second := t.TempDir(), testnode.Address(60), testnode.Address(61)
	one, two := filepath.Join(dir, "1"), filepath.Join(dir, "2")
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	check(errors.Join(os.Mkdir(one, 0o700), os.Mkdir(two, 0o700)))
	check(clusdb.Form(filepath.Join(one, "db"), clusdb.FormOptions{Cluster: "C1", Node: "N1", Addresses: []string{first + ":3344"}}))
	a := startMember(t, one, first)
	check(a.db.Update(t.Context(), registry.Who{}, func(tx *registry.Tx) error { // leases that do not end because the machine is slow
		return errors.Join(tx.SetDWord(registry.Root, schema.ValSameSubnetDelay, 2000), tx.SetDWord(registry.Root, schema.ValSameSubnetThreshold, 30))
	}))
	token, err := a.db.CreateToken(t.Context(), registry.Who{}, time.Hour, "")
	check(err)
	_, err = clusdb.Join(t.Context(), filepath.Join(two, "db"), clusdb.JoinOptions{
		Host: first + ":3344", Token: token, Node: "N2", Addresses: []string{second + ":3344"},
	})
	check(err)
	b := startMember(t, two, second)
	ctl, err := startControl(b.c, b.db, &nodeEngine{engine: b.eng}, logging.New(b.c))
	check(err)
	defer ctl.stop()
	check(a.db.Update(t.Context(), registry.Who{}, func(tx *registry.Tx) error {
		g, _, gerr := tx.CreateKey(registry.Root, schema.KeyGroups+`\g`, nil)
		r, _, rerr := tx.CreateKey(registry.Root, schema.KeyResources+`\r`, nil)
		return errors.Join(
			gerr, tx.SetString(g, schema.ValName, "Web"), tx.SetDWord(g, schema.ValPersistentState, 0), tx.SetStrings(g, schema.ValContains, []string{"r"}),
			rerr, tx.SetString(r, schema.ValName, "r"), tx.SetString(r, schema.ValType, "Generic Application"), schema.Touch(tx, schema.ClassGroup),
		)
	}))
	owner := func() *failover.GroupLive {
		var g *failover.GroupLive
		check(b.db.Local(func(tx *registry.Tx) (err error) { g, err = b.eng.ViewGroup(tx, "g"); return err }))
		return g
	}
	until := func(what string, so func() bool) {
		t.Helper()
		changes := b.db.Watch(0)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		for !so() {
			if _, werr := changes.Next(ctx); werr != nil && !errors.Is(werr, clusdb.ErrLost) {
				t.Fatalf("%s: %v", what, werr)
			}
		}
	}
	for _, r := range []failover.Request{{Kind: failover.RequestMoveGroupTo, Object: "g", Node: 1}, {Kind: failover.RequestOnlineGroup, Object: "g"}} {
		code, derr := a.eng.Do(t.Context(), registry.Who{}, r)
		if check(derr); code != failover.CodeOK && code != failover.CodeIOPending {
			t.Fatalf("%+v: code %d", r, code)
		}
	}
	until("online at node 1", func() bool { g := owner(); return g != nil && g.Owner == 1 && slices.Contains(a.mon.Running(), "r") })

	held := make(chan struct{}, 10)
	a.mon.Script(func(c resmon.Command) fakemon.Behaviour {
		hold := c.Kind == resmon.Offline && c.Resource.ID == "r"
		if hold {
			held <- struct{}{}
		}
		return fakemon.Behaviour{Hold: hold}
	})
	evict := func(ctx context.Context) chan error {
		progress, ended := make(progressLines, 10), make(chan error, 1)
		go func() { _, terr := Evict(ctx, b.c, progress, "n1", false); ended <- terr }()
		select {
		case text := <-progress:
			if !strings.HasPrefix(text, "waiting for: group Web on N1 ") {
				t.Errorf("it tells %q", text)
			}
		case terr := <-ended:
			t.Fatalf("ended while the group is still there: %v", terr)
		}
		select { // progress may be reported before anything goes offline
		case <-held:
		case <-time.After(time.Minute):
			t.Fatal("the group does not go offline")
		}
		return ended
	}
	emptied := func() bool { // as node 2 has heard
		var n *failover.NodeLive
		check(b.db.Local(func(tx *registry.Tx) (err error) { n, err = b.eng.ViewNode(tx, 1); return err }))
		return n.Vacate != nil
	}
	ctx, interrupt := context.WithCancel(t.Context())
	ended := evict(ctx)
	until("node 1 is being emptied", emptied)
	interrupt()
	if err = <-ended; err == nil || err.Error() != "eviction cancelled: clusd status shows whether N1 is still in cluster C1" {
		t.Errorf("interrupted: %v", err)
	}
	until("node 1 hosts groups again", func() bool { return !emptied() })
	a.mon.Release()
	until("online at node 1 again", func() bool { return owner().Owner == 1 && slices.Contains(a.mon.Running(), "r") })

	ended = evict(t.Context())
	a.mon.Script(nil)
	a.mon.Release()
	for a.db.Err() == nil && !isLeaving(a.db) {
		<-time.After(time.Millisecond)
	}
	// If the node is restarted now, it must stay until its lease has expired.
	again, stop := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer stop()
	if _, _, err = identify(again, &config.Config{NodeName: "N1"}, a.db); !errors.Is(err, context.DeadlineExceeded) && !errors.Is(err, clusdb.ErrEvicted) {
		t.Errorf("the evicted node says: %v", err)
	}
	check(<-ended)
	s, err := b.db.Status()
	check(err)
	if slices.ContainsFunc(s.Copies, func(c clusdb.CopyStatus) bool { return c.Node == 1 && c.Voter }) {
		t.Errorf("node 1 still has a vote: %+v", s.Copies)
	}
}
