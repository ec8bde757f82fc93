package opnums

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"clusd/clusdb"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover"
	"clusd/failover/engine"
	"clusd/failover/engine/fakemon"
	"clusd/opnums/admin"
	"clusd/opnums/win32"
	"clusd/opnums/wire"
	"clusd/resmon"
)

// liveServer is a server with a real engine and simulated resources.
type liveServer struct {
	*server
	monitor *fakemon.Monitor
	engine  *engine.Engine
}

// newLiveServer returns when the core resources are online.
func newLiveServer(tb testing.TB) *liveServer {
	tb.Helper()
	l := startLive(tb, nil)
	c := l.client(administrator())
	c.until(tb, "the cluster's name", c.clusterName(tb), failover.ResourceOnline)
	return l
}

// startLive starts the server without waiting. script decides the outcome of each monitor command.
func startLive(tb testing.TB, script func(resmon.Command) fakemon.Behaviour) *liveServer {
	tb.Helper()
	s := newServer(tb)
	s.edit(tb, func(tx *registry.Tx) error { // long leases, so that a slow machine does not expire them
		return errors.Join(tx.SetDWord(registry.Root, schema.ValSameSubnetDelay, 2000), tx.SetDWord(registry.Root, schema.ValSameSubnetThreshold, 30))
	})
	l := &liveServer{server: s, monitor: fakemon.New(nil, nil)}
	l.monitor.Script(script)
	var err error
	if l.engine, err = engine.New(engine.Config{DB: s.db, Monitor: l.monitor, NodeID: s.db.NodeID(), Logger: zerolog.Nop()}); err != nil {
		tb.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	over := make(chan error, 1)
	go func() { over <- l.engine.Run(ctx) }()
	tb.Cleanup(func() {
		cancel()
		if rerr := <-over; rerr != nil && !errors.Is(rerr, context.Canceled) {
			tb.Error(rerr)
		}
		if serr := l.monitor.Stop(context.Background()); serr != nil {
			tb.Error(serr)
		}
	})
	ifaces, err := New(Config{DB: s.db, Engine: l.engine, NodeName: testNode, Logger: zerolog.Nop()})
	if err != nil {
		tb.Fatal(err)
	}
	s.iface = ifaces[0]
	return l
}

// clusterName opens the resource that each cluster has.
func (c *client) clusterName(tb testing.TB) wire.HRes {
	tb.Helper()
	return must[wire.OpenResourceOut](tb, c, 8, wire.OpenResourceIn{ResourceName: "Cluster Name"}).Resource
}

// An action may be committed before the node has proved that no resources run on it. The action
// runs after the proof, even though the database does not change again.
func TestActionBeforeProof(t *testing.T) {
	t.Parallel()
	s := startLive(t, func(c resmon.Command) fakemon.Behaviour { return fakemon.Behaviour{Hold: c.Kind == resmon.Check} })
	c := s.client(administrator())
	name := c.clusterName(t)
	c.until(t, "the cluster's name, as planned", name, failover.ResourceOnlinePending)
	s.monitor.Script(nil)
	s.monitor.Release()
	c.until(t, "the cluster's name", name, failover.ResourceOnline)
}

// stateOf asks for the state of a resource or group.
func (c *client) stateOf(tb testing.TB, h any) uint32 {
	tb.Helper()
	switch h := h.(type) {
	case wire.HRes:
		out := must[wire.GetResourceStateOut](tb, c, 12, wire.GetResourceStateIn{Resource: h})
		wantStatus(tb, "state", out.Status, 0)
		return out.State
	case wire.HGroup:
		out := must[wire.GetGroupStateOut](tb, c, 45, wire.GetGroupStateIn{Group: h})
		wantStatus(tb, "state", out.Status, 0)
		return out.State
	}
	tb.Fatalf("state of %T", h)
	return 0
}

// until waits for the state of a resource or group.
func (c *client) until(tb testing.TB, what string, h any, want uint32) {
	tb.Helper()
	changes := c.db.Watch(0)
	defer changes.Close()
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	for {
		got := c.stateOf(tb, h)
		if got == want {
			return
		}
		if _, err := changes.Next(ctx); err != nil && !errors.Is(err, clusdb.ErrLost) {
			tb.Fatalf("%s: state %d, want %d: %v", what, got, want, err)
		}
	}
}

// settled makes a call that waits for its result, and returns the status. With a slow disk the call
// may return ERROR_IO_PENDING, but only after settleTime. It is then repeated, and is refused until
// the first call has finished.
func settled[Out, In any](tb testing.TB, c *client, opnum uint16, in In) (code uint32) {
	tb.Helper()
	late := false
	for limit := time.Now().Add(time.Minute); time.Now().Before(limit); <-time.After(50 * time.Millisecond) {
		began := time.Now()
		code = uint32(reflect.ValueOf(must[Out](tb, c, opnum, in)).Elem().FieldByName("Status").Uint())
		pending := win32.Status(code) == win32.ErrIOPending && time.Since(began) >= admin.SettleTime
		if late = late || pending; !pending && (!late || win32.Status(code) != win32.ErrInvalidState) {
			break
		}
	}
	return code
}

// persistent reads the PersistentState of an object.
func (s *server) persistent(tb testing.TB, container, name string) uint32 {
	tb.Helper()
	var state uint32
	err := s.db.View(context.Background(), func(tx *registry.Tx) error {
		top, err := tx.OpenKey(registry.Root, container)
		if err != nil {
			return err
		}
		for k, err := range tx.SubKeys(top) {
			if err != nil {
				return err
			}
			if n, _ := tx.String(k.ID, schema.ValName); n == name {
				state, err = tx.DWord(k.ID, schema.ValPersistentState, 99)
				return err
			}
		}
		return fmt.Errorf("no %s", name)
	})
	if err != nil {
		tb.Fatal(err)
	}
	return state
}

// A resource goes through all its states. Each request is recorded, even if it changes nothing.
func TestResourceStates(t *testing.T) {
	t.Parallel()
	s := newLiveServer(t)
	c := s.client(administrator())
	g := c.makeGroup(t, "G")
	r := c.makeResource(t, g, "R", "Generic Service")
	online := func() uint32 {
		return settled[wire.OnlineResourceOut](t, c, 17, wire.OnlineResourceIn{Resource: r})
	}
	offline := func() uint32 {
		return settled[wire.OfflineResourceOut](t, c, 18, wire.OfflineResourceIn{Resource: r})
	}
	fail := func() uint32 { return must[wire.FailResourceOut](t, c, 16, wire.FailResourceIn{Resource: r}).Status }

	wantStatus(t, "fail of what is offline", fail(), win32.ErrInvalidState)
	wantStatus(t, "offline of what is offline", offline(), 0)
	wantStatus(t, "online", online(), 0)
	if got := s.persistent(t, schema.KeyResources, "R"); got != schema.PersistentOnline {
		t.Errorf("persistent state %d", got)
	}
	c.until(t, "R", r, failover.ResourceOnline)
	c.until(t, "G", g, failover.GroupOnline)
	wantStatus(t, "delete of what is online", must[wire.DeleteResourceOut](t, c, 10, wire.DeleteResourceIn{Resource: r}).Status, win32.ErrResourceOnline)
	wantStatus(t, "online again", online(), 0)
	wantStatus(t, "fail", fail(), 0)
	c.until(t, "R restarts", r, failover.ResourceOnline)
	wantStatus(t, "restart", must[wire.RestartResourceOut](t, c, 146, wire.RestartResourceIn{Resource: r}).Status, 0)
	c.until(t, "R is back", r, failover.ResourceOnline)
	wantStatus(t, "offline", offline(), 0)
	if got := s.persistent(t, schema.KeyResources, "R"); got != schema.PersistentOffline {
		t.Errorf("persistent state %d", got)
	}
	keep := wire.OnlineResourceExIn{Resource: r, OnlineFlags: failover.OnlineResourceKeepPersistent}
	wantStatus(t, "online, not recorded", settled[wire.OnlineResourceExOut](t, c, 135, keep), 0)
	if got := s.persistent(t, schema.KeyResources, "R"); got != schema.PersistentOffline {
		t.Errorf("persistent state %d in spite of the flag", got)
	}
	stop := wire.OfflineResourceExIn{Resource: r, OfflineFlags: failover.OfflineResourceTerminate}
	wantStatus(t, "terminate", settled[wire.OfflineResourceExOut](t, c, 136, stop), 0)
	for what, got := range map[string]uint32{
		"online flags":  must[wire.OnlineResourceExOut](t, c, 135, wire.OnlineResourceExIn{Resource: r, OnlineFlags: 0x40}).Status,
		"offline flags": must[wire.OfflineResourceExOut](t, c, 136, wire.OfflineResourceExIn{Resource: r, OfflineFlags: 8}).Status,
	} {
		wantStatus(t, what, got, win32.ErrInvalidParameter)
	}
}

// A group goes through all its states. A forced deletion also removes its running resources.
func TestGroupStates(t *testing.T) {
	t.Parallel()
	s := newLiveServer(t)
	c := s.client(administrator())
	g := c.makeGroup(t, "G")
	one, two := c.makeResource(t, g, "one", "Generic Service"), c.makeResource(t, g, "two", "Generic Service")
	wantStatus(t, "online", settled[wire.OnlineGroupOut](t, c, 49, wire.OnlineGroupIn{Group: g}), 0)
	if got := s.persistent(t, schema.KeyGroups, "G"); got != schema.PersistentOnline {
		t.Errorf("persistent state %d", got)
	}
	for _, r := range []wire.HRes{one, two} {
		if got := c.stateOf(t, r); got != failover.ResourceOnline {
			t.Errorf("a member is in state %d", got)
		}
	}
	wantStatus(t, "offline of a member", settled[wire.OfflineResourceOut](t, c, 18, wire.OfflineResourceIn{Resource: two}), 0)
	c.until(t, "a part of it", g, failover.GroupPartialOnline)
	wantStatus(t, "offline", settled[wire.OfflineGroupOut](t, c, 50, wire.OfflineGroupIn{Group: g}), 0)
	wantStatus(t, "online again", settled[wire.OnlineGroupExOut](t, c, 130, wire.OnlineGroupExIn{Group: g}), 0)

	wantStatus(t, "delete", must[wire.DeleteGroupOut](t, c, 43, wire.DeleteGroupIn{Group: g}).Status, win32.ErrDirNotEmpty)
	wantStatus(t, "delete by force", must[wire.DeleteGroupOut](t, c, 43, wire.DeleteGroupIn{Group: g, Force: 1}).Status, 0)
	wantStatus(t, "it is gone", must[wire.GetGroupStateOut](t, c, 45, wire.GetGroupStateIn{Group: g}).Status, win32.ErrGroupNotAvailable)
	wantStatus(t, "and its members", must[wire.GetResourceStateOut](t, c, 12, wire.GetResourceStateIn{Resource: one}).Status, win32.ErrResourceNotAvailable)
	if left := s.monitor.Running(); len(left) != 1 { // the cluster's name
		t.Errorf("runs: %v", left)
	}
}

// A paused node brings only essential resources online. It reports its state and its drain status.
func TestPausedNode(t *testing.T) {
	t.Parallel()
	s := newLiveServer(t)
	c := s.client(administrator())
	n := must[wire.OpenNodeOut](t, c, 66, wire.OpenNodeIn{NodeName: testNode}).Node
	r := c.makeResource(t, c.makeGroup(t, "G"), "R", "Generic Service")
	state := func() uint32 {
		return must[wire.GetNodeStateOut](t, c, 68, wire.GetNodeStateIn{Node: n}).State
	}
	for range 2 { // pausing twice is not an error
		wantStatus(t, "pause", must[wire.PauseNodeOut](t, c, 69, wire.PauseNodeIn{Node: n}).Status, 0)
	}
	if got := state(); got != admin.NodePaused {
		t.Errorf("state %d", got)
	}
	online := wire.OnlineResourceIn{Resource: r}
	wantStatus(t, "online", must[wire.OnlineResourceOut](t, c, 17, online).Status, win32.ErrSharingPaused)
	wantStatus(t, "drain to nowhere", must[wire.PauseNodeExOut](t, c, 126, wire.PauseNodeExIn{Node: n, Drain: 1}).Status, win32.ErrClusterNodeDown)
	wantStatus(t, "resume", must[wire.ResumeNodeExOut](t, c, 128, wire.ResumeNodeExIn{Node: n}).Status, 0)
	if got := state(); got != admin.NodeUp {
		t.Errorf("state %d", got)
	}
	wantStatus(t, "resume again", must[wire.ResumeNodeOut](t, c, 70, wire.ResumeNodeIn{Node: n}).Status, win32.ErrClusterNodeNotPaused)
	c.until(t, "what was asked for meanwhile", r, failover.ResourceOnline)
}

// Clients query the engine's decisions through a control code. A malformed query is refused.
func TestAsk(t *testing.T) {
	t.Parallel()
	s := newLiveServer(t)
	c := s.client(administrator())
	o := openAllObjects(t, c)
	id := must[wire.GetGroupIDOut](t, c, 47, wire.GetGroupIDIn{Group: o.group}).ID
	answer := string(c.ask(t, o.cluster, admin.ControlAsk, []byte(`{"kind":"why","group":"`+id+`"}`)))
	if !strings.Contains(answer, `"rule"`) {
		t.Errorf("answer %s", answer)
	}
	wantStatus(t, "no question", c.ctl(t, o.cluster, admin.ControlAsk, []byte("?"), roomy).Status, win32.ErrInvalidParameter)
}
