package agent

import (
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"clusd/internal/workload/drbd/rule"
)

// The model runs the agent on two nodes. A fault can come between any two events, and each kind of
// event can stall on either node.

var (
	seedCount  = flag.Uint64("seeds", 1000, "how many runs of the model to try")
	tracedSeed = flag.Int64("seed", -1, "print the events of this run of the model")
)

// sharpSeeds catch mutants that few runs do. A change of the agent or the model can blunt them.
var sharpSeeds = []uint64{162, 1069, 2510, 6470}

type node struct {
	kernel
	software
	w      *world
	peer   *node
	index  int
	name   string
	inbox  []packet
	packet packet // the one that is being handled

	device    image
	snapshots []image
	failing   bool // the device takes no I/O, which DRBD may not have noticed yet
	hanging   bool // the device has a request that it does not complete
	slow      bool // a stamp reaches the device only after its call has returned
	lateStamp func()
	badSector bool // in free space
	clogged   bool // a large packet blocks its side of the connection
	cloggedAt time.Time
	noRoom    error  // why the device cannot grow
	path      string // of its device, unless that is /dev/NAME
	portTaken bool   // each Connect fails
	flaky     bool   // commands fail at random
	off       bool
	isolated  bool // it cannot reach the record
	expelled  bool // the same, until its instance has stopped
	named     bool

	// Only the checks read these.
	damaged     bool   // it was wiped or rolled back, and is not yet refilled
	disguised   bool   // its stamp does not show the rollback
	droppedOut  bool   // its disk has failed since the copies were last in sync
	unannounced blocks // it has this write, and does not know that the peer's disk has failed to take it
	deposed     bool   // the other node was forced, and this one does not know yet
}

type world struct {
	random rand.PCG
	seen   map[string]int
	trace  func(event string)
	err    error

	eager  bool   // DRBD starts a new generation even while it is frozen
	coarse bool   // the disk was adopted
	hot    blocks // what the activity log covers besides the last write

	nodes           [2]*node
	record          rule.Record
	stored          string // the text of record
	version         int    // counts the swaps
	reports         int    // counts the changes of attributes
	late            []swap
	wire            bool // a connection carries packets
	cut             bool
	compareInterval time.Duration
	narrow          bool   // the link drops large packets
	size            uint64 // the property Size
	owner           *node  // of the role
	offline         bool   // the role is not to run
	stalled         uint64
	maintained      bool // the disk is in maintenance mode
	calm            bool // the faults have ended
	idle            bool // the users have stopped writing
	ids             uint32
	changes         int    // counts what happens, other than writes
	block           blocks // of the last write
	writtenIn       [2]state

	promoted  *node // last
	acked     blocks
	decayed   bool // a test has changed a block behind DRBD's back
	forgotten bool // the record was deleted since the copies were last in sync
}

var events = [...]func(*node){
	(*node).supervise, (*node).supervise, (*node).supervise, (*node).receive, (*node).network, (*node).write, (*node).place,
	func(n *node) { n.diskWorks(); n.landStamp(); n.w.landLate() },
}

// The bits of world.stalled, for the first node. Those of the second are one higher.
const (
	stalledSupervisor = 0b010101
	pausedNode        = 0b010101010101
	staleReport       = 1 << 16 // after those of the events
)

func (w *world) pick(n int) int   { return int(w.random.Uint64() >> 32 * uint64(n) >> 32) }
func (w *world) oneIn(n int) bool { return w.pick(n) == 0 }

func (w *world) newID() uint32 {
	w.ids += generationGap
	return w.ids
}

func (w *world) note(event string) {
	if w.seen != nil {
		w.seen[event]++
	}
	if w.trace != nil {
		w.trace(event)
	}
}

// write saves most of the few blocks for situations that are new.
func (n *node) write() {
	w := n.w
	if !n.serving || n.frozen || n.flight.block != 0 || w.idle || w.calm && w.owner != n || w.block<<1 == garbage {
		return
	}
	if now := [2]state{n.state, n.peer.state}; now != w.writtenIn || n.failing || n.peer.failing || w.oneIn(12) {
		w.writtenIn, w.block = now, w.block<<1
		n.submit(w.block)
	}
}

func (w *world) run(count int) {
	for ; count > 0 && w.err == nil; count-- {
		if i := w.pick(2 * len(events)); w.stalled>>i&1 == 0 {
			changes, acked := w.changes, w.acked
			if events[i/2](w.nodes[i%2]); w.changes != changes || w.acked != acked {
				w.check()
			}
			if w.trace != nil {
				w.trace("")
			}
		}
	}
}

// runChanges stops right after a change, because that is where a fault hurts.
func (w *world) runChanges(count int) {
	const patience = 50
	for quiet := 0; count > 0 && quiet < patience; quiet++ {
		before := w.changes
		if w.run(1); w.changes != before {
			count, quiet = count-1, 0
		}
	}
}

// newWorld must be called in a bubble of synctest, and followed by end.
func newWorld(seed uint64) *world {
	w := &world{block: fileSystem, acked: fileSystem, size: firstSize}
	w.random.Seed(seed, seed)
	a, b := &node{w: w, name: "a"}, &node{w: w, name: "b", index: 1}
	w.nodes, a.peer, b.peer = [2]*node{a, b}, b, a
	if w.eager = w.oneIn(2); w.oneIn(2) {
		w.hot = allBlocks
	}
	for _, n := range w.nodes {
		n.device.Content = rule.Blank
		n.forget()
	}
	if w.oneIn(4) {
		w.adopt()
	}
	return w
}

// end kills the processes of both nodes.
func (w *world) end() {
	for _, n := range w.nodes {
		n.killProcesses()
	}
}

