package mirror

import (
	"context"
	"errors"
	"fmt"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"clusd/internal/witness"
)

// Copy is a prefix of a former leader's log, as a snapshot and the entries after it.
type Copy struct {
	Snapshot *raftpb.Snapshot // Data is the snapshot file
	entries  []*raftpb.Entry
	commit   uint64
	term     uint64 // the highest term in the store
}

var errNoCopy = errors.New("the disk has no copy of the database that is new enough")

// load returns the log that satisfies the tag of a refusal, from the areas of the tag's author.
func (d *disk) load(ctx context.Context, refusal witness.Answer) (*Copy, error) {
	both, err := d.areas(ctx, refusal.TagSlot)
	if err != nil {
		return nil, err
	}
	for _, a := range both {
		c, readErr := a.load(ctx)
		if readErr != nil && !errors.Is(readErr, errNoRecord) {
			return nil, readErr
		}
		if readErr == nil && c.cutAt(refusal.Tag) {
			c.term = refusal.Term
			return c, nil
		}
	}
	return nil, errNoCopy
}

// load reads an area up to its first record that does not verify. Error: errNoRecord.
func (a *area) load(ctx context.Context) (*Copy, error) {
	r := a.records(ctx)
	decode := func(m proto.Message) error {
		content, err := a.read(r)
		if err != nil {
			return err
		}
		return proto.Unmarshal(content, m)
	}
	c := &Copy{Snapshot: &raftpb.Snapshot{}}
	if err := decode(c.Snapshot); err != nil {
		return nil, err
	}
	for {
		batch := &raftpb.Message{}
		if err := decode(batch); errors.Is(err, errNoRecord) {
			return c, nil
		} else if err != nil {
			return nil, err
		}
		if batch.GetIndex() != c.Last().Index {
			return nil, fmt.Errorf("the copy has a gap after entry %d", c.Last().Index)
		}
		c.entries, c.commit = append(c.entries, batch.GetEntries()...), batch.GetCommit()
	}
}

// Last returns the end of the copy.
func (c *Copy) Last() witness.Tag { return c.at(c.base() + uint64(len(c.entries))) }

func (c *Copy) base() uint64 { return c.Snapshot.GetMetadata().GetIndex() }

func (c *Copy) at(index uint64) witness.Tag {
	if index == c.base() {
		return witness.Tag{Term: c.Snapshot.GetMetadata().GetTerm(), Index: index}
	}
	return witness.Tag{Term: c.entries[index-c.base()-1].GetTerm(), Index: index}
}

// cutAt drops the entries after a tag. It reports whether the copy then ends with the tag's entry,
// or is a snapshot that satisfies the tag. A snapshot holds only committed entries.
func (c *Copy) cutAt(tag witness.Tag) bool {
	if tag.Index <= c.base() {
		c.entries = nil
		return c.Last().Compare(tag) >= 0
	}
	c.entries = c.entries[:min(uint64(len(c.entries)), tag.Index-c.base())]
	return c.Last() == tag
}

// Step gives raft the copy, as the former leader would have sent it. last is the end of raft's log.
// The snapshot file must be durable, and raft must get no other message during the call.
//
// The messages have a new term and no sender. So no reply leaves, and no leader can still count on
// the entries that the copy replaces.
func (c *Copy) Step(node *raft.RawNode, last witness.Tag) error {
	s := node.BasicStatus()
	if s.Lead != raft.None || last.Compare(c.Last()) >= 0 {
		return errors.New("this replica no longer needs the copy")
	}
	term := max(s.GetTerm(), c.term, c.Last().Term) + 1
	snapshot := &raftpb.Snapshot{Metadata: c.Snapshot.GetMetadata()}
	if err := node.Step(&raftpb.Message{Type: raftpb.MessageType_MsgSnap.Enum(), Term: &term, Snapshot: snapshot}); err != nil {
		return err
	}
	from := node.BasicStatus().GetCommit()
	if from < c.base() {
		return errors.New("this replica is no member in the copy's snapshot")
	}
	if from >= c.Last().Index {
		return nil
	}
	return node.Step(&raftpb.Message{
		Type: raftpb.MessageType_MsgApp.Enum(), Term: &term, Index: &from, LogTerm: new(c.at(from).Term),
		Entries: c.entries[from-c.base():], Commit: new(min(c.commit, c.Last().Index)),
	})
}
