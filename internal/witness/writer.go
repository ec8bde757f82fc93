package witness

// A slot has two sectors for each of its last sessions: the claim and the record.
const (
	sessions       = 4
	sectorsPerSlot = 2 * sessions
)

// writer chooses the sectors that a replica writes, so that a write which lands late undoes nothing.
//
// A session is a series of writes to one sector, each after the previous one has returned. It ends
// at the first write with an unknown outcome, or with the process. So only its last write can be
// late, and that write has the session's highest values. A writer first claims its session in a
// sector of its own. Every later writer then knows of the session, even if its record is late.
//
// The zero writer knows nothing. It is the state after a restart and after a failed write.
type writer struct {
	own     Record // the highest values in the slot
	read    bool   // own has been read from the store
	claimed bool   // own.Session belongs to this writer
}

// step is one operation on the store. It writes one sector if write is set, and then reads all.
type step struct {
	write  bool
	sector int // within the slot
	record Record
	last   bool // the read answers the request
}

// next returns the next step of a request.
func (w writer) next(r Request) step {
	if !r.writes() || !w.read {
		return step{last: !r.writes()}
	}
	if !w.claimed {
		claim := w.own
		claim.Session++
		return step{write: true, sector: 2 * int(claim.Session%sessions), record: claim}
	}
	return step{write: true, sector: 2*int(w.own.Session%sessions) + 1, record: w.own.merge(r.record()), last: true}
}

// done records that a step has succeeded, and has read own from the writer's slot.
func (w *writer) done(s step, own Record) {
	w.own, w.read, w.claimed = w.own.merge(own), true, w.claimed || s.write
}
