package witness

// A slot has two sectors for each of its last sessions: the claim and the record.
const (
	sessions       = 4
	sectorsPerSlot = 2 * sessions
)

// Record.Session has three parts. The upper 32 bits count the sessions, and the lowest 2 select the
// session's sectors. The bits between them count its probes. So each probe writes a higher number
// than all earlier ones, its stamp, by which another replica can tell that it sees this write.
const (
	sessionShift = 32
	stampStep    = sessions
)

// nextSession returns the first number of the session after that of n. The result does not depend on
// the probes of that session, because the last one may land late.
func nextSession(n uint64) uint64 { return (n>>sessionShift+1)<<sessionShift | (n+1)%sessions }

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
		claim.Session = nextSession(claim.Session)
		return step{write: true, sector: 2 * int(claim.Session%sessions), record: claim}
	}
	record := w.own.merge(r.record())
	if r.Kind == Probe {
		record.Session += stampStep
	}
	return step{write: true, sector: 2*int(record.Session%sessions) + 1, record: record, last: true}
}

// done records that a step has succeeded, and has read own from the writer's slot.
func (w *writer) done(s step, own Record) {
	w.own, w.read, w.claimed = w.own.merge(own), true, w.claimed || s.write
}
