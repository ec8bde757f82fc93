//go:build system || long

package faults

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"clusd/conformance/nodes"
	"clusd/conformance/soak"
)

// faultKind is one way of breaking a cluster.
type faultKind string

const (
	killLeader   faultKind = "kill -9 of the leader"
	killFollower faultKind = "kill -9 of a follower"
	killAll      faultKind = "kill -9 of all"
	pauseLeader  faultKind = "SIGSTOP of the leader"
	pauseAny     faultKind = "SIGSTOP"
	stutter      faultKind = "repeated SIGSTOP of the leader"
	restartOne   faultKind = "restart of one"
	restartAll   faultKind = "restart of all at once"
	dropIncoming faultKind = "loss of incoming packets"
	dropOutgoing faultKind = "loss of outgoing packets"
	partition    faultKind = "partition"
	loss         faultKind = "random packet loss"
	fullDisk     faultKind = "full disk"
	slowDisk     faultKind = "slow disk"
)

// kinds lists the faults that apply to a cluster of the given size.
func kinds(size int) []faultKind {
	one := []faultKind{killLeader, pauseLeader, stutter, restartOne, fullDisk, slowDisk}
	if size == 1 {
		return one
	}
	return append(one, killFollower, killAll, pauseAny, restartAll, dropIncoming, dropOutgoing, partition, loss)
}

// fault is one entry of a schedule.
type fault struct {
	kind   faultKind
	node   int           // the target, unless the kind selects the nodes
	lasts  time.Duration // until it is healed
	amount int           // by kind: loss in %, writes/s, free bytes, minority size, pauses
}

func (f fault) String() string {
	return fmt.Sprintf("%s (node %d, %s, amount %d)", f.kind, f.node+1, f.lasts.Round(time.Millisecond), f.amount)
}

// schedule draws random faults. Every kind occurs once before any kind repeats.
func schedule(seed uint64, rounds, size int) []fault {
	r := rand.New(rand.NewPCG(seed, 1))
	var faults []fault
	var deck []faultKind
	for range rounds {
		if len(deck) == 0 {
			deck = kinds(size)
			r.Shuffle(len(deck), func(i, j int) { deck[i], deck[j] = deck[j], deck[i] })
		}
		f := fault{kind: deck[0], node: r.IntN(size), lasts: time.Duration(r.Int64N(int64(2 * time.Second)))}
		deck = deck[1:]
		switch f.kind { //nolint:exhaustive // the others have no amount
		case pauseLeader, pauseAny:
			f.lasts = 200*time.Millisecond + time.Duration(r.Int64N(int64(4800*time.Millisecond)))
		case stutter:
			// About one lease, so that the leader pauses both before and after it grants one.
			f.lasts, f.amount = time.Duration(r.Int64N(int64(1200*time.Millisecond))), 2+r.IntN(3)
		case loss:
			f.amount = 10 + r.IntN(41)
		case slowDisk:
			f.amount = 5 + r.IntN(100)
		case fullDisk:
			f.amount = r.IntN(2) * (300 << 20) // below the reserve, or completely full
		case partition:
			f.amount = 1 + r.IntN(size/2)
		}
		faults = append(faults, f)
	}
	return faults
}

// inject starts a fault and returns the function that heals it. After healing, all processes run
// again.
func (c *cluster) inject(ctx context.Context, f fault) (heal func() error, err error) {
	n := c.Nodes[f.node]
	if slices.Contains([]faultKind{killLeader, killFollower, pauseLeader, stutter}, f.kind) {
		if n, err = c.Leader(ctx); err != nil {
			return nil, err
		}
	}
	if f.kind == killFollower {
		n = c.Nodes[(n.Index+1+f.node%(len(c.Nodes)-1))%len(c.Nodes)]
	}
	startAll := func() error { return c.each((*nodes.Node).Start) }
	switch f.kind {
	case killLeader, killFollower:
		return n.Start, n.Kill()
	case killAll:
		return startAll, c.each((*nodes.Node).Kill)
	case pauseLeader, pauseAny:
		return n.Resume, n.Pause()
	case stutter:
		for range f.amount {
			err = errors.Join(err, n.Pause())
			nodes.Sleep(ctx, f.lasts)
			err = errors.Join(err, n.Resume())
			nodes.Sleep(ctx, f.lasts/4)
		}
		return n.Resume, err
	case restartOne:
		return n.Start, n.Stop()
	case restartAll:
		return startAll, c.each((*nodes.Node).Stop)
	case dropIncoming, dropOutgoing, loss, partition:
		return c.Network.Heal, c.disturb(f)
	case fullDisk:
		return func() error { return errors.Join(n.Disk.Empty(), n.Revive(ctx)) }, n.Disk.Fill(int64(f.amount))
	case slowDisk:
		return n.Disk.Unthrottle, n.Disk.Throttle(n.Process(), f.amount)
	}
	return nil, fmt.Errorf("unknown fault %q", f.kind)
}

