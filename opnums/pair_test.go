package opnums

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"clusd/clusdb"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover/engine"
	"clusd/failover/engine/fakemon"
	"clusd/opnums/win32"
	"clusd/opnums/wire"
	"clusd/resmon"
)

// newPair returns a world of two nodes that are both up. The second has its own database and
// engine, and a monitor with the same script.
func newPair(t *testing.T) *world {
	t.Helper()
	w := &world{t: t, held: map[string]resmon.Kind{}}
	dir, first := t.TempDir(), freeAddress(t)
	lo := []schema.Interface{{Name: "lo", Prefixes: []netip.Prefix{netip.MustParsePrefix("127.0.0.1/8")}}}
	one := filepath.Join(dir, "1")
	if err := clusdb.Form(one, clusdb.FormOptions{
		Cluster: testCluster, Node: testNode, Interfaces: lo, Addresses: []string{first}, Version: schema.Personas()[schema.DefaultPersona],
	}); err != nil {
		t.Fatal(err)
	}
	w.live = w.startMember(t, one, first, testNode)
	w.live.edit(t, func(tx *registry.Tx) error { // long leases, so that a slow machine does not expire them
		return errors.Join(tx.SetDWord(registry.Root, schema.ValSameSubnetDelay, 2000), tx.SetDWord(registry.Root, schema.ValSameSubnetThreshold, 30))
	})
	token, err := w.live.db.CreateToken(t.Context(), registry.Who{}, time.Minute, first)
	if err != nil {
		t.Fatal(err)
	}
	two, second := filepath.Join(dir, "2"), freeAddress(t)
	if _, err = clusdb.Join(t.Context(), two, clusdb.JoinOptions{Host: first, Token: token, Node: "NODE2", Interfaces: lo, Addresses: []string{second}}); err != nil {
		t.Fatal(err)
	}
	w.other = w.startMember(t, two, second, "NODE2")
	w.client = w.live.client(administrator())
	w.node = must[wire.OpenNodeOut](t, w.client, 66, wire.OpenNodeIn{NodeName: testNode}).Node
	w.down = must[wire.OpenNodeOut](t, w.client, 66, wire.OpenNodeIn{NodeName: "NODE2"}).Node // the other node, which is up in a pair
	return w
}

// freeAddress returns an unused address. It is specific to this process, so other processes cannot
// take it before it is used.
func freeAddress(t *testing.T) string {
	t.Helper()
	pid := os.Getpid()
	l, err := net.Listen("tcp", fmt.Sprintf("127.%d.%d.%d:0", 1+pid>>16, pid>>8&255, pid&255))
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	return l.Addr().String()
}

// startMember runs a node until the end of the test, and returns once it serves.
func (w *world) startMember(t *testing.T, dir, addr, name string) *liveServer {
	t.Helper()
	db, err := clusdb.Open(clusdb.Options{Dir: dir, Listen: []string{addr}, Reserve: 1, Logger: zerolog.Nop()})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	l := &liveServer{server: &server{db: db, dir: dir}, monitor: fakemon.New(nil, nil)}
	l.monitor.Script(w.script)
	if l.engine, err = engine.New(engine.Config{DB: db, Monitor: l.monitor, NodeID: db.NodeID(), Logger: zerolog.Nop()}); err != nil {
		t.Fatal(err)
	}
	run, stop := context.WithCancel(context.Background())
	var over sync.WaitGroup
	over.Go(func() {
		if rerr := l.engine.Run(run); rerr != nil && !errors.Is(rerr, clusdb.ErrClosed) {
			t.Error(rerr)
		}
	})
	t.Cleanup(func() {
		l.monitor.Release()
		stop()
		over.Wait()
		if serr := errors.Join(l.monitor.Stop(context.Background()), db.Close()); serr != nil {
			t.Error(serr)
		}
	})
	if err = db.WaitReady(ctx); err != nil {
		t.Fatal(err)
	}
	ifaces, err := New(Config{DB: db, Engine: l.engine, NodeName: name, Logger: zerolog.Nop()})
	if err != nil {
		t.Fatal(err)
	}
	l.iface = ifaces[0]
	return l
}

// onNode is a group with a resource that is online on a node.
func (w *world) onNode(n wire.HNode) (wire.HGroup, wire.HRes) {
	w.t.Helper()
	g, r := w.groupOf1()
	w.moved(g, n)
	return g, w.online(r)
}

