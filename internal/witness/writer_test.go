//go:build system || long

package witness

import (
	"fmt"
	"testing"

	"clusd/conformance/soak"
)

// The search of this file checks that a slot is a register that only grows: a read that begins after
// a write has returned sees that write, or gives no answer. Each sector read and write is a step.

// cell is the content of a sector. id is the witness that sealed it, or 0 for damage.
type cell struct{ id, session, low, term uint8 }

// number returns the cell's Record.Session.
func (c cell) number() uint64 { return uint64(c.session)<<sessionShift | uint64(c.low) }

// cells are the header and the sectors of one slot.
type cells [1 + sectorsPerSlot]cell

// reading is a read in progress.
type reading struct {
	active bool
	count  uint8
	seen   cells
}

func (r *reading) advance(store *cells) (complete bool) {
	r.seen[r.count] = store[r.count]
	r.count++
	return int(r.count) == len(store)
}

type writerState struct {
	writer writer
	term   uint8 // of its request; 0 if it has none
	kind   Kind
	step   step
	reading
}

type lateWrite struct {
	sector uint8 // index in cells; 0 if unused
	cell   cell
}

type slotState struct {
	store     cells
	writers   [2]writerState
	late      [2]lateWrite
	reader    reading
	floor     uint8  // acked when the reader began
	acked     uint8  // the highest term whose write has returned
	stamp     uint64 // the highest stamp whose write has returned
	reported  uint64 // stamp when the reader began
	requests  uint8
	faults    uint8
	formatted uint8 // the number of sectors that the second format has written
	damaged   bool
}

type slotModel struct {
	writers, requests, faults int
	lateWrites                int   // how many may be pending at once
	formatAs                  uint8 // if not 0, a format with this ID may start at any time
	damage                    bool
	probes                    bool // a request may also be a probe, and readers check the stamps

	// Each of these removes a rule.
	damageIsEmpty bool
	oneSector     bool // each write replaces the previous one
	noClaims      bool // a new writer skips a session instead of claiming one

	codecs  [3]codec
	decoded map[cells]*Record
}

// decode runs the real decoder. It returns nil if the store gives no answer.
func (m *slotModel) decode(seen cells) *Record {
	if r, ok := m.decoded[seen]; ok {
		return r
	}
	image := make([]byte, m.codecs[1].Size())
	for i, c := range seen {
		if c.id == 0 && m.damageIsEmpty {
			c.id = 1
		}
		switch codec := &m.codecs[c.id]; {
		case c.id == 0:
		case i == 0:
			copy(image, codec.seal(0, codec.encode()))
		default:
			at, r := codec.offset(0, i-1), Record{Session: c.number(), Term: uint64(c.term)}
			copy(image[at:], codec.sealRecord(at, r))
		}
	}
	m.decoded[seen] = nil
	if slots, err := m.codecs[1].decode(image); err == nil {
		m.decoded[seen] = &slots[0]
	}
	return m.decoded[seen]
}

func (m *slotModel) search() (int, string) {
	for id := range m.codecs {
		m.codecs[id] = codec{Header: Header{ID: uint64(id), Slots: 1, SectorSize: MinSectorSize}, key: testKey}
	}
	m.decoded = map[cells]*Record{}
	var start slotState
	for i := range start.store {
		start.store[i].id = 1
	}
	return explore([]slotState{start}, m.next)
}

func (m *slotModel) next(s slotState, visit func(slotState)) string {
	for i := range m.writers {
		m.write(s, i, visit)
	}
	m.disturb(s, visit)
	if !s.reader.active {
		s.reader.active, s.floor, s.reported = true, s.acked, s.stamp
	}
	if s.floor == 0 && s.reported == 0 { // any result would be right
		return ""
	}
	if !s.reader.advance(&s.store) {
		visit(s)
	} else if r := m.decode(s.reader.seen); r != nil && (r.Term < uint64(s.floor) || r.Session < s.reported) {
		return fmt.Sprintf("lost record: read %v after the write of term %d and stamp %x", s.reader.seen, s.floor, s.reported)
	}
	return ""
}

