package eventhook

import (
	"context"
	"encoding/json"
	"errors"
	"slices"

	"clusd/clusdb/registry"
	"clusd/internal/cluster/alertstore"
)

// The leader records the positions of two events for each receiver: the last one that it has dealt
// with, and the one whose delivery is failing. Only the second outlasts a restart of the cluster.

var errForgotten = errors.New("it was waiting when this node restarted, and later events may be lost too")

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

// record tells the other nodes how far this one has got.
func (s *sender) record(ctx context.Context, done position) {
	err := s.commit(ctx, func(tx *registry.Tx) error {
		delayed, err := tx.Hidden(s.delayRecord())
		if delayed != nil && !decodePosition(delayed).after(done) {
			err = tx.SetHidden(s.delayRecord(), nil)
		}
		return errors.Join(err, tx.SetVolatile(s.positionRecord, done.encode()))
	})
	if err != nil {
		s.Logger.Debug().Err(err).Msg("failed to record the last event; the next leader may send it again")
	}
}

// recordDelay tells later leaders that an event of the cluster waits for another attempt.
func (s *sender) recordDelay(ctx context.Context, e *Event) {
	if e.isOwn() || e.at == s.knownDelay {
		return
	}
	if err := s.commit(ctx, func(tx *registry.Tx) error { return tx.SetHidden(s.delayRecord(), e.at.encode()) }); err != nil {
		s.Logger.Debug().Err(err).Msg("failed to record a waiting event")
		return
	}
	s.knownDelay = e.at
}

func (s *sender) commit(ctx context.Context, change func(*registry.Tx) error) error {
	ctx, cancel := context.WithTimeout(ctx, recordTimeout)
	defer cancel()
	return s.DB.Commit(ctx, registry.Who{}, change)
}

// resume drops the events that an earlier leader has dealt with, because follow may not have seen
// its record yet. It reports a loss if that leader has left an event that is not in the queue.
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
	if !delayed.after(done) || delayed == s.knownDelay {
		return nil
	}
	s.knownDelay = delayed
	s.mu.Lock()
	defer s.mu.Unlock()
	if !slices.ContainsFunc(s.queue, func(e Event) bool { return e.at == delayed }) {
		s.Logger.Warn().Err(errForgotten).Msg("lost an event")
		s.trouble.lose(1, errForgotten)
	}
	return nil
}
