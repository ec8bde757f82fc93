// Package lease decides which nodes may answer clients and which may run resources. DESIGN.md has
// the proof.
//
// The package is pure logic, without clocks, goroutines, I/O or randomness. Time enters as an
// Instant, and actions are returned as outputs. State and Lease are immutable. No other type is
// safe for concurrent use. The package must stay independent of the transport, the log and the
// registry.
//
//   - [State] is committed: which incarnation of each node is Up, and which nodes are in the
//     serving set. Every replica applies the same Commands to it.
//   - [Leader] exists once per raft term. It grants leases, declares nodes Down and computes the
//     stable index.
//   - [Holder] exists once per incarnation. It renews, and knows until when its node may run and
//     serve.
//
// A node's State changes by these commands:
//
//   - Up: a Down node with the role Member has asked to join. It gets a new incarnation.
//   - Enter: an Up node renews and keeps up with the log. It serves once it has applied this entry.
//   - Leave: its serve lease has expired, or its server is dead.
//   - Down: (a) its run lease has expired, (b) its guardian reports everything stopped, or (c) it
//     has left cleanly.
//
// A Down node can still be in the serving set. A new incarnation comes Up only after Leave.
package lease

import "time"

// Instant is a reading of one machine's CLOCK_BOOTTIME in nanoseconds. Instants of different
// machines are never compared. Zero is earlier than any reading.
type Instant int64

// Add returns i later by d.
func (i Instant) Add(d time.Duration) Instant { return i + Instant(d) }

// NodeID numbers a cluster node: 1, 2, ...
type NodeID uint32

// Incarnation identifies one period in which a node is Up. It is the log index of the Up entry, and
// so is never reused. 0 means none.
type Incarnation uint64

// Lease is what an incarnation may do, and until when by its own clock. The zero Lease allows
// nothing.
type Lease struct {
	RunUntil   Instant // resources may run before this
	ServeUntil Instant // calls may be answered before this ...
	Since      uint64  // ... once the database has applied this index
	Dormant    bool    // no answers until a leader has granted a wake-up ...
	Missed     uint64  // ... and the database has applied this index
}

// MayRun reports whether resources may run at now.
func (l Lease) MayRun(now Instant) bool { return now < l.RunUntil }

// MayServe reports whether a call may be answered from a snapshot at index applied. now must be
// read, and the snapshot taken, after the call arrived. The answer must also wait until the stable
// index reaches the snapshot.
func (l Lease) MayServe(now Instant, applied uint64) bool {
	return !l.Dormant && applied >= l.Missed && l.Active(now, applied)
}

// Active reports whether the node may serve, or may as soon as it wakes.
func (l Lease) Active(now Instant, applied uint64) bool {
	return now < l.ServeUntil && applied >= l.Since
}

// Renewal asks the leader for the leases of one incarnation. The holder counts them from the moment
// it created this message.
type Renewal struct {
	Node        NodeID
	Incarnation Incarnation
	Seq         uint64 // numbers the renewals of an incarnation
	Applied     uint64 // cumulative applied index of the sender's database
	Dormant     uint64 // term of the leader that need not wait for the sender; 0: awake
}

// Grant answers a Renewal: the run lease holds for Length from its sending, the serve lease too if
// Serve is set.
type Grant struct {
	Node        NodeID
	Incarnation Incarnation
	Seq         uint64
	Length      time.Duration
	Serve       bool
	Since       uint64 // with Serve: index of the node's Enter entry
	Stable      uint64 // the leader's stable index
	Term        uint64 // the leader's term
	Applied     uint64 // the leader's applied index, which covers all complete writes
	Slow        bool   // the node delays writes, and should stay dormant
}

// Refusal tells an incarnation that it is revoked. The node gives up its leases and joins again.
type Refusal struct {
	Node        NodeID
	Incarnation Incarnation
}

// Ack reports a node's applied index to the leader. Later acks and renewals make up for a lost one.
type Ack struct {
	Node        NodeID
	Incarnation Incarnation
	Applied     uint64
}

// Join asks for a new incarnation. Boot is a random number that the process has chosen. The process
// finds its incarnation when it applies the entry with that Boot. After a refusal it chooses a new
// one.
type Join struct {
	Node NodeID
	Boot uint64
}

// Stopped is a guardian's report that no resource of this incarnation runs or will start. It is
// sent with the node's certificate, and repeated until the node is Down. ServerDead adds that clusd
// has exited and answers no calls.
type Stopped struct {
	Node        NodeID
	Incarnation Incarnation
	ServerDead  bool
}

// ServerDead reports that the incarnation answers no more calls, although its resources may still
// run. It is sent with the node's certificate, and repeated until the node has left the serving
// set.
type ServerDead struct {
	Node        NodeID
	Incarnation Incarnation
}

// Left is the last message of an incarnation: it has stopped all resources, answers no calls and
// will use no grant.
type Left struct {
	Node        NodeID
	Incarnation Incarnation
}
