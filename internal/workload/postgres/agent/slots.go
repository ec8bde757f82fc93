package agent

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"

	"clusd/internal/api/postgres"
	"clusd/internal/workload/postgres/pgclient"
	"clusd/internal/workload/postgres/pgwal"
	"clusd/internal/workload/postgres/rule"
	"clusd/resmon/types"
)

// This file keeps the replication slots. A primary has one for each other node. A standby has only
// reserveSlot, and PostgreSQL's copies of the primary's failover slots.

const (
	// reserveSlot keeps the WAL on a standby that the other nodes would need after its promotion:
	// what the primary keeps for them, and what the primary would replay after a rewind. Nobody
	// streams from it, because a node that has diverged moves its slot past the WAL that it needs.
	reserveSlot = "clusd_0"
	// isOwnSlot is the condition for the rows of pg_replication_slots that clusd has created.
	isOwnSlot = `slot_name ~ '^clusd_[0-9]+$'`
	// syncMajor is the first version that can synchronize logical slots.
	syncMajor = 17
	// usableSlots selects the failover slots that a consumer could use, from that version on.
	usableSlots = "select slot_name from pg_replication_slots where failover and not temporary and invalidation_reason is null"
)

// slots is what the loop shares with the inspections.
type slots struct {
	synchronize atomic.Bool                 // this standby has failover slots to copy, or copies to drop
	damaged     atomic.Pointer[rule.Member] // the source whose checksums a copy has found wrong
	unmoved     atomic.Pointer[error]       // why the WAL is not in WALDirectory
}

// slotSettings returns the settings of this node that concern slots.
//
// The consumer of a failover slot gets only WAL that all told standbys have. That is more than a
// commit waits for, and changes in the same reload. So every successor has what the consumer has.
func (s *supervisor) slotSettings() []postgres.Setting {
	if s.programs.Major < syncMajor {
		return nil
	}
	awaited := s.replication.told
	if len(awaited) == 0 && s.leader.leads && s.record != nil {
		awaited = s.record.Standbys
	}
	var names []string
	for _, m := range awaited {
		if p := s.peer(m.Node); p.ID != 0 && m.Node != s.config.node {
			names = append(names, slotOf(p))
		}
	}
	settings := []postgres.Setting{{Name: "synchronized_standby_slots", Value: strings.Join(names, ",")}}
	if s.slots.synchronize.Load() && s.replication.slot != "" {
		return append(settings, []postgres.Setting{{Name: "sync_replication_slots", Value: "on"}, {Name: "hot_standby_feedback", Value: "on"}}...)
	}
	return append(settings, postgres.Setting{Name: "sync_replication_slots", Value: "off"})
}

// forbidsBlindStart reports whether the server would refuse to start without hot_standby.
func (s *supervisor) forbidsBlindStart() bool {
	return s.programs.Major >= 16 && pgwal.HasLogicalSlots(s.dir)
}

// endSlotSync ends the process that copies slots. A promotion waits for it, and it may be waiting
// for a primary that is lost.
func (s *supervisor) endSlotSync(ctx context.Context) {
	if s.slots.synchronize.Load() {
		const end = "select pg_terminate_backend(pid) from pg_stat_activity where backend_type = 'slotsync worker'"
		_, _ = s.local.Rows(ctx, end) // its connection times out at the latest
	}
}

// updateSlots makes a primary keep WAL for the other nodes, and for no former ones. It ends the
// streams to nodes that are down, for which a shutdown would wait.
func (s *supervisor) updateSlots(ctx context.Context, own pgclient.Probe) error {
	if own.Standby {
		return nil
	}
	var names, up []string
	reserve := ""
	for _, p := range s.view.Peers {
		if p.Node == s.config.node {
			continue
		}
		if names = append(names, slotOf(p)); p.Up {
			up = append(up, slotOf(p))
		}
		there := func(m rule.Member) bool { return m.Node == p.Node }
		if !slices.ContainsFunc(s.replication.told, there) || !slices.ContainsFunc(s.record.Standbys, there) {
			reserve = reserveSlot
		}
	}
	_, err := s.local.Rows(ctx, fmt.Sprintf(`select pg_terminate_backend(active_pid) from pg_replication_slots
		where %[3]s and active and slot_name <> all ('{%[2]s}');
		select pg_drop_replication_slot(slot_name) from pg_replication_slots
		where %[3]s and not active and (slot_name <> all ('{%[1]s}') and slot_name <> '%[4]s' or wal_status = 'lost');
		select pg_create_physical_replication_slot(name, true) from unnest('{%[1]s}'::name[]) name
		where name not in (select slot_name from pg_replication_slots)`, strings.Join(names, ","), strings.Join(up, ","), isOwnSlot, reserve))
	if err != nil {
		return fmt.Errorf("update the replication slots: %w", err)
	}
	return nil
}

