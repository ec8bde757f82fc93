package engine

import (
	"bytes"
	"cmp"
	"errors"
	"strconv"
	"strings"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover"
	"clusd/internal/api/migration"
)

// This file describes the migrations and saves of groups for the front ends.

// MigratedGroups returns the IDs of the groups that have a migration, or the result of one.
func MigratedGroups(tx *registry.Tx) (ids []string, err error) {
	prefix := groupRecord("")
	for v, err := range tx.Volatiles(prefix) {
		if err != nil {
			return nil, err
		}
		if bytes.Contains(v.Data, []byte(`"migration":{`)) || bytes.Contains(v.Data, []byte(`"migrated":{`)) {
			ids = append(ids, strings.TrimPrefix(v.Name, prefix))
		}
	}
	return ids, nil
}

// MigrationOf returns the status of a group, given its live state and the IDs of its resources. It
// reads nothing for a settled group that has never migrated.
func MigrationOf(tx *registry.Tx, g *failover.GroupLive, members []string) (status migration.Status, err error) {
	var guests []guestRecords
	if g.Migration != nil || g.State == failover.GroupPending {
		if guests, err = ticketHolders(tx, members); err != nil {
			return status, err
		}
	}
	m := migrationOrSave(g, guests)
	if m == nil && g.Migrated == nil {
		return status, nil
	}
	nodes, errNodes := schema.Nodes(tx)
	p, errPlan := peek[plan](tx, planRecord)
	if err = errors.Join(errNodes, errPlan); err != nil {
		return status, err
	}
	name := func(id uint32) string { return nameAmong(nodes, id) }
	clock := &wallClock{tx: tx, entries: cmp.Or(p, &plan{}).History}
	if m != nil {
		status.Migration = &migration.Progress{
			Kind: m.Kind, Phase: m.Phase, From: name(m.From), To: name(m.To), Percent: percentSent(guests), Since: clock.at(m.Since),
		}
	}
	if r := g.Migrated; r != nil {
		status.Last = &migration.Result{
			ID: strconv.FormatInt(int64(r.At), 10), Kind: r.Kind, From: name(r.From), To: name(r.To), Time: clock.at(r.At),
			Failure: r.Failure, Cancelled: r.Cancelled, Reboots: r.Reboots,
		}
	}
	return status, clock.err
}

// nameAmong returns the name of a node, or "" for NodeNone.
func nameAmong(nodes []schema.Node, id uint32) string {
	for _, n := range nodes {
		if n.ID == id {
			return n.Name
		}
	}
	if id == failover.NodeNone {
		return ""
	}
	return "node " + strconv.FormatUint(uint64(id), 10) // it was evicted
}

// guestRecords holds the records of a resource that has a ticket.
type guestRecords struct {
	live   *failover.ResourceLive
	status Status
}

func ticketHolders(tx *registry.Tx, members []string) (guests []guestRecords, err error) {
	for _, id := range members {
		live, err := peek[failover.ResourceLive](tx, resourceRecord(id))
		if err != nil {
			return nil, err
		}
		if live == nil || live.Ticket == nil {
			continue
		}
		status, err := peek[Status](tx, statusRecord(id))
		if err != nil {
			return nil, err
		}
		guests = append(guests, guestRecords{live, *cmp.Or(status, &Status{})})
	}
	return guests, nil
}

// migrationOrSave returns the migration of a group, a save in the form of one, or nil.
func migrationOrSave(g *failover.GroupLive, guests []guestRecords) *failover.Migration {
	if g.Migration != nil {
		return g.Migration
	}
	for _, guest := range guests {
		if t := guest.live.Ticket; t.Stage == failover.TicketSending && t.To.Node == failover.NodeNone {
			return &failover.Migration{Kind: t.Kind, Phase: migration.Sending, From: t.From.Node, Since: guest.live.Since}
		}
	}
	return nil
}

// percentSent returns the mean progress of some guests.
func percentSent(guests []guestRecords) (sum uint32) {
	for i := range guests {
		sum += PercentSent(guests[i].live.Ticket, &guests[i].status)
	}
	return sum / uint32(max(len(guests), 1))
}

// PercentSent returns how much of its memory a guest has sent for a ticket, which may be nil. status
// is the latest report of the guest's host.
func PercentSent(t *failover.Ticket, status *Status) uint32 {
	const all = 100
	switch {
	case t == nil:
		return 0
	case t.Stage == failover.TicketSent, t.Stage == failover.TicketResuming:
		return all
	case t.Stage != failover.TicketSending, status.Facts == nil, status.Facts.Migration == nil:
		return 0
	case t.From != failover.Place{Node: status.Node, Incarnation: status.Incarnation}:
		return 0
	}
	return min(status.Facts.Migration.Percent, all)
}

// Saved reports whether a guest runs nowhere, and would continue from the memory on its disk.
func Saved(l *failover.ResourceLive) bool {
	return l.Ticket != nil && l.Ticket.Stage == failover.TicketSent && l.Ticket.Kind == migration.Quick
}
