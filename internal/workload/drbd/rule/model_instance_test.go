package rule

import "clusd/internal/api/drbd"

// This file models the supervisor that carries the steps out, the record, and the failover engine.

const refusalLimit = 3

type node struct {
	kernel
	instance
	w      *world
	peer   *node
	index  int
	name   string
	inbox  []packet
	packet packet // the one that is being handled

	device    image
	snapshots []image
	failing   bool // the device takes no I/O, which DRBD may not have noticed yet
	off       bool
	isolated  bool // it cannot reach the record
	expelled  bool // the same, until its instance has stopped
	named     bool
	report    drbd.State
	score     bool

	// Only the checks read these.
	damaged     bool   // it was wiped or rolled back, and is not yet refilled
	disguised   bool   // its stamp does not show the rollback
	droppedOut  bool   // its disk has failed since the copies were last in sync
	unannounced blocks // it has this write, and does not know that the peer's disk has failed to take it
	deposed     bool   // the other node was forced, and this one does not know yet
}

// instance is the memory of a supervisor.
type instance struct {
	next         func(*node) // nil at the start of a round
	read         Record
	version      int // of read
	facts        Facts
	step         Step
	memo         memo
	refusals     int
	refusedEpoch uint64
	written      bool
	serving      bool
}

// memo saves the time of deciding the same again.
type memo struct {
	record Record
	facts  Facts
	step   Step
	report drbd.State
}

// swap is a write of the record.
type swap struct {
	by        *node
	old, next Record
	forced    bool
	version   int // of old
}

func (n *node) reachable() bool { return !n.off && !n.isolated && !n.expelled }

func (n *node) supervise() {
	next := n.next
	if n.next = nil; next != nil {
		next(n)
	} else if n.reachable() {
		n.read, n.facts.Peer, n.next = n.w.record, n.peer.report, (*node).decide
		n.version, n.deposed = n.w.version, n.deposed && n.primary
	}
}

func (n *node) observe(r Record) {
	f := &n.facts
	if f.Status = n.status(); n.refusedEpoch != r.Epoch {
		n.refusals, n.refusedEpoch = 0, r.Epoch
	}
	f.Wanted, f.Named, f.Refused = n.w.owner == n && !n.serving, n.named, n.refusals >= refusalLimit
	f.Dirty = n.meta.dirty != 0
	switch d := &n.device; {
	case n.disk != DiskDetached:
		if n.written && !n.failing && !n.w.coarse && r.Copies[f.Self].Stamp == d.Stamp {
			d.Stamp, n.written = d.Stamp+1, false
		}
		f.Backing = Backing{Stamp: d.Stamp}
	case n.failing:
		f.Backing = Backing{}
	default:
		f.Backing = d.Backing
		f.Backing.Coarse, f.Backing.Consistent = n.w.coarse, d.disk >= DiskOutdated
	}
}

func (n *node) decide() {
	r, self, ok := Enroll(n.read, n.name, n.peer.name)
	if !ok {
		return
	}
	if self != n.index {
		n.w.fail(errEntry)
	}
	n.facts.Self = self
	n.observe(r)
	if m := &n.memo; m.facts != n.facts || m.record != r {
		*m = memo{record: r, facts: n.facts, step: n.w.rule(r, n.facts)}
		m.report, _ = Describe(r, n.facts, "")
	}
	if n.step = n.memo.step; n.step.Action == Wait {
		n.misled = false // the limit ends when the instance has seen the failure
	}
	if n.step == (Step{}) && n.primary && n.facts.Wanted && !n.frozen && n.w.promotable(r, n.facts) {
		if n.serving = !r.Unformatted; r.Unformatted && n.diskWorks() {
			n.format()
			n.step.Record = Formatted(r, n.facts)
		}
		n.named = false
		n.w.changes++
	}
	if n.w.stalled&(staleReport<<n.index) == 0 {
		n.report, n.score = n.memo.report, n.w.promotable(r, n.facts)
	}
	switch {
	case n.step.Record != nil:
		n.next = (*node).store
	case n.step.Action != Wait:
		n.next = (*node).recheck
	}
}

