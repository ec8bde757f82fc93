package witness

import (
	"fmt"
	"testing"

	"clusd/conformance/soak"
)

// The search of this file treats a slot as a register that only grows. TestSlotSearch proves that.
// It runs each combination of requests in every order of their writes and slot reads. Requests of
// one node may overlap or never end, which covers crashes and late or lost writes.

const maxNodes, maxRequests = 3, 3

type operation struct {
	node    int
	request Request
}

// progress is the state of one operation.
type progress struct {
	begun, written, granted, ended bool

	read  uint8 // the number of slots that it has read
	seen  [maxNodes]uint8
	floor uint8 // the highest term of a vote that was granted before it began
}

// A slot is the set of operations whose write has landed in it, as a bit mask.
type protocolState struct {
	combination int
	slots       [maxNodes]uint8
	ops         [maxRequests]progress
}

type protocolModel struct {
	nodes, terms, entries, requests int

	cachedRounds bool // a round may use a read that began before it
	readFirst    bool // an exchange may read before its write has returned

	combinations [][]operation
}

// alphabet lists the requests that a node can make.
func (m *protocolModel) alphabet() (all []operation) {
	for node := range m.nodes {
		for term := uint64(1); term <= uint64(m.terms); term++ {
			all = append(all, operation{node, Request{Kind: Round, Term: term}}, operation{node, Request{Kind: Vote, Term: term}})
			for index := uint64(1); index <= uint64(m.entries); index++ {
				all = append(all, operation{node, Request{Append, term, Tag{term, index}}})
				for last := uint64(1); last < term; last++ {
					all = append(all, operation{node, Request{Vote, term, Tag{last, index}}})
				}
			}
		}
	}
	return all
}

func (m *protocolModel) combine(chosen, rest []operation) {
	if len(chosen) == m.requests {
		m.combinations = append(m.combinations, chosen)
		return
	}
	for i, o := range rest {
		m.combine(append(chosen[:len(chosen):len(chosen)], o), rest[i:])
	}
}

func (m *protocolModel) search() (int, string) {
	m.combine(nil, m.alphabet())
	starts := make([]protocolState, len(m.combinations))
	for i := range starts {
		starts[i].combination = i
	}
	return explore(starts, m.next)
}

func (m *protocolModel) next(s protocolState, visit func(protocolState)) string {
	ops := m.combinations[s.combination]
	for i, o := range ops {
		p, unwritten := s.ops[i], o.request.writes() && !s.ops[i].written
		if unwritten {
			n := s
			n.slots[o.node] |= 1 << i
			n.ops[i].written, n.ops[i].begun = true, true
			visit(n)
		}
		if !p.begun && o.request.Kind == Round {
			n := s
			n.ops[i].begun = true
			for j, other := range ops {
				if s.ops[j].granted && other.request.Kind == Vote {
					n.ops[i].floor = max(n.ops[i].floor, uint8(other.request.Term))
				}
			}
			visit(n)
		}
		early := m.cachedRounds && o.request.Kind == Round || m.readFirst && unwritten
		if int(p.read) < m.nodes && (p.begun || early) {
			n := s
			n.ops[i].seen[p.read] = s.slots[p.read]
			n.ops[i].read++
			visit(n)
		}
		if int(p.read) == m.nodes && p.begun && !p.ended {
			n := s
			n.ops[i].ended, n.ops[i].seen = true, [maxNodes]uint8{}
			n.ops[i].granted = o.request.answer(o.node, recordsOf(ops, p.seen)).Granted
			visit(n)
		}
	}
	return violated(ops, s)
}

func recordsOf(ops []operation, slots [maxNodes]uint8) []Record {
	records := make([]Record, maxNodes)
	for i, o := range ops {
		if slots[o.node]&(1<<i) != 0 {
			records[o.node] = records[o.node].merge(o.request.record())
		}
	}
	return records
}

