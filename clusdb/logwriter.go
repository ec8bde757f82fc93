package clusdb

import (
	"slices"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"golang.org/x/sys/unix"

	"clusd/clusdb/registry"
)

// The raft goroutine never waits for the disk, because heartbeats and lease rounds depend on it.
// It queues writes for the log goroutine (raft's AsyncStorageWrites) and hands over one at a time.
// Entries that arrive during a sync share the next one.

// logWrite is one write of the write-ahead log, or other work that needs the log to itself.
type logWrite struct {
	snapshot  *raftpb.Snapshot  // received; it replaces the log before the entries are appended
	entries   []*raftpb.Entry   // consecutive
	hard      *raftpb.HardState // nil: unchanged
	newTerm   bool              // hard changes the term or the vote
	responses []*raftpb.Message // may be delivered once this write and all earlier ones are durable
	work      func()            // if set, the other fields are not
}

// mustSync reports whether the entries and the state need a sync. A commit index alone does not.
func (w *logWrite) mustSync() bool { return len(w.entries) > 0 || w.newTerm }

// merge adds a later write to w and reports whether that was possible. The result ends with the
// later state, so each entry is followed on disk by a commit index at least as high as its own.
func (w *logWrite) merge(next *logWrite) bool {
	if w.work != nil || next.work != nil || w.snapshot != nil || next.snapshot != nil {
		return false
	}
	if len(w.entries) > 0 && len(next.entries) > 0 && next.entries[0].GetIndex() != w.entries[len(w.entries)-1].GetIndex()+1 {
		return false // a new leader replaces entries
	}
	w.entries = append(w.entries, next.entries...)
	w.responses = append(w.responses, next.responses...)
	w.newTerm = w.newTerm || next.newTerm
	if next.hard != nil {
		w.hard = next.hard
	}
	return true
}

// logQueue is the raft goroutine's view of the log goroutine.
type logQueue struct {
	start chan *logWrite // to the log goroutine
	done  chan struct{}  // from it: current is durable

	current *logWrite // nil: the log goroutine is idle
	started int       // tick at which current was handed over
	waiting []*logWrite
	latest  *raftpb.HardState // of the last queued write
	saved   *raftpb.HardState // of the last finished write
	held    []*raftpb.Message // wait until the term and the vote are durable
}

// maxBacklog limits the messages that wait for a stalled disk. Raft tolerates the loss of others.
const maxBacklog = 4096

func newLogQueue(hard *raftpb.HardState) logQueue {
	return logQueue{start: make(chan *logWrite, 1), done: make(chan struct{}, 1), latest: hard, saved: hard}
}

func sameVote(a, b *raftpb.HardState) bool {
	return a.GetTerm() == b.GetTerm() && a.GetVote() == b.GetVote()
}

// termDurable reports whether the term and the vote that raft acts on are on the disk.
func (q *logQueue) termDurable() bool { return sameVote(q.latest, q.saved) }

// hold keeps back the messages that must wait until the term and the vote are durable, and returns
// the others. Raft would send all at once. An answer to a heartbeat promises nothing, so it does
// not wait: a follower whose disk stalls goes on confirming the rounds of a new leader. Step 2 of
// the proof in lease/DESIGN.md allows that.
func (q *logQueue) hold(messages []*raftpb.Message) []*raftpb.Message {
	if q.termDurable() {
		return messages
	}
	return slices.DeleteFunc(messages, func(m *raftpb.Message) bool {
		waits := m.GetType() != raftpb.MessageType_MsgHeartbeatResp
		if waits && len(q.held) < maxBacklog {
			q.held = append(q.held, m)
		}
		return waits
	})
}

// backlogged reports whether so many responses wait for the disk that no more should be added.
func (q *logQueue) backlogged() bool {
	responses := 0
	for _, w := range q.waiting {
		responses += len(w.responses)
	}
	return responses >= maxBacklog
}