// moved moves an offline group to a node.
func (w *world) moved(g wire.HGroup, n wire.HNode) {
	w.t.Helper()
	out := must[wire.MoveGroupToNodeOut](w.t, w.client, 52, wire.MoveGroupToNodeIn{Group: g, Node: n})
	if out.Status != 0 && win32.Status(out.Status) != win32.ErrIOPending {
		w.t.Fatalf("move: %v", win32.Status(out.Status))
	}
	w.wait("the move", w.at(g, n))
}

// at returns a function that reports whether a group is on a node.
func (w *world) at(g wire.HGroup, n wire.HNode) func() bool {
	return func() bool {
		id := must[wire.GetNodeIDOut](w.t, w.client, 48, wire.GetNodeIDIn{Node: n}).ID
		return must[wire.GetGroupStateOut](w.t, w.client, 45, wire.GetGroupStateIn{Group: g}).NodeName == "NODE"+id
	}
}

// pairSuccesses returns the cases for the methods that move groups. Each moves a group from this
// node to the other.
func pairSuccesses() []errorCase {
	leaves := func(request func(w *world, g wire.HGroup) any) func(*world) any {
		return func(w *world) any {
			g, _ := w.onNode(w.node)
			return w.afterwards(w.at(g, w.down), request(w, g))
		}
	}
	up := func(w *world) func() bool {
		return func() bool {
			return must[wire.GetNodeStateOut](w.t, w.client, 68, wire.GetNodeStateIn{Node: w.node}).State == 0
		}
	}
	return []errorCase{
		{51, 0, leaves(func(_ *world, g wire.HGroup) any { return &wire.MoveGroupIn{Group: g} })},
		{132, 0, leaves(func(_ *world, g wire.HGroup) any { return &wire.MoveGroupExIn{Group: g} })},
		{52, 0, leaves(func(w *world, g wire.HGroup) any { return &wire.MoveGroupToNodeIn{Group: g, Node: w.down} })},
		{133, 0, leaves(func(w *world, g wire.HGroup) any { return &wire.MoveGroupToNodeExIn{Group: g, Node: w.down} })},
		{126, 0, leaves(func(w *world, _ wire.HGroup) any { return &wire.PauseNodeExIn{Node: w.node, Drain: 1} })},
		{70, 0, func(w *world) any { return w.afterwards(up(w), &wire.ResumeNodeIn{Node: w.node}) }},
		{127, 0, leaves(func(w *world, _ wire.HGroup) any {
			return &wire.PauseNodeWithDrainTargetIn{Node: w.node, DrainTarget: w.down}
		})},
		{128, 0, func(w *world) any { return w.afterwards(up(w), &wire.ResumeNodeExIn{Node: w.node}) }},
	}
}

// wait waits until a condition holds, and checks it after each change.
func (w *world) wait(what string, so func() bool) {
	w.t.Helper()
	changes := w.db.Watch(0)
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	for !so() {
		if _, err := changes.Next(ctx); err != nil && !errors.Is(err, clusdb.ErrLost) {
			w.t.Fatalf("%s: %v", what, err)
		}
	}
}

// stuck is a group that is online on this node and cannot leave it, since its resource does not go
// offline.
func (w *world) stuck() wire.HGroup {
	g, r := w.onNode(w.node)
	w.hold(r, resmon.Offline)
	return g
}

