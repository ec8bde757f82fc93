package eventhook

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"slices"

	"clusd/clusdb/registry"
	"clusd/internal/cluster/alertstore"
)

// The leader records the positions of two events for each receiver: the last one that it has dealt
// with, and the one whose delivery is under way or failing. Only the second outlasts a restart of
// the cluster. With it goes a backlog of the waiting announcements.

const maxBacklog = 32 // events

var errForgotten = errors.New("it was waiting when this node restarted, and later events may be lost too")

// backlog is valid while the record of the delay has its position. An earlier release changes only
// that record.
type backlog struct {
	Delayed    position    `json:"delayed"`
	Deliveries []*delivery `json:"deliveries"`
	Partial    bool        `json:"partial,omitempty"` // further events were waiting
}

func (p position) encode() []byte {
	data, _ := json.Marshal(p) // numbers cannot fail
	return data
}

// decodePosition returns the zero position for invalid data.
func decodePosition(data []byte) (p position) {
	_ = json.Unmarshal(data, &p)
	return p
}

func (s *sender) delayRecord() string { return alertstore.DelayRecord(s.receiver.Load().Name) }

func (s *sender) backlogRecord() string { return alertstore.BacklogRecord(s.receiver.Load().Name) }

// record tells the other nodes how far this one has got.
func (s *sender) record(ctx context.Context, done position) {
	err := s.commit(ctx, func(tx *registry.Tx) error {
		delayed, err := tx.Hidden(s.delayRecord())
		if delayed != nil && !decodePosition(delayed).after(done) {
			err = s.writeDelay(tx, s.waiting())
		}
		return errors.Join(err, tx.SetVolatile(s.positionRecord, done.encode()))
	})
	if err != nil {
		s.Logger.Debug().Err(err).Msg("failed to record the last event; the next leader may send it again")
	}
}

// waiting returns the backlog of the queue. It has the announcements, and the mails that some
// recipients have got.
func (s *sender) waiting() (b backlog) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for i := range s.queue {
		e := &s.queue[i]
		d := s.begun[e.ID]
		if len(b.Deliveries) < maxBacklog && (e.Problem != "" || d != nil && d.Done != nil) {
			b.Deliveries = append(b.Deliveries, s.begin(e))
		}
	}
	if b.Deliveries != nil {
		b.Delayed = b.Deliveries[0].At
	}
	b.Partial = len(b.Deliveries) < len(s.queue)
	return b
}

// writeDelay deletes both records if no event is delayed.
func (s *sender) writeDelay(tx *registry.Tx, b backlog) error {
	if b.Delayed == (position{}) {
		return errors.Join(tx.SetHidden(s.delayRecord(), nil), tx.SetHidden(s.backlogRecord(), nil))
	}
	data, err := json.Marshal(b)
	if err != nil {
		return err
	}
	return errors.Join(tx.SetHidden(s.delayRecord(), b.Delayed.encode()), tx.SetHidden(s.backlogRecord(), data))
}

// recordDelay tells later leaders that an event of the cluster waits for an attempt.
func (s *sender) recordDelay(ctx context.Context, e *Event) {
	if e.isOwn() {
		return
	}
	b := s.waiting()
	b.Delayed = e.at
	data, err := json.Marshal(b)
	if err != nil || bytes.Equal(data, s.recorded) {
		return
	}
	if err = s.commit(ctx, func(tx *registry.Tx) error { return s.writeDelay(tx, b) }); err != nil {
		s.Logger.Debug().Err(err).Msg("failed to record a waiting event")
		return
	}
	s.knownDelay, s.recorded = e.at, data
}

func (s *sender) commit(ctx context.Context, change func(*registry.Tx) error) error {
	ctx, cancel := context.WithTimeout(ctx, recordTimeout)
	defer cancel()
	return s.DB.Commit(ctx, registry.Who{}, change)
}

// resume drops the events that an earlier leader has dealt with, because follow may not have seen
// its record yet. It queues that leader's backlog, and reports a loss if further events were
// waiting that this node lacks.
func (s *sender) resume(tx *registry.Tx) error {
	data, err := tx.Volatile(s.positionRecord)
	if err != nil && !errors.Is(err, registry.ErrNotFound) {
		return err
	}
	done := decodePosition(data)
	s.dropUpTo(done)
	if data, err = tx.Hidden(s.delayRecord()); err != nil {
		return err
	}
	delayed := decodePosition(data)
	if !delayed.after(done) || !delayed.after(s.finished) || delayed == s.knownDelay {
		return nil
	}
	if data, err = tx.Hidden(s.backlogRecord()); err != nil {
		return err
	}
	s.knownDelay = delayed
	var b backlog
	if json.Unmarshal(data, &b) != nil || b.Delayed != delayed {
		b = backlog{Partial: true}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if b.Partial && !slices.ContainsFunc(s.queue, func(e Event) bool { return e.at == delayed }) {
		s.Logger.Warn().Err(errForgotten).Msg("lost an event")
		s.trouble.lose(1, errForgotten)
	}
	for _, d := range b.Deliveries {
		s.restoreLocked(d)
	}
	return nil
}

func (s *sender) restoreLocked(d *delivery) {
	d.Event.at = d.At
	if known := s.begun[d.Event.ID]; known != nil {
		known.Done = slices.Compact(slices.Sorted(slices.Values(append(known.Done, d.Done...))))
	} else {
		s.begun[d.Event.ID] = d
	}
	at, queued := slices.BinarySearchFunc(s.queue, d.At, func(e Event, p position) int { return slices.Compare(e.at[:], p[:]) })
	if !queued {
		s.queue = slices.Insert(s.queue, at, d.Event)
	}
}
