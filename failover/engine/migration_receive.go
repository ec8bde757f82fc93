package engine

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"time"

	"clusd/failover"
	"clusd/internal/api/control"
	"clusd/internal/api/migration"
	"clusd/internal/cluster/claimindex"
	"clusd/resmon"
)

// This file admits a guest on the target of its ticket, and removes a copy that may not resume.

// reception is the target's part in one ticket. It lasts until the ticket is void, or an Online of
// the resource begins.
type reception struct {
	ticket failover.Ticket
	stage  receptionStage
	cancel context.CancelFunc // ends the question to the source

	guest   json.RawMessage // the source's description
	as      resmon.Resource // the configuration of the Receive command
	command uint64          // the number of that command; 0 before it
	relay   io.Closer       // nil unless a live migration is admitted
}

type receptionStage uint8

// The stages of a reception, in order.
const (
	describing receptionStage = iota // the source was asked
	described                        // the Receive command waits for a probe or a stop
	checking                         // the monitor has the Receive command
	admitted
	refused // the planner was told, and the copy is a discard
)

// description is a source's answer to Describe.
type description struct {
	resource, ticket string
	reply            migration.Reply
	err              error
}

// discard is a received copy that is being terminated.
type discard struct {
	as      resmon.Resource
	command uint64 // the number of the last Terminate
	reason  string // why that has failed; "" if none has
	pause   int    // backoff between attempts, in ticks
	wait    int    // ticks until the next attempt; 0 while one runs
}

// mayHaveCopy reports whether the guest may exist on this node because of the reception.
func (r *reception) mayHaveCopy() bool {
	return r.ticket.Kind == migration.Live && (r.stage == checking || r.stage == admitted)
}

// close ends the question to the source, and the connections from it.
func (r *reception) close() {
	if r.cancel != nil {
		r.cancel()
	}
	if r.relay != nil {
		_ = r.relay.Close() // its connections end in any case
		r.relay = nil
	}
}

// holdsCopy reports whether a probe of a resource could find a received copy.
func (x *executor) holdsCopy(id string) bool {
	r := x.receptions[id]
	return r != nil && r.mayHaveCopy() || x.discards[id] != nil
}

// holdsCopyOf reports whether a received copy has an identity.
func (x *executor) holdsCopyOf(identity string) bool {
	for _, r := range x.receptions {
		if r.mayHaveCopy() && identityOf(&r.as) == identity {
			return true
		}
	}
	return false
}

// receiving reports whether a reload would break a reception. A copy that cannot be terminated does
// not count, because the next process gets it as a stray.
func (x *executor) receiving() bool {
	for _, r := range x.receptions {
		if r.stage < admitted || r.mayHaveCopy() {
			return true
		}
	}
	return len(x.receptionCommands) > 0
}

// followReception makes the reception of a resource agree with its present ticket.
func (x *executor) followReception(ctx context.Context, id string) {
	t, ok := x.ticketOf(id)
	if !ok || x.out {
		return
	}
	if r := x.receptions[id]; r != nil && t != nil && t.ID == r.ticket.ID {
		x.giveReceive(id)
		return
	}
	x.endReception(id)
	if t == nil || t.To != x.place() || t.Stage != failover.TicketAsked {
		return
	}
	r := &reception{ticket: *t}
	x.receptions[id] = r
	if t.Kind == migration.Live && x.e.relay == nil {
		x.refuseReception(id, errNoRelay.Error())
		return
	}
	order := &migration.Order{Step: migration.Describe, Kind: t.Kind, Ticket: t.ID, Peer: x.nodeName(x.e.node)}
	ctx, r.cancel = context.WithCancel(ctx)
	x.calls.Go(func() {
		d := description{resource: id, ticket: t.ID}
		d.reply, d.err = x.e.describe(ctx, t.From.Node, id, order)
		select {
		case x.described <- d:
		case <-ctx.Done():
		}
	})
}

// A question to the source is repeated after an error, as a change of the leader may cause.
const (
	describeTries = 4
	describePause = 500 * time.Millisecond
)

