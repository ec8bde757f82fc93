package checkpoint

import (
	"context"

	"clusd/internal/api/migration"
	"clusd/resmon"
)

// This file follows a guest that arrives by live migration. Its firmware variables and its TPM state
// come with its memory, so no restore may overwrite them. The hypervisor may write them only when
// the guest resumes, so nothing is stored before that.

// resumeKind returns the kind of migration that an Online completes, or migration.None.
func resumeKind(c resmon.Command) migration.Kind {
	if order := migration.OrderFor(migration.Resume, c.In); order != nil {
		return order.Kind
	}
	return migration.None
}

// beginArrival starts a follower that waits for the success of an Online. The caller holds m.mu.
func (m *Monitor) beginArrival(c resmon.Command) {
	ctx, cancel := context.WithCancel(context.Background())
	arrival := make(chan struct{})
	f := &follower{
		id: c.Resource.ID, number: c.Number, cancel: cancel, over: make(chan struct{}), ready: true, arrival: arrival, stamps: map[string]stamp{},
	}
	m.at[f.id] = f
	m.wg.Go(func() {
		defer close(f.over)
		defer cancel()
		select {
		case <-ctx.Done():
			return
		case <-arrival:
		}
		if err := m.keep(ctx, f, true); err != nil && ctx.Err() == nil {
			m.log.Warn().Err(err).Str("resource", f.id).Msg("failed to store the checkpoint files of a migrated guest")
		}
		m.follow(ctx, f)
	})
}

// noteArrival lets a follower begin when its guest has resumed.
func (m *Monitor) noteArrival(e resmon.Event) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if f := m.at[e.Resource]; e.Kind == resmon.Onlined && f != nil && f.arrival != nil {
		close(f.arrival)
		f.arrival = nil
	}
}
