package postgresql

import (
	"context"
	"fmt"
	"strings"

	"clusd/internal/api/postgres"
	"clusd/resmon/types"
)

// slots is the state of the replication slots.
type slots struct{}

// slotSettings returns the settings of this node that concern slots.
func (s *supervisor) slotSettings() []postgres.Setting { return nil }

// updateSlots runs in each tick in which the server has answered.
func (s *supervisor) updateSlots(ctx context.Context, p probe) error {
	switch {
	case !p.standby:
		return s.keepSlots(ctx, s.view.Peers)
	case p.streaming && p.slots: // those of its time as a primary
		return s.keepSlots(ctx, nil)
	}
	return nil
}

// keepSlots makes the server keep WAL for the other nodes among peers, and for no former ones. It
// ends the streams to nodes that are down, for which a shutdown would wait.
func (s *supervisor) keepSlots(ctx context.Context, peers []types.PeerView) error {
	var names, up []string
	for _, p := range peers {
		if p.Node != s.config.node {
			names = append(names, slotOf(p))
		}
		if p.Up {
			up = append(up, slotOf(p))
		}
	}
	_, err := s.local.rows(ctx, fmt.Sprintf(`select pg_terminate_backend(active_pid) from pg_replication_slots
		where slot_name ~ '^clusd_\d+$' and active and slot_name <> all ('{%[2]s}');
		select pg_drop_replication_slot(slot_name) from pg_replication_slots
		where slot_name ~ '^clusd_\d+$' and not active and (slot_name <> all ('{%[1]s}') or wal_status = 'lost');
		select pg_create_physical_replication_slot(name, true) from unnest('{%[1]s}'::name[]) name
		where name not in (select slot_name from pg_replication_slots)`, strings.Join(names, ","), strings.Join(up, ",")))
	if err != nil {
		return fmt.Errorf("update the replication slots: %w", err)
	}
	return nil
}