func (w *world) adopt() {
	old := image{Backing: rule.Backing{Content: rule.Unstamped}, data: fileSystem, disk: rule.DiskConsistent, size: firstSize}
	old.current = w.newID()
	w.nodes[0].device, w.nodes[1].device, w.coarse, w.forgotten = old, old, true, true
}

// suffer injects faults of a few kinds only, so that rare sequences of them come up.
func (w *world) suffer(faults []fault) {
	const rounds, fewestKinds, longestRound = 30, 2, 6
	kinds := make([]fault, fewestKinds+w.pick(5))
	for i := range kinds {
		kinds[i] = faults[w.pick(len(faults))]
	}
	w.runChanges(w.pick(rounds * 3))
	for i := w.pick(rounds); i >= 0 && w.err == nil; i-- {
		if n := w.nodes[w.pick(2)]; !w.oneIn(3) {
			f := kinds[w.pick(len(kinds))]
			w.note(f.name)
			f.inject(n)
		} else {
			n.snapshots = append(n.snapshots, n.device)
		}
		if w.oneIn(2) {
			some := w.random.Uint64()
			w.stalled = []uint64{0, 0, 0, stalledSupervisor, pausedNode, some & (some >> 32)}[w.pick(6)] << w.pick(2)
		}
		w.runChanges(w.pick(1 + 1<<w.pick(longestRound)))
		for _, n := range w.nodes {
			if w.oneIn(2) {
				n.repair()
			}
		}
		w.runChanges(w.pick(1 << w.pick(longestRound)))
	}
}

func (w *world) simulate() error {
	defer w.end()
	if w.suffer(allFaults); w.heal() && w.oneIn(4) {
		w.drill()
	}
	if errors.Is(w.err, errLimit) {
		w.note("limit")
		return nil
	}
	return w.err
}

func (n *node) String() string {
	return fmt.Sprintf("%v role=%d frozen=%t failing=%t off=%t %x data=%x stamp=%d dirty=%x", n.state, n.role, n.frozen, n.failing, n.off,
		n.meta.generations, n.device.data, n.device.Stamp, n.meta.dirty)
}

func traceRun(t *testing.T, seed uint64) {
	t.Helper()
	w, last := newWorld(seed), [3]string{}
	w.trace = func(event string) {
		now := [3]string{"a " + w.nodes[0].String(), "b " + w.nodes[1].String(), fmt.Sprintf("%v acked=%x", w.record, w.acked)}
		for i := range now {
			if now[i] != last[i] {
				fmt.Fprintln(t.Output(), " ", now[i])
			}
		}
		if last = now; event != "" {
			fmt.Fprintln(t.Output(), event)
		}
	}
	if err := w.simulate(); err != nil {
		t.Error(err)
	}
}

// mustReach are events without which the runs would prove little.
var mustReach = []string{
	"split brain", "thaw by a connection", "late swap", "forced", "help", "command without the lock", "connect without a swap",
	"attach", "empty", "remove", "connect", "lock", "disconnect", "promote", "promote alone", "demote", "thaw", "drop the disk",
	"resize", "grow the file system", "compare", "pause", "bad sector found", "bad sector met",
}

func TestModel(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		if *tracedSeed >= 0 {
			traceRun(t, uint64(*tracedSeed))
			return
		}
		for _, seed := range sharpSeeds {
			runSeed(t, seed, nil)
		}
		runSeeds(t, 0, *seedCount)
	})
}

func runSeed(t *testing.T, seed uint64, seen map[string]int) {
	t.Helper()
	w := newWorld(seed)
	w.seen = seen
	if err := w.simulate(); err != nil {
		t.Fatalf("-seed %d: %v", seed, err)
	}
}

// runSeeds tries a range of seeds, and checks that they reach the rare events.
func runSeeds(t *testing.T, first, count uint64) {
	t.Helper()
	const runsForEachEvent = 500
	seen := map[string]int{}
	for i := range count {
		runSeed(t, first+i, seen)
	}
	t.Log(seen)
	for _, event := range mustReach {
		if seen[event] < int(count/runsForEachEvent) {
			t.Errorf("the model reached %q only %d times", event, seen[event])
		}
	}
}

// eventsOf gives each run a clock of its own, because the record has a time.
func eventsOf(t *testing.T, seed uint64) (all []string) {
	t.Helper()
	synctest.Test(t, func(*testing.T) {
		w := newWorld(seed)
		w.trace = func(event string) { all = append(all, event+w.stored) }
		_ = w.simulate() // TestModel judges the result
	})
	return all
}

func TestSeedRepeatsItsRun(t *testing.T) {
	for seed := range uint64(10) {
		first := eventsOf(t, seed)
		if !slices.Equal(first, eventsOf(t, seed)) {
			t.Errorf("two runs of the seed %d differ", seed)
		}
	}
}

// TestMildFaults harms no device. The rule's TestMutants expects it to fail with a
// simpler rule.
func TestMildFaults(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for seed := range *seedCount / 20 {
			w := newWorld(seed)
			w.eager = false
			w.adopt()
			w.suffer(mildFaults)
			w.end()
			if errors.Is(w.err, errLost) {
				t.Fatalf("seed %d: %v", seed, w.err)
			}
			if w.err != nil && !errors.Is(w.err, errLimit) {
				t.Errorf("seed %d: %v", seed, w.err)
			}
		}
	})
}

// FuzzModel tries more seeds.
func FuzzModel(f *testing.F) {
	f.Add(uint64(1 << 32))
	f.Fuzz(func(t *testing.T, seed uint64) {
		synctest.Test(t, func(t *testing.T) {
			if err := newWorld(seed).simulate(); err != nil {
				t.Fatal(err)
			}
		})
	})
}
