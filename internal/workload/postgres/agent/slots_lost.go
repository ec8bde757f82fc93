package agent

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"clusd/internal/api/postgres"
)

// This file reports the failover slots that are lost. The primary lists its slots in the comment of
// postgres.Role. So the list reaches every successor with the WAL, and outlasts all restarts.

// slotList is the content of that comment.
type slotList struct{ usable, lost []string }

var slotComment = regexp.MustCompile(`^failover slots: \[([a-z0-9_ ]*)\], lost: \[([a-z0-9_ ]*)\]$`)

// parseSlotList returns an empty list for any other comment.
func parseSlotList(comment string) slotList {
	parts := slotComment.FindStringSubmatch(comment)
	if parts == nil {
		return slotList{}
	}
	return slotList{strings.Fields(parts[1]), strings.Fields(parts[2])}
}

func (l slotList) String() string {
	if len(l.usable)+len(l.lost) == 0 {
		return ""
	}
	return fmt.Sprintf("failover slots: %v, lost: %v", l.usable, l.lost)
}

// next returns the list for the present slots. One that has vanished under a running primary was
// dropped on purpose. One that is missing after a promotion, or is invalid, is lost.
func (l slotList) next(usable, invalid []string, promoted bool) slotList {
	lost := slices.Clone(l.lost)
	for _, name := range l.usable {
		if promoted || slices.Contains(invalid, name) {
			lost = append(lost, name)
		}
	}
	lost = slices.DeleteFunc(lost, func(name string) bool { return slices.Contains(usable, name) })
	slices.Sort(lost)
	return slotList{usable, slices.Compact(lost)}
}

const (
	slotListQuery = `select (select description from pg_shdescription where objoid = to_regrole('` + postgres.Role + `')
			and classoid = 'pg_authid'::regclass),
		array_to_string(array(` + usableSlots + ` order by 1), ' '),
		array_to_string(array(select slot_name from pg_replication_slots where invalidation_reason is not null), ' ')`
	forgetLostSlots = "COMMENT ON ROLE " + postgres.Role + " IS NULL"
)

// listSlots brings the list of a primary up to date, and reports the lost slots.
func (s *supervisor) listSlots(ctx context.Context) error {
	if s.programs.Major < syncMajor {
		return nil
	}
	row, err := s.local.Row(ctx, 3, slotListQuery)
	if err != nil {
		return fmt.Errorf("list the failover slots: %w", err)
	}
	old := parseSlotList(row[0])
	list := old.next(strings.Fields(row[1]), strings.Fields(row[2]), !s.leader.slotsListed)
	if list.String() != old.String() {
		if err = s.commitLocally(ctx, fmt.Sprintf("comment on role %s is '%s'", postgres.Role, list)); err != nil {
			return fmt.Errorf("note the failover slots: %w", err)
		}
	}
	s.leader.slotsListed = true
	var r remarks
	r.add(list.lost, "the failover slot %s is lost, so its consumer misses changes",
		"create the slot again and resynchronize its consumer, or dismiss this in SQL with "+forgetLostSlots)
	s.remark(postgres.SlotLost, r)
	return nil
}