// keepReserve replaces the slots of a former primary with reserveSlot, or creates that. It yields
// whether the slot holds a file of WAL, and whether there can be logical slots. It copies no slot
// with an xmin, which would hold vacuum back for ever.
const keepReserve = `select pg_drop_replication_slot(slot_name) from pg_replication_slots
	where ` + isOwnSlot + ` and not active and (wal_status = 'lost' or restart_lsn is null) and pg_is_in_recovery();
	select case when oldest is null then pg_create_physical_replication_slot('` + reserveSlot + `', true)::text
		else pg_copy_physical_replication_slot(oldest, '` + reserveSlot + `')::text end
	from (select (select slot_name from pg_replication_slots where ` + isOwnSlot + `
		and xmin is null and catalog_xmin is null order by restart_lsn limit 1) oldest) o
	where not exists (select from pg_replication_slots where slot_name = '` + reserveSlot + `');
	select pg_drop_replication_slot(slot_name) from pg_replication_slots
	where ` + isOwnSlot + ` and not active and slot_name <> '` + reserveSlot + `' and pg_is_in_recovery();
	select pg_last_wal_replay_lsn() - restart_lsn > pg_size_bytes(current_setting('wal_segment_size')), current_setting('wal_level') = 'logical'
	from pg_replication_slots where slot_name = '` + reserveSlot + `'`

// followSlots brings the slots of a streaming standby up to date. It returns the failover slots
// that its promotion would lose.
func (s *supervisor) followSlots(ctx context.Context, local *pgclient.Session, now *situation) (lacking []string, err error) {
	row, err := local.Row(ctx, 2, keepReserve)
	if err != nil {
		return nil, err
	}
	at := slices.IndexFunc(now.View.Peers, func(p types.PeerView) bool { return p.Node == now.Record.Primary.Node && len(p.Addresses) > 0 })
	if at < 0 {
		return nil, errNoPrimary
	}
	primary := s.sessionOn(now.View.Peers[at])
	defer primary.Close()
	if row[0] == "t" {
		if err = advanceReserve(ctx, local, primary); err != nil {
			return nil, err
		}
	}
	if row[1] != "t" || now.Programs.Major < syncMajor {
		s.slots.synchronize.Store(false)
		return nil, nil
	}
	return s.followLogicalSlots(ctx, local, primary)
}

// advanceReserve moves reserveSlot to the oldest slot of the primary, but not past the start of the
// last checkpoint that both servers have.
func advanceReserve(ctx context.Context, local, primary *pgclient.Session) error {
	row, err := primary.Row(ctx, 2, `select least(redo_lsn, (select min(restart_lsn) from pg_replication_slots
		where `+isOwnSlot+` and wal_status <> 'lost')), checkpoint_lsn from pg_control_checkpoint() where not pg_is_in_recovery()`)
	if err != nil {
		return err
	}
	_, err = local.Rows(ctx, fmt.Sprintf(`select pg_replication_slot_advance(slot_name, goal) from pg_replication_slots,
		(select least(pg_lsn(%d), case when pg_last_wal_replay_lsn() <= pg_lsn(%d) then redo_lsn end) goal from pg_control_checkpoint()) g
		where slot_name = '%s' and goal > restart_lsn`, postgres.ParseLSN(row[0]), postgres.ParseLSN(row[1]), reserveSlot))
	return err
}

// followLogicalSlots has PostgreSQL copy the failover slots while there are any. The originals on
// a former primary have the same names, so they must go first.
func (s *supervisor) followLogicalSlots(ctx context.Context, local, primary *pgclient.Session) (lacking []string, err error) {
	row, err := primary.Row(ctx, 1, "select array("+usableSlots+") where not pg_is_in_recovery()")
	if err != nil {
		return nil, err
	}
	wanted := row[0] // the name of a slot has only letters, digits and underscores
	row, err = local.Row(ctx, 2, fmt.Sprintf(`select pg_drop_replication_slot(slot_name) from pg_replication_slots
		where slot_name = any ('%[1]s') and slot_type = 'logical' and not synced and not active and pg_is_in_recovery();
		select exists (select from pg_replication_slots where synced),
			array_to_string(array(select unnest('%[1]s'::name[]) except %[2]s and synced order by 1), ' ')`, wanted, usableSlots))
	if err != nil {
		return nil, err
	}
	s.slots.synchronize.Store(wanted != "{}" || row[0] == "t")
	return strings.Fields(row[1]), nil
}
