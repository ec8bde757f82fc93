package rule

import "clusd/internal/api/drbd"

// Content says what a detached backing device holds.
type Content int

// The contents.
const (
	Unreadable Content = iota
	Foreign            // data that is not this copy's
	Blank
	Wiped     // this copy's stamp and DRBD's metadata, but the start of the data is gone
	Unstamped // DRBD's metadata without this copy's stamp, in a disk that adopts a resource
	Stamped   // DRBD's metadata and this copy's stamp
)

// Backing describes a backing device.
type Backing struct {
	Content    Content
	Consistent bool // the metadata says that no resync was interrupted
	// Stamp is the count on the device. It is the only field that is valid while the device is attached.
	Stamp uint32
	// Closed says that the device was detached while it was consistent and stood alone.
	Closed bool
	// Coarse says that the stamp rises only when the device is attached, and not with writes.
	Coarse bool
	// Devices has the lines of that property as the stamp has them, or is "".
	Devices string
	// Marked says that a Blank device still has this copy's stamp.
	Marked bool
}

// Facts are what an instance knows besides the record. It reads Status after the record.
type Facts struct {
	Status
	Self    int // index in Record.Copies
	Backing Backing
	Dirty   bool // DRBD counts blocks as out of sync; read with Status, or after it

	// The memory of the instance. Connect sets Epoch, and clears Locked and Emptied.
	Epoch   uint64
	Locked  bool // by Lock
	Emptied bool // by Empty

	Wanted bool // the role waits for a promotion on this node
	Named  bool // an administrator has named this node as the primary

	// Hints. If they are wrong, the disk heals later, but no write is lost.
	Peer    drbd.State // from the peer's report, or "" if it has none
	Refused bool       // DRBD has refused several connections of this epoch
	Apart   bool       // a current copy is to go on without a connection
}

// Action is a change of the local device.
type Action int

// The actions.
const (
	Wait Action = iota
	// Attach writes an open stamp that is one above the recorded one, and attaches the device.
	Attach
	// Empty is Attach with new metadata, after which DRBD copies all data from the peer.
	Empty
	// Detach takes the device down.
	Detach
	// Connect accepts a peer of the record's epoch. A copy that is Behind yields in a split brain.
	Connect
	// Lock keeps DRBD from connecting again by itself, once this connection has ended.
	Lock
	// Disconnect drops the connection without telling the peer.
	Disconnect
	// Promote makes the device primary. DRBD refuses if the peer is, or may be, a primary too.
	Promote
	// PromoteAlone makes the device primary whatever DRBD knows.
	PromoteAlone
	// Thaw resumes frozen I/O.
	Thaw
	// Abandon ends a primary that must not write. No user learns the result of a write in flight.
	Abandon

	// Grow enlarges a device that has no connection. The agent adds it, and the rule never returns it.
	Grow
	// Compare starts a comparison of two current copies. The agent adds it too.
	Compare
)

// Step is what an instance does next. If there is a Record, the instance first swaps it for the one
// that it has read, and acts only if it knows that the swap has succeeded. Only the retry of a
// Connect may skip the swap; see DESIGN.md.
type Step struct {
	Record *Record
	Action Action
}