// write takes the possible next steps of a writer, as Client.Ask does.
func (m *slotModel) write(s slotState, i int, visit func(slotState)) {
	w := &s.writers[i]
	if *w != (writerState{}) && int(s.faults) < m.faults { // a crash, or a failed read
		n := s
		n.writers[i], n.faults = writerState{}, s.faults+1
		visit(n)
	}
	if w.active {
		if w.advance(&s.store) {
			m.finishStep(w)
		}
		visit(s)
		return
	}
	if w.term == 0 {
		if int(s.requests) == m.requests {
			return
		}
		s.requests++
		w.term, w.kind = s.requests, Vote
		if m.probes {
			n := s
			n.writers[i].kind = Probe
			visit(n)
		}
	}
	if m.noClaims && w.writer.read && !w.writer.claimed {
		w.writer.own.Session, w.writer.claimed = nextSession(nextSession(w.writer.own.Session)), true
	}
	w.step, w.active = w.writer.next(Request{Kind: w.kind, Term: uint64(w.term)}), true
	if !w.step.write {
		visit(s)
		return
	}
	r := w.step.record
	write := lateWrite{uint8(1 + w.step.sector), cell{1, uint8(r.Session >> sessionShift), uint8(r.Session), uint8(r.Term)}}
	if m.oneSector {
		write.sector = 1
	}
	free := -1
	for j, l := range s.late[:m.lateWrites] {
		if l.sector != 0 && l.cell.session+sessions <= write.cell.session { // assumed never to land
			s.late[j] = lateWrite{}
		}
		if s.late[j].sector == 0 {
			free = j
		}
	}
	if free >= 0 && int(s.faults) < m.faults {
		n := s
		n.late[free], n.writers[i], n.faults = write, writerState{}, s.faults+1
		visit(n)
	}
	if s.store[write.sector] = write.cell; w.step.last && w.kind == Vote {
		s.acked = max(s.acked, w.term)
	}
	if m.probes {
		s.stamp = max(s.stamp, r.Session)
	}
	visit(s)
}

func (m *slotModel) finishStep(w *writerState) {
	own := m.decode(w.seen)
	if own == nil {
		*w = writerState{}
		return
	}
	w.writer.done(w.step, *own)
	if w.step.last {
		w.term, w.kind = 0, Look
	}
	w.step, w.reading = step{}, reading{}
}

// disturb lets a late write land, a format proceed or a sector be damaged.
func (m *slotModel) disturb(s slotState, visit func(slotState)) {
	for j, l := range s.late {
		if l.sector != 0 {
			n := s
			n.store[l.sector], n.late[j] = l.cell, lateWrite{}
			visit(n)
		}
	}
	if m.formatAs != 0 && int(s.formatted) < len(s.store) {
		n := s
		n.store[s.formatted], n.formatted = cell{id: m.formatAs}, s.formatted+1
		visit(n)
	}
	for i := 0; m.damage && !s.damaged && i < len(s.store); i++ {
		n := s
		n.store[i], n.damaged = cell{}, true
		visit(n)
	}
}

func TestSlotSearch(t *testing.T) {
	const lost = "lost record"
	type test struct {
		name  string
		model slotModel
		want  string
	}
	tests := []test{
		{"crashes and late writes", slotModel{writers: 1, requests: 3, faults: 2, lateWrites: 2}, ""},
		{"stamps", slotModel{writers: 1, requests: 3, faults: 2, lateWrites: 2, probes: true}, ""},
		{"damage", slotModel{writers: 1, requests: 2, damage: true}, ""},
		{"without silence on damage", slotModel{writers: 1, requests: 1, damage: true, damageIsEmpty: true}, lost},
		{"without a new ID for each format", slotModel{writers: 1, requests: 1, formatAs: 1}, lost},
		{"without the maximum over a slot", slotModel{writers: 1, requests: 2, faults: 1, lateWrites: 1, oneSector: true}, lost},
		{"without a slot for each replica", slotModel{writers: 2, requests: 2}, lost},
		{"without claims", slotModel{writers: 1, requests: 2, faults: 1, lateWrites: 1, noClaims: true}, lost},
		{"a format for another witness", slotModel{writers: 1, requests: 1, formatAs: 2}, ""},
		{"sectors are used again", slotModel{writers: 1, requests: sessions + 1, faults: sessions, lateWrites: 1}, ""},
	}
	if soak.Wanted() {
		tests = append(tests, test{"a format and two requests", slotModel{writers: 1, requests: 2, formatAs: 2}, ""})
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			states, violation := tt.model.search()
			expect(t, states, violation, tt.want)
		})
	}
}