// violated checks invariants 1 to 3 of DESIGN.md.
func violated(ops []operation, s protocolState) string {
	for i, a := range ops {
		if !s.ops[i].granted {
			continue
		}
		if a.request.Kind == Round && uint64(s.ops[i].floor) > a.request.Term {
			return fmt.Sprintf("stale round: %v", ops)
		}
		for j, b := range ops {
			switch {
			case !s.ops[j].granted || b.request.Kind != Vote:
			case a.request.Kind == Vote && a.request.Term == b.request.Term && a.node != b.node:
				return fmt.Sprintf("two votes: %v", ops)
			case a.request.Kind == Append && b.request.Term > a.request.Term && b.request.Last.Compare(a.request.Last) < 0:
				return fmt.Sprintf("lost entry: %v", ops)
			}
		}
	}
	return ""
}

func TestProtocolSearch(t *testing.T) {
	type test struct {
		name  string
		model protocolModel
		want  string
	}
	tests := []test{
		{"two nodes", protocolModel{nodes: 2, terms: 4, entries: 4, requests: 2}, ""},
		{"without a fresh read per round", protocolModel{nodes: 2, terms: 2, entries: 1, requests: 2, cachedRounds: true}, "stale round"},
		{"without writing first, in one term", protocolModel{nodes: 2, terms: 1, entries: 1, requests: 2, readFirst: true}, "two votes"},
		{"three nodes", protocolModel{nodes: 3, terms: 4, entries: 4, requests: 2}, ""},
		{"three requests", protocolModel{nodes: 2, terms: 2, entries: 2, requests: 3}, ""},
	}
	if soak.Wanted() {
		tests = append(tests, test{"three requests of three nodes", protocolModel{nodes: 3, terms: 4, entries: 4, requests: 3}, ""})
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			states, violation := tt.model.search()
			expect(t, states, violation, tt.want)
		})
	}
}

func TestAnswers(t *testing.T) {
	slots := []Record{{Term: 3}, {Term: 2, Tag: Tag{2, 7}}}
	for _, tt := range []struct {
		own     int
		request Request
		want    bool
	}{
		{0, Request{PreVote, 4, Tag{2, 7}}, true},
		{0, Request{PreVote, 3, Tag{2, 7}}, false},
		{0, Request{PreVote, 4, Tag{2, 6}}, false},
		{0, Request{Vote, 3, Tag{2, 7}}, true},
		{0, Request{Vote, 3, Tag{1, 9}}, false},
		{1, Request{Vote, 3, Tag{2, 7}}, false},
		{1, Request{Kind: Round, Term: 3}, true},
		{1, Request{Kind: Round, Term: 2}, false},
		{1, Request{Append, 3, Tag{3, 8}}, true},
		{1, Request{Append, 2, Tag{2, 8}}, false},
	} {
		want := Answer{Granted: tt.want, Term: 3, Tag: Tag{2, 7}, TagSlot: 1}
		if got := tt.request.answer(tt.own, slots); got != want {
			t.Errorf("%+v from slot %d: answer = %+v, want %+v", tt.request, tt.own, got, want)
		}
	}
}

func TestTagLimits(t *testing.T) {
	for name, tt := range map[string]struct {
		Progress
		want uint64
	}{
		"everything":                    {Progress{Term: 2, TermStart: 5, Commit: 4, WouldCommit: 9, Durable: 9}, 9},
		"only what the leader synced":   {Progress{Term: 2, TermStart: 5, Commit: 4, WouldCommit: 9, Durable: 7}, 7},
		"only what a tag would commit":  {Progress{Term: 2, TermStart: 5, Commit: 4, WouldCommit: 6, Durable: 9}, 6},
		"no entry of an earlier term":   {Progress{Term: 2, TermStart: 5, Commit: 3, WouldCommit: 4, Durable: 9}, 0},
		"nothing that is committed":     {Progress{Term: 2, TermStart: 5, Commit: 9, WouldCommit: 9, Durable: 9}, 0},
		"not the leader's own demotion": {Progress{Term: 2, TermStart: 5, Commit: 3, WouldCommit: 9, Durable: 9, LosesVote: true}, 0},
	} {
		if r, ok := tt.Request(); r.Last.Index != tt.want || ok != (tt.want != 0) {
			t.Errorf("%s: request = %+v, %t; want index %d", name, r, ok, tt.want)
		}
	}
}