func (n *node) store() {
	w, next := n.w, n.step.Record
	forced := n.facts.Named && n.facts.Wanted && next.Epoch != n.read.Epoch && next.Alone && next.Copies[1-n.index].Standing == Lost
	s := swap{n, n.read, *next, forced && next.Copies[n.index].Standing == Current, n.version}
	switch {
	case n.expelled:
	case n.isolated || !w.calm && w.oneIn(12):
		w.late = append(w.late, s)
	case w.commit(&s) && n.step.Action != Wait:
		n.read, n.next = *next, (*node).recheck
	}
}

func (w *world) commit(s *swap) bool {
	if w.record != s.old {
		return false
	}
	if s.version != w.version {
		w.fail(errVoidSwap)
	}
	w.version++
	if w.record = s.next; s.old.Copies[s.by.index].Stamp == s.next.Copies[s.by.index].Stamp {
		w.changes++
	}
	w.acceptLosses(s)
	return true
}

func (w *world) landLate() {
	if len(w.late) > 0 {
		if w.commit(&w.late[0]) {
			w.note("late swap")
		}
		w.late = append(w.late[:0], w.late[1:]...)
	}
}

func (n *node) recheck() {
	if n.status() == n.facts.Status {
		n.next = (*node).act
	}
}

var actionNames = [...]string{
	Wait: "wait", Attach: "attach", Empty: "empty", Detach: "detach", Connect: "connect", Lock: "lock", Disconnect: "disconnect",
	Promote: "promote", PromoteAlone: "promote alone", Thaw: "thaw", Abandon: "abandon",
}

func (n *node) act() {
	f, own := &n.facts, n.read.Copies[n.index]
	n.w.changes++
	n.w.note(actionNames[n.step.Action])
	switch action := n.step.Action; action {
	case Wait:
	case Attach, Empty:
		n.open(own.Stamp+1, action == Empty)
	case Detach, Abandon:
		n.takeDown()
	case Connect:
		if n.phase == unconfigured {
			n.phase, n.secret, n.yields = listening, n.read.Epoch, own.Standing == Behind
			f.Epoch, f.Locked, f.Emptied = n.read.Epoch, false, false
		}
	case Lock:
		n.secret, f.Locked = n.w.random.Uint64(), true
	case Disconnect:
		n.hangUp(unconfigured)
	case Promote, PromoteAlone:
		if !n.primary && n.promote(action == PromoteAlone) && !n.deposed {
			n.w.promoted = n
		}
	case Thaw:
		n.resume()
	}
}

func (n *node) open(stamp uint32, empty bool) {
	d := &n.device
	switch {
	case n.failing:
		return
	case d.Content == Foreign, !empty && d.Content < Unstamped, n.disk != DiskDetached, n.phase != unconfigured, n.primary:
		n.w.fail(errAttach)
	case empty:
		if !n.peer.damaged { // a limit: the peer's report can outlive its copy
			n.overwrites(^n.peer.device.data)
		}
		*d = image{disk: DiskInconsistent, data: garbage}
		d.current, d.dirty, n.disguised = justCreated, allBlocks, false
	}
	n.forget()
	d.Backing, n.facts.Emptied = Backing{Content: Stamped, Stamp: stamp}, empty
	n.attach()
}

// takeDown ends the users, the connection and the disk, in this order.
func (n *node) takeDown() {
	n.serving = false
	n.hangUp(unconfigured)
	if Closes(n.status()) && !n.failing {
		n.device.Closed = true
	}
	n.forget()
}

// forget drops all that the kernel knows.
func (n *node) forget() {
	n.w.dropWire()
	n.kernel, n.inbox = kernel{}, n.inbox[:0]
	n.changed()
}

// place is the failover engine. It does not wait for the lease of a node that it cannot reach.
func (n *node) place() {
	w := n.w
	switch fit := n.reachable() && (n.score || n.named) && !w.offline; {
	case w.owner == n && !fit:
		w.owner = nil
	case w.owner != n && n.primary && n.reachable() && (n.flight.block == 0 || n.frozen) && n.next == nil:
		if n.serving = false; n.frozen {
			n.takeDown()
		}
		n.demote()
	case w.owner == nil && fit && !n.primary && (!n.peer.primary || !n.peer.reachable()):
		w.owner = n
	}
	if n.off {
		n.report, n.score = "", false
	}
}