// pairErrors returns the cases that need two nodes. Here w.down is the other node, and is up.
func pairErrors() []errorCase {
	apart := func(w *world) (wire.HRes, wire.HGroup) { // online on this node, and a group on the other
		other := w.group()
		w.moved(other, w.down)
		_, r := w.onNode(w.node)
		return r, other
	}
	elsewhere := func(w *world) (wire.HRes, wire.HGroup) { // offline, and may not run where the group is
		other := w.group()
		w.moved(other, w.down)
		r := w.res()
		in := wire.RemoveResourceNodeIn{Resource: r, Node: w.down}
		wantStatus(w.t, "possible owners", must[wire.RemoveResourceNodeOut](w.t, w.client, 24, in).Status, 0)
		return r, other
	}
	paused := func(request func(wire.HGroup, wire.HRes) any) func(*world) any { // for an offline group whose node was paused after it arrived
		return func(w *world) any {
			g, r := w.groupOf1()
			w.moved(g, w.node)
			wantStatus(w.t, "pause", must[wire.PauseNodeOut](w.t, w.client, 69, wire.PauseNodeIn{Node: w.node}).Status, 0)
			return w.afterwards(func() bool {
				return must[wire.ResumeNodeOut](w.t, w.client, 70, wire.ResumeNodeIn{Node: w.node}).Status == 0
			}, request(g, r))
		}
	}
	return []errorCase{
		{25, win32.ErrResourceOnline, func(w *world) any {
			r, g := apart(w)
			return &wire.ChangeResourceGroupIn{Resource: r, Group: g}
		}},
		{184, win32.ErrResourceOnline, func(w *world) any {
			r, g := apart(w)
			return &wire.ChangeResourceGroupExIn{Resource: r, Group: g}
		}},
		{25, win32.ErrHostNodeNotResourceOwner, func(w *world) any {
			r, g := elsewhere(w)
			return &wire.ChangeResourceGroupIn{Resource: r, Group: g}
		}},
		{184, win32.ErrHostNodeNotResourceOwner, func(w *world) any {
			r, g := elsewhere(w)
			return &wire.ChangeResourceGroupExIn{Resource: r, Group: g}
		}},
		{17, win32.ErrSharingPaused, paused(func(_ wire.HGroup, r wire.HRes) any { return &wire.OnlineResourceIn{Resource: r} })},
		{135, win32.ErrSharingPaused, paused(func(_ wire.HGroup, r wire.HRes) any { return &wire.OnlineResourceExIn{Resource: r} })},
		{49, win32.ErrSharingPaused, paused(func(g wire.HGroup, _ wire.HRes) any { return &wire.OnlineGroupIn{Group: g} })},
		{130, win32.ErrSharingPaused, paused(func(g wire.HGroup, _ wire.HRes) any { return &wire.OnlineGroupExIn{Group: g} })},
		{172, win32.ErrClusterGroupMoving, func(w *world) any {
			set, _ := w.full()
			g := w.stuck()
			must[wire.MoveGroupToNodeOut](w.t, w.client, 52, wire.MoveGroupToNodeIn{Group: g, Node: w.down})
			return &wire.AddGroupToGroupSetDependencyIn{DependentGroup: g, ProviderGroupSet: set}
		}},
		{51, win32.ErrIOPending, func(w *world) any { return &wire.MoveGroupIn{Group: w.stuck()} }},
		{132, win32.ErrIOPending, func(w *world) any { return &wire.MoveGroupExIn{Group: w.stuck()} }},
		{52, win32.ErrIOPending, func(w *world) any { return &wire.MoveGroupToNodeIn{Group: w.stuck(), Node: w.down} }},
		{133, win32.ErrIOPending, func(w *world) any { return &wire.MoveGroupToNodeExIn{Group: w.stuck(), Node: w.down} }},
		{126, win32.ErrIOPending, func(w *world) any { // the groups that are stuck are on this node
			w.stuck()
			return &wire.PauseNodeExIn{Node: w.node, Drain: 1}
		}},
		{126, win32.ErrClusterNodeEvacuationInProgress, func(w *world) any { return &wire.PauseNodeExIn{Node: w.node, Drain: 1} }},
		{127, win32.ErrClusterNodeEvacuationInProgress, func(w *world) any {
			return &wire.PauseNodeWithDrainTargetIn{Node: w.node, DrainTarget: w.down}
		}},
		{52, win32.ErrSharingPaused, func(w *world) any { // this node is paused now
			g := w.group()
			w.moved(g, w.down)
			return &wire.MoveGroupToNodeIn{Group: g, Node: w.node}
		}},
		{133, win32.ErrSharingPaused, func(w *world) any {
			g := w.group()
			w.moved(g, w.down)
			return &wire.MoveGroupToNodeExIn{Group: g, Node: w.node}
		}},
	}
}

// pairDrains returns the cases for the drain method that takes a target node. They need their own
// pair.
func pairDrains() []errorCase {
	return []errorCase{
		{127, win32.ErrIOPending, func(w *world) any {
			w.stuck()
			return &wire.PauseNodeWithDrainTargetIn{Node: w.node, DrainTarget: w.down}
		}},
	}
}

// TestErrorCodesOfPairs checks the status codes that need two nodes.
func TestErrorCodesOfPairs(t *testing.T) {
	t.Parallel()
	tab, err := rows()
	if err != nil {
		t.Fatal(err)
	}
	for _, cases := range [][]errorCase{slices.Concat(pairSuccesses(), pairErrors()), pairDrains()} {
		w := newPair(t)
		for _, c := range cases {
			w.provoke(tab[c.opnum], c)
		}
	}
}