// add queues a MsgStorageAppend.
func (q *logQueue) add(m *raftpb.Message) {
	// The slices are clipped so that merge never appends to memory of raft.
	w := &logWrite{entries: slices.Clip(m.GetEntries()), responses: slices.Clip(m.GetResponses())}
	if !raft.IsEmptySnap(m.GetSnapshot()) {
		w.snapshot = m.GetSnapshot()
	}
	if hard := (&raftpb.HardState{Term: m.Term, Vote: m.Vote, Commit: m.Commit}); !raft.IsEmptyHardState(hard) {
		w.hard, w.newTerm, q.latest = hard, !sameVote(hard, q.latest), hard
	}
	if len(q.waiting) == 0 || !q.waiting[len(q.waiting)-1].merge(w) {
		q.waiting = append(q.waiting, w)
	}
}

// withLog runs f with exclusive access to the write-ahead log, after the writes that are queued,
// and returns its error. The raft goroutine must not call it.
func (n *raftNode) withLog(f func() error) error {
	result := make(chan error, 1)
	w := &logWrite{work: func() { result <- f() }}
	n.post(func() { n.writes.waiting = append(n.writes.waiting, w) })
	select {
	case err := <-result:
		return err
	case <-n.db.done:
		return ErrClosed
	}
}

// startWrite hands the next write to the idle log goroutine. A write that needs no disk is
// finished at once.
func (n *raftNode) startWrite() error {
	q := &n.writes
	w := q.waiting[0]
	q.waiting = slices.Delete(q.waiting, 0, 1)
	q.current, q.started = w, n.ticks
	if w.work != nil || w.snapshot != nil || w.mustSync() {
		q.start <- w
		return nil
	}
	if w.hard != nil {
		n.log.Hard = w.hard
	}
	return n.finishWrite()
}

// logLoop is the log goroutine. It owns log.WAL and log.Hard while it has a write.
func (n *raftNode) logLoop() error {
	for {
		select {
		case <-n.db.done:
			return nil
		case w := <-n.writes.start:
			if err := n.write(w); err != nil {
				return err
			}
			n.writes.done <- struct{}{}
		}
	}
}

// write makes w durable.
func (n *raftNode) write(w *logWrite) error {
	if w.work != nil {
		w.work()
		return nil
	}
	n.db.disks.logWrite.step()
	defer n.db.disks.logWrite.step()
	if w.snapshot != nil {
		// ReceiveSnapshot has made the file durable. The commit index goes no further than the
		// snapshot until the entries after it are saved.
		m := w.snapshot.GetMetadata()
		if s := w.hard; s != nil {
			n.log.Hard = &raftpb.HardState{Term: s.Term, Vote: s.Vote, Commit: new(m.GetIndex())}
		}
		if err := n.log.RecordSnapshot(m); err != nil {
			return err
		}
		n.db.hook("after received mark")
	}
	if w.hard != nil {
		n.log.Hard = w.hard
	}
	if !w.mustSync() {
		return nil
	}
	defer n.db.noteWrite(time.Now())
	n.db.hook("before log append")
	if err := n.log.Persist(w.entries); err != nil {
		return err
	}
	n.db.hook("after log append")
	return nil
}

// finishWrite shows the current write to raft and releases the messages that waited for it.
func (n *raftNode) finishWrite() error {
	q := &n.writes
	w := q.current
	q.current = nil
	if w.hard != nil {
		q.saved = w.hard
	}
	if w.snapshot != nil { // the apply goroutine rebuilds the store from it; after a crash, Open does
		if err := n.log.ApplySnapshot(w.snapshot); err != nil {
			return err
		}
		m := w.snapshot.GetMetadata()
		n.setMembership(m.GetConfState(), m.GetIndex())
		n.queue.push([]registry.Entry{{Install: m}})
	}
	if err := n.log.AddToMemory(w.entries); err != nil {
		return err
	}
	var out []*raftpb.Message
	if q.termDurable() {
		out, q.held = q.held, nil
	}
	for _, m := range w.responses {
		if m.GetTo() == n.log.ID.Copy {
			n.stepLocal(m)
		} else {
			out = append(out, m)
		}
	}
	n.send(out)
	return nil
}

// awaitThaw blocks while the file system of the database is frozen. Badger writes through memory
// maps. A goroutine that blocks in a page fault cannot be preempted, so the next garbage
// collection would stop the whole process, and the leases with it. A goroutine that blocks in a
// system call stops nothing else, and an empty write is such a call.
func (db *DB) awaitThaw() { _, _ = unix.Pwrite(int(db.lock.Fd()), nil, 0) }
