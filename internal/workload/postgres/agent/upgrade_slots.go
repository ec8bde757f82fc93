package agent

import (
	"context"
	"fmt"
	"time"

	"clusd/internal/api/postgres"
	"clusd/internal/workload/postgres/pgclient"
)

// This file lets the consumers of logical slots read all changes before an upgrade. pg_upgrade
// insists on that. They use the floating address, which is gone before the server shuts down.

// consumerTime limits the wait for them. A consumer confirms every 10 s by default.
const consumerTime = 45 * time.Second

const logicalSlots = `pg_replication_slots where slot_type = 'logical' and not temporary`

// closedRules keep all clients out. The open sessions of consumers stay.
const closedRules = "local all all reject\nhost all all all reject\n"

// consumerWait is the state of a primary that has got the order to upgrade.
type consumerWait struct {
	order string       // its ID
	began time.Time    // zero unless clients are kept out
	end   postgres.LSN // of the last change of a client, once none is left
	over  bool
}

func (w *consumerWait) closed() bool { return !w.began.IsZero() }

// awaitConsumers reports whether the primary must keep its role, although the record has an order.
func (s *supervisor) awaitConsumers(ctx context.Context) (waits bool) {
	order, w := s.decoded.Replacement, &s.leader.consumers
	if order == nil || order.Action != postgres.Upgrade || s.programs.Major < firstWithSlots {
		*w = consumerWait{}
		return false
	}
	if w.order != order.ID {
		*w = consumerWait{order: order.ID}
	}
	if w.over {
		return false
	}
	behind, err := s.consumersBehind(ctx, w)
	if w.closed() && time.Since(w.began) > consumerTime {
		_ = s.abandon(ctx, fmt.Sprintf("the consumers of these logical slots have not read all changes within %v: %s", consumerTime, behind)) // the next step repeats it
		return true
	}
	w.over = behind == "" && (err == nil || !w.closed())
	return !w.over
}

// consumersBehind takes the next step, and names the slots that must be waited for.
func (s *supervisor) consumersBehind(ctx context.Context, w *consumerWait) (string, error) {
	active := "select string_agg(slot_name, ', ') from " + logicalSlots + " and active"
	if w.end != 0 {
		active += fmt.Sprintf(" and confirmed_flush_lsn < '%s'", w.end)
	}
	row, err := s.local.Row(ctx, 1, active)
	if err != nil || row[0] == "" {
		return "", err
	}
	if !w.closed() {
		s.log("clients are kept out until the consumers of logical slots have read all changes")
		w.began = time.Now()
		return row[0], s.configure(false)
	}
	if w.end == 0 {
		left, failed := s.local.Row(ctx, 2, `select count(pg_terminate_backend(pid)), pg_current_wal_flush_lsn() from pg_stat_activity
			where backend_type = 'client backend' and usename <> '`+postgres.Role+`'`)
		if err = failed; failed == nil && left[0] == "0" {
			w.end = postgres.ParseLSN(left[1])
		}
	}
	return row[0], err
}

// checkIdleSlots refuses a slot that has unread changes, and no consumer to read them. It decodes a
// temporary copy, so the slot itself does not move.
func (s *supervisor) checkIdleSlots(ctx context.Context, c *pgclient.Session, facts *postgres.ReplaceFacts) error {
	idle, err := c.Rows(ctx, "select slot_name, database from "+logicalSlots+" and not active")
	if err != nil {
		return fmt.Errorf("list the logical slots: %w", err)
	}
	for _, slot := range idle { // the name of a slot has only letters, digits and underscores
		unread, failed := s.queryDatabase(ctx, slot[1], fmt.Sprintf(`select pg_copy_logical_replication_slot('%s', 'clusd_check', true, 'test_decoding');
			select from pg_logical_slot_peek_binary_changes('clusd_check', null, 1, 'skip-empty-xacts', 'on') limit 1`, slot[0]))
		if failed == nil && unread != nil {
			return fmt.Errorf("the logical slot %s has unread changes, and no consumer: start that, or drop the slot", slot[0])
		}
		facts.Notes = append(facts.Notes, "the logical slot "+slot[0]+" has no consumer, so any commit in its database before the stop makes the upgrade fail")
	}
	return nil
}