// disturb injects a network fault.
func (c *cluster) disturb(f fault) error {
	hosts := c.Network.Hosts
	switch f.kind { //nolint:exhaustive // the others do not concern the network
	case loss:
		return c.Network.DropAtRandom(f.amount)
	case dropIncoming:
		return c.Network.DropTo(hosts[f.node])
	case dropOutgoing:
		return c.Network.DropFrom(hosts[f.node])
	case partition:
		var minority []*nodes.Host
		for i := range f.amount {
			minority = append(minority, hosts[(f.node+i)%len(hosts)])
		}
		return c.Network.Partition(minority...)
	}
	return fmt.Errorf("%q is not a network fault", f.kind)
}

// runFault runs clients before, during and after a fault, and checks their history.
func (c *cluster) runFault(tb testing.TB, name string, seed uint64, f fault) {
	tb.Helper()
	l := startLoad(tb, c, name, seed)
	ctx := tb.Context()
	if err := l.more(ctx, 100); err != nil {
		tb.Fatal(err)
	}
	heal, err := c.inject(ctx, f)
	if err != nil {
		tb.Fatalf("%s: %v", f, err)
	}
	nodes.Sleep(ctx, f.lasts)
	if err := heal(); err != nil {
		tb.Fatalf("heal %s: %v", f, err)
	}
	if err := cmp.Or(c.Ready(ctx), l.more(ctx, 100)); err != nil {
		tb.Fatalf("after %s: %v", f, err)
	}
	tb.Logf("%s: %s", f, summary(l.check(tb)))
}

// newSeed returns a random seed, or the one in FAULTS_SEED.
func newSeed(tb testing.TB) uint64 {
	tb.Helper()
	seed := rand.Uint64()
	if s := os.Getenv("FAULTS_SEED"); s != "" {
		var err error
		if seed, err = strconv.ParseUint(s, 10, 64); err != nil {
			tb.Fatal(err)
		}
	}
	tb.Logf("FAULTS_SEED=%d", seed)
	return seed
}

func TestScheduleIsRepeatable(t *testing.T) {
	for _, size := range []int{1, 3, 5} {
		all := kinds(size)
		a, b := schedule(7, 2*len(all), size), schedule(7, 2*len(all), size)
		if !slices.Equal(a, b) {
			t.Errorf("%d nodes: the same seed gives\n%v and\n%v", size, a, b)
		}
		if slices.Equal(a, schedule(8, 2*len(all), size)) {
			t.Errorf("%d nodes: another seed gives the same", size)
		}
		var drawn []faultKind
		for _, f := range a[:len(all)] {
			drawn = append(drawn, f.kind)
		}
		slices.Sort(drawn)
		slices.Sort(all)
		if !slices.Equal(drawn, all) {
			t.Errorf("%d nodes: drawn %v, want each once", size, drawn)
		}
	}
}

// The database is linearizable under every kind of fault.
func TestFaults(t *testing.T) {
	t.Run("3 nodes", func(t *testing.T) { faults(t, 3, 3) })
	t.Run("5 nodes", func(t *testing.T) { faults(t, 5, 2) })
}

func faults(t *testing.T, size, few int) {
	t.Helper()
	seed := newSeed(t)
	c := start(t, nodes.FaultOptions{Nodes: size, Disks: true})
	const many = 50
	faults := schedule(seed, soak.Count(few, many), size)
	for round := range soak.Rounds(t, few, many) {
		c.runFault(t, fmt.Sprint("round", round), seed+uint64(round), faults[round])
		if t.Failed() {
			return
		}
	}
	c.expectSameAfterRestart(t)
}

// expectSameAfterRestart kills and restarts all nodes, and compares the registry before and after.
func (c *cluster) expectSameAfterRestart(tb testing.TB) {
	tb.Helper()
	before := c.sameTrees(tb)
	if err := errors.Join(c.each((*nodes.Node).Kill), c.each((*nodes.Node).Start), c.Ready(tb.Context())); err != nil {
		tb.Fatal(err)
	}
	if d := difference(stableKeys(before), stableKeys(c.sameTrees(tb))); d != "" {
		tb.Errorf("before and after a restart: %s", d)
	}
}

// stableKeys omits the keys that failover and voting change when all nodes restart.
func stableKeys(tree []string) []string {
	return slices.DeleteFunc(slices.Clone(tree), func(line string) bool {
		return strings.HasPrefix(line, `Groups\`) || strings.HasPrefix(line, `Nodes\`)
	})
}