// describe asks the source of a guest what the target must be able to run.
func (e *Engine) describe(ctx context.Context, source uint32, id string, order *migration.Order) (migration.Reply, error) {
	in, err := order.Encode()
	if err != nil {
		return migration.Reply{}, err
	}
	for try := 1; ; try++ {
		out, status, err := e.control(ctx, controlCall{Node: source, Resource: id, Code: control.MigrateGuest, In: in})
		switch {
		case err == nil && status == 0:
			return parseReply(out)
		case err == nil:
			return migration.Reply{}, fmt.Errorf("its present node has answered with error %d", status)
		case try == describeTries || ctx.Err() != nil:
			return migration.Reply{}, fmt.Errorf("its present node could not be asked: %w", err)
		}
		wait(ctx, describePause)
	}
}

// parseReply reads the answer to an order. A refusal is an error.
func parseReply(out []byte) (reply migration.Reply, err error) {
	if err = json.Unmarshal(out, &reply); err != nil {
		return reply, fmt.Errorf("read the answer of its resource type: %w", err)
	}
	if reply.Refusal != "" {
		return reply, errors.New(reply.Refusal)
	}
	return reply, nil
}

// takeDescription continues a reception with the source's answer.
func (x *executor) takeDescription(d description) {
	r := x.receptions[d.resource]
	switch {
	case r == nil || r.ticket.ID != d.ticket || r.stage != describing:
	case d.err != nil:
		x.refuseReception(d.resource, d.err.Error())
	default:
		r.stage, r.guest = described, d.reply.Guest
		x.giveReceive(d.resource)
	}
}

// giveReceive gives the monitor the Receive command of a described guest, unless that must wait.
func (x *executor) giveReceive(id string) {
	r := x.receptions[id]
	if r == nil || r.stage != described {
		return
	}
	waits, err := x.receptionObstacle(id)
	if waits && err == nil {
		return
	}
	var in []byte
	if err == nil {
		t := &r.ticket
		in, err = (&migration.Order{Step: migration.Receive, Kind: t.Kind, Ticket: t.ID, Peer: x.nodeName(t.From.Node), Guest: r.guest}).Encode()
	}
	if err != nil {
		x.refuseReception(id, err.Error())
		return
	}
	r.stage, r.as = checking, x.resource(id)
	r.command = x.command(resmon.Receive, r.as, failover.Action{Input: in})
	x.receptionCommands[r.command] = true
}

// receptionObstacle reports whether a Receive must wait, and returns why it is impossible. It removes
// leftovers, and a probe would remove its copy, so it obeys the same claims as a probe and a start.
func (x *executor) receptionObstacle(id string) (waits bool, err error) {
	const remains = "an earlier copy is not proved stopped on the target: "
	stray, old := x.left[id], x.discards[id]
	switch {
	case x.e.sharesMachine && x.receptions[id].ticket.Kind == migration.Live: // removing the copy would stop the guest
		return false, errors.New("the nodes share one machine, and so one hypervisor")
	case x.runs[id] != nil:
		return false, errors.New("the guest already runs on the target")
	case stray != nil && stray.stuck():
		return false, errors.New(remains + stray.cause())
	case old != nil && old.reason != "":
		return false, errors.New(remains + old.reason)
	case stray != nil || old != nil || x.searchFailed || x.halting != "":
		return true, nil
	}
	err = x.withClaims(func(v *claimindex.View, at claimindex.Site) error {
		waits = v.Beside(id, func(other string) bool { return x.left[other] != nil }) != nil
		found, failed := v.BlocksProbe(id, at)
		if found != nil {
			return errors.New(found.String())
		}
		return failed
	})
	return waits, err
}

