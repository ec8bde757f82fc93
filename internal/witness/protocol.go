// Package witness turns a file, a disk or a blob into a raft voter that has no process. Each node
// answers raft's messages for the witness itself, from records in the shared store. DESIGN.md has
// the protocol and its proof.
package witness

import "cmp"

// Tag is the term and index of a log entry. By raft's log matching it names a whole log.
type Tag struct{ Term, Index uint64 }

// Compare orders tags as raft orders logs in an election.
func (t Tag) Compare(o Tag) int {
	return cmp.Or(cmp.Compare(t.Term, o.Term), cmp.Compare(t.Index, o.Index))
}

// Record is what one replica has told the witness. Each field only grows.
type Record struct {
	Session uint64 // selects the sectors that the replica writes, and is its stamp; see writer
	Term    uint64 // the highest term in which it asked for a vote or wrote a tag
	Tag     Tag    // the last entry that it asked the witness to acknowledge
}

// merge returns the larger value of each field.
func (r Record) merge(o Record) Record {
	if o.Tag.Compare(r.Tag) > 0 {
		r.Tag = o.Tag
	}
	r.Session, r.Term = max(r.Session, o.Session), max(r.Term, o.Term)
	return r
}

// Kind is the kind of a request.
type Kind uint8

// The kinds of request. The last four correspond to raft's messages.
const (
	Look    Kind = iota // read the store
	Probe               // write the own record with a new stamp, which also prepares later writes
	PreVote             // MsgPreVote
	Vote                // MsgVote
	Round               // MsgHeartbeat with a ReadIndex context
	Append              // MsgApp; Progress.Request makes it
)

// Request is a question to the witness.
type Request struct {
	Kind Kind
	Term uint64 // of the message
	Last Tag    // PreVote and Vote: the candidate's last entry. Append: the entry to acknowledge.
}

func (r Request) writes() bool { return r.Kind == Probe || r.Kind == Vote || r.Kind == Append }

// record returns what the request adds to the sender's record.
func (r Request) record() Record {
	switch r.Kind {
	case Vote:
		return Record{Term: r.Term}
	case Append:
		return Record{Term: r.Term, Tag: r.Last}
	case Look, Probe, PreVote, Round:
	}
	return Record{}
}

// Answer is the witness's reply.
type Answer struct {
	Granted bool
	Term    uint64 // the highest term in the store
	Tag     Tag    // the highest tag in the store
	TagSlot int    // the slot that has Tag
}

// answer decides a request from the replica in slot own. The read that gave slots must have begun
// after the request was made, and after its write had returned.
func (r Request) answer(own int, slots []Record) Answer {
	var a Answer
	var others uint64 // the highest term of another replica
	for i, s := range slots {
		a.Term = max(a.Term, s.Term)
		if i != own {
			others = max(others, s.Term)
		}
		if s.Tag.Compare(a.Tag) > 0 {
			a.Tag, a.TagSlot = s.Tag, i
		}
	}
	current := r.Last.Compare(a.Tag) >= 0
	switch r.Kind {
	case PreVote:
		a.Granted = a.Term < r.Term && current
	case Vote:
		a.Granted = a.Term <= r.Term && others < r.Term && current
	case Round, Append:
		a.Granted = a.Term <= r.Term
	case Look, Probe:
	}
	return a
}

// Progress is what a leader knows when it considers writing a tag.
type Progress struct {
	Term        uint64
	TermStart   uint64 // the index of the leader's first entry in Term
	Commit      uint64
	WouldCommit uint64 // the commit index if the witness had acknowledged everything
	Durable     uint64 // the last index on the leader's own disk
	LosesVote   bool   // the log has an unapplied change that takes the leader's vote
}

// Request returns the Append request that would commit the most. It returns false if a tag would
// commit nothing or is not allowed. The limits keep a voter whose log satisfies the tag.
func (p Progress) Request() (Request, bool) {
	index := min(p.WouldCommit, p.Durable)
	if p.LosesVote || index < p.TermStart || index <= p.Commit {
		return Request{}, false
	}
	return Request{Kind: Append, Term: p.Term, Last: Tag{p.Term, index}}, true
}
