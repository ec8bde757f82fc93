package engine

import (
	"bytes"
	"context"
	"errors"
	"strconv"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover"
	"clusd/internal/api/migration"
	"clusd/resmon"
)

// This file turns the tickets of actions into orders for a guest, and reports its offers.
// migration_send.go has the rest of the source's part, and migration_receive.go the target's.

// migrations is the executor's state of the migrations from and to this node. Its maps are by
// resource, except for receptionCommands.
type migrations struct {
	sends      map[string]*send
	receptions map[string]*reception
	discards   map[string]*discard

	receptionCommands map[uint64]bool  // the numbers of the commands of receptions and discards
	described         chan description // receives the answers of sources
}

func newMigrations() migrations {
	return migrations{
		sends: map[string]*send{}, receptions: map[string]*reception{}, discards: map[string]*discard{},
		receptionCommands: map[uint64]bool{}, described: make(chan description),
	}
}

// guestOffer says how the guest of a run could migrate.
type guestOffer struct {
	current *migration.Offer // nil until its type has made one; a host of release 0.4.0 never does
	planned *migration.Offer // as in the plan
}

// noteOffer takes the offer of a running guest from an event.
func (x *executor) noteOffer(ev resmon.Event) {
	r := x.runs[ev.Resource]
	if r == nil || ev.Facts == nil || ev.Facts.Migration == nil || ev.Number < r.local {
		return
	}
	if offer := ev.Facts.Migration.Offer; r.offer.current == nil || *r.offer.current != offer {
		r.offer.current = &offer
		x.reportOffer(ev.Resource, r)
	}
}

// reportOffer sends an offer that the plan lacks.
func (x *executor) reportOffer(id string, r *run) {
	if o := r.offer; o.current != nil && (o.planned == nil || *o.planned != *o.current) {
		x.sendOutside(failover.Event{Kind: failover.EventOffer, Resource: id, Number: r.number, Offer: o.current})
	}
}

// guestInput returns the input of an action, which is an order if the action has a ticket. It may
// change r, the configuration for the monitor.
func (x *executor) guestInput(a failover.Action, r *resmon.Resource) ([]byte, error) {
	x.yieldReception(a, r)
	if migration.IsOrder(a.Input) { // a client's buffer must not pass for one
		a.Input = nil
	}
	switch t := a.Ticket; {
	case t != nil && a.Kind == failover.ActionOffline:
		return x.beginSend(a)
	case t != nil:
		return (&migration.Order{Step: migration.Resume, Kind: t.Kind, Ticket: t.ID, Peer: x.nodeName(t.From.Node)}).Encode()
	case a.Kind == failover.ActionOffline && isGuest(r.Type):
		return withOfflineAction(a.Input, r.Properties), nil
	}
	return a.Input, nil
}

// refuseOrder ends an action whose order cannot be given. A guest that should be sent runs on.
func (x *executor) refuseOrder(a failover.Action, err error) {
	x.endSend(a)
	e := failover.Event{Kind: failover.EventResult, Resource: a.Resource, Number: a.Number, Outcome: failover.OutcomeKept, Text: err.Error()}
	if a.Kind == failover.ActionOnline {
		e.Outcome, e.Code = failover.OutcomeFailed, failover.CodeResourceFailed
	} else if r := x.runs[a.Resource]; r != nil {
		r.kept = a.Number
	}
	x.send(e)
	x.row.End(a, false)
}

// nodeName returns the name of a node for messages. It is "" for no node, and after an error.
func (x *executor) nodeName(node uint32) (name string) {
	_ = x.e.read(func(tx *registry.Tx) error {
		key, err := tx.OpenKey(registry.Root, schema.KeyNodes+`\`+strconv.FormatUint(uint64(node), 10))
		if err == nil {
			name, err = tx.String(key, schema.ValNodeName)
		}
		return err
	})
	return short(name)
}

// ticketChanged handles the ticket in a changed record of a resource. t is nil if there is none, or
// if the record does not name this incarnation.
func (x *executor) ticketChanged(ctx context.Context, id string, t *failover.Ticket) {
	if x.sends[id] != nil {
		x.followSend(id)
	}
	if x.receptions[id] != nil || t != nil && t.To == x.place() {
		x.followReception(ctx, id)
	}
}

// ticketOf reads the present ticket of a resource, or nil. A record from the watch may be older than
// one that a rescan has read, and must not end a migration.
func (x *executor) ticketOf(id string) (t *failover.Ticket, ok bool) {
	err := x.e.read(func(tx *registry.Tx) error {
		l, err := peek[failover.ResourceLive](tx, resourceRecord(id))
		if l != nil {
			t = l.Ticket
		}
		return err
	})
	if err != nil { // the next tick tries again
		x.e.log.Error().Err(err).Str("resource", id).Msg("failed to read the ticket of a guest")
	}
	return t, err == nil
}

// tickMigrations runs on each tick. It repeats what has failed or had to wait.
func (x *executor) tickMigrations(ctx context.Context) {
	for id, r := range x.runs {
		x.reportOffer(id, r)
	}
	for id := range x.sends {
		x.tickSend(id)
	}
	for id := range x.receptions {
		x.followReception(ctx, id)
	}
	for id := range x.discards {
		x.tickDiscard(id)
	}
}

// closeMigrations closes all relays and removes all permits.
func (x *executor) closeMigrations() {
	for id := range x.sends {
		x.closeSend(id)
	}
	for _, r := range x.receptions {
		r.close()
	}
}

// abandonMigrations ends the migrations of an ended incarnation. The sweep stops the received copies,
// because the node may not report that it has stopped before they are gone.
func (x *executor) abandonMigrations() {
	x.closeMigrations()
	var copies []string
	for id, r := range x.receptions {
		if r.mayHaveCopy() {
			copies = append(copies, id)
		}
	}
	for id := range x.discards {
		copies = append(copies, id)
	}
	clear(x.receptions)
	clear(x.discards)
	for _, id := range copies {
		if x.left[id] == nil {
			x.left[id] = &stray{runs: true}
			x.inquire(id)
		}
	}
}

// Migrating reports whether a guest migrates from or to this node, or waits for its turn to do so.
// Each phase of a migration has its own time limit. It returns false if the plan cannot be read.
func (e *Engine) Migrating() (is bool) {
	err := e.db.Local(func(tx *registry.Tx) error {
		for v, err := range tx.Volatiles(groupsAt) {
			if err != nil {
				return err
			}
			if !bytes.Contains(v.Data, []byte(`"migration":{`)) { // this spares decoding all other records
				continue
			}
			var l failover.GroupLive
			if err = decode(v.Name, v.Data, &l); err != nil {
				return err
			}
			is = is || l.Migration != nil && (l.Migration.From == e.node || l.Migration.To == e.node)
		}
		return nil
	})
	return is && err == nil
}

// errNoRelay is the reason why a node takes no part in live migrations.
var errNoRelay = errors.New("this node has no relay for live migrations")