// receptionEvent handles an event of a command that a reception or a discard has given.
func (x *executor) receptionEvent(ev resmon.Event) {
	if ev.Kind != resmon.Received && ev.Kind != resmon.Stopped && ev.Kind != resmon.NotStopped {
		return
	}
	delete(x.receptionCommands, ev.Number)
	id := ev.Resource
	if r := x.receptions[id]; r != nil && r.stage == checking && r.command == ev.Number {
		x.admit(id, ev)
	}
	if d := x.discards[id]; d != nil && d.command == ev.Number {
		x.discardEnded(d, ev)
		x.giveReceive(id)
	}
}

// admit opens the relay for a guest that the type has accepted, and tells the planner.
func (x *executor) admit(id string, ev resmon.Event) {
	r := x.receptions[id]
	reply, err := parseReply(ev.Out)
	if ev.Reason != "" {
		err = errors.New(ev.Reason)
	}
	var relay io.Closer
	if err == nil && r.ticket.Kind == migration.Live {
		relay, err = x.e.relay.Accept(r.ticket.ID, r.ticket.From.Node, reply.Socket)
	}
	if err != nil {
		x.refuseReception(id, err.Error())
		return
	}
	r.stage, r.relay = admitted, relay
	x.send(failover.Event{Kind: failover.EventAdmission, Resource: id, Ticket: r.ticket.ID, OK: true})
}

// refuseReception tells the planner that this node cannot receive a guest, or can no longer.
func (x *executor) refuseReception(id, why string) {
	r := x.receptions[id]
	x.endReception(id)
	r.stage, x.receptions[id] = refused, r // so that its ticket does not begin another
	x.send(failover.Event{Kind: failover.EventAdmission, Resource: id, Ticket: r.ticket.ID, Text: why})
}

// haltReceptions withdraws the admissions whose copies the guardian is killing.
func (x *executor) haltReceptions(reason string) {
	for id, r := range x.receptions {
		if r.mayHaveCopy() {
			x.refuseReception(id, "the target has stopped its resources: "+reason)
		}
	}
}

// endReception ends the reception of a resource, if there is one. The relay closes first, so that no
// copy can arrive after the Terminate.
func (x *executor) endReception(id string) {
	r := x.receptions[id]
	if r == nil {
		return
	}
	delete(x.receptions, id)
	r.close()
	if r.mayHaveCopy() || r.stage == checking { // Terminate also interrupts the check
		x.discards[id] = &discard{as: r.as}
		x.terminateCopy(id)
	}
}

// yieldReception leaves a received copy to an Online that begins. The monitor resumes it for an
// Online with its ticket, and stops it for any other. That Online gets the properties of the
// reception, because other ones may name another guest.
func (x *executor) yieldReception(a failover.Action, config *resmon.Resource) {
	if a.Kind != failover.ActionOnline {
		return
	}
	r := x.receptions[a.Resource]
	if r != nil && a.Ticket != nil && a.Ticket.ID == r.ticket.ID && r.mayHaveCopy() {
		r.close()
		delete(x.receptions, a.Resource)
		config.Properties, config.Secrets = r.as.Properties, r.as.Secrets
	}
	x.endReception(a.Resource)
	delete(x.discards, a.Resource) // a repeated Terminate would stop the new run
}

func (x *executor) terminateCopy(id string) {
	d := x.discards[id]
	d.command = x.command(resmon.Terminate, d.as, failover.Action{})
	x.receptionCommands[d.command] = true
}

// discardEnded handles the result of a Terminate of a received copy.
func (x *executor) discardEnded(d *discard, ev resmon.Event) {
	if ev.Kind == resmon.Stopped {
		delete(x.discards, ev.Resource)
		return
	}
	if d.reason != ev.Reason {
		x.e.log.Error().Str("resource", ev.Resource).Str("name", d.as.Name).Str("reason", ev.Reason).
			Msg("failed to remove the paused copy of a guest, retrying")
	}
	d.reason = ev.Reason
	d.pause = min(max(2*d.pause, 1), maxRetryTicks)
	d.wait = d.pause
}

func (x *executor) tickDiscard(id string) {
	d := x.discards[id]
	if d.wait == 0 {
		return
	}
	if d.wait--; d.wait == 0 {
		x.terminateCopy(id)
	}
}
