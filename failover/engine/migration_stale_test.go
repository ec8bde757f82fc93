package engine

import (
	"errors"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"clusd/clusdb/registry"
	"clusd/failover"
	"clusd/failover/engine/fakemon"
	"clusd/internal/api/migration"
	"clusd/resmon"
	"clusd/resmon/types"
)

// This file tests that what remains of one migration does not affect the next run or migration.

// A guest boots on a target that has failed to remove its copy. No later attempt stops that run.
func TestBootEndsDiscard(t *testing.T) {
	withGuest(t, func(w *guestWorld) {
		w.holdSend(fakemon.Behaviour{Forced: true})
		w.fault("terminate", fakemon.Behaviour{Fail: true})
		w.source.mon.Release()
		w.ended(w.target)
		w.wantSteps("close", "close, terminate, boot")
		w.fault("terminate", fakemon.Behaviour{})
		time.Sleep(10 * sweepTick)
		w.wantSteps("", "")
		if !slices.Contains(w.target.mon.Running(), "vm") {
			w.t.Error("the guest has stopped")
		}
	})
}

// A node that lags may see the next ticket without having seen the last one end.
func TestReplacedTicket(t *testing.T) {
	withGuest(t, func(w *guestWorld) {
		w.holdSend(stays)
		l := w.guest()
		l.Ticket = &failover.Ticket{ID: "1-1-99", Kind: migration.Live, Stage: failover.TicketAsked, From: l.Ticket.From, To: l.Ticket.To}
		w.must(w.source.db.Commit(w.t.Context(), w.who, func(tx *registry.Tx) error { return put(tx, resourceRecord("vm"), l) }))
		w.wantSteps("", "close, terminate, receive, accept from 1 for /hypervisor")
		if o := w.order(migration.Receive); o.Ticket != l.Ticket.ID || w.permitted() {
			w.t.Errorf("received %+v; permitted: %t", o, w.permitted())
		}
	})
}

// receiver returns an executor without a database. Its live reception of "vm" is in a stage, with
// the ticket "present" and the command 7.
func receiver(t *testing.T, stage receptionStage) (*executor, *fakemon.Monitor) {
	t.Helper()
	mon := fakemon.New(nil, nil)
	t.Cleanup(func() { _ = mon.Stop(t.Context()) })
	x := &executor{e: &Engine{mon: mon}, reports: new(reporter), migrations: newMigrations()}
	x.receptions["vm"] = &reception{
		ticket: failover.Ticket{ID: "present", Kind: migration.Live}, stage: stage, command: 7,
		as: resmon.Resource{ID: "vm", Properties: resmon.Properties{"Domain": "received"}},
	}
	return x, mon
}

// A failure ends a reception only if it answers the question or the command that is awaited.
func TestStaleAnswersToReception(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		stage, want receptionStage
		ticket      string // of a description
		command     uint64 // of an event
	}{
		{stage: describing, ticket: "present", want: refused},
		{stage: describing, ticket: "earlier", want: describing},
		{stage: admitted, ticket: "present", want: admitted},
		{stage: checking, command: 7, want: refused},
		{stage: checking, command: 6, want: checking},
		{stage: admitted, command: 7, want: admitted},
	} {
		x, _ := receiver(t, test.stage)
		if test.ticket != "" {
			x.takeDescription(description{resource: "vm", ticket: test.ticket, err: errors.New("it failed")})
		} else {
			x.receptionEvent(resmon.Event{Kind: resmon.Received, Resource: "vm", Number: test.command, Reason: "it failed"})
		}
		if got := x.receptions["vm"].stage; got != test.want {
			t.Errorf("%+v: the stage is %d", test, got)
		}
	}
}

// Only the result of its own Terminate proves that a copy is gone.
func TestStaleAnswerToDiscard(t *testing.T) {
	t.Parallel()
	x, mon := receiver(t, checking)
	x.endReception("vm")
	x.receptionEvent(resmon.Event{Kind: resmon.Stopped, Resource: "vm", Number: 7})
	if !x.holdsCopy("vm") {
		t.Error("the end of the Receive has ended the discard")
	}
	x.receptionEvent(<-mon.Events())
	if x.holdsCopy("vm") {
		t.Error("the Terminate has not ended the discard")
	}
}

// Only an Online with the ticket of a copy takes it over. Any other has it terminated first.
func TestCopyNeedsItsTicket(t *testing.T) {
	t.Parallel()
	for ticket, resumes := range map[*failover.Ticket]bool{{ID: "present"}: true, {ID: "earlier"}: false, nil: false} {
		x, mon := receiver(t, admitted)
		var config resmon.Resource
		x.yieldReception(failover.Action{Kind: failover.ActionOnline, Resource: "vm", Ticket: ticket}, &config)
		if (config.Properties != nil) != resumes || (len(mon.Done()) == 0) != resumes || x.holdsCopy("vm") {
			t.Errorf("with %+v: %+v after %+v; it holds a copy: %t", ticket, config, mon.Done(), x.holdsCopy("vm"))
		}
	}
}

// The end of an earlier action leaves a send alone, and the offer of an earlier run is ignored.
func TestStaleEventsOnSource(t *testing.T) {
	t.Parallel()
	facts := &types.Facts{Migration: &migration.Facts{}}
	for number, counts := range map[uint64]bool{6: false, 7: true} {
		r := &run{local: 7, offer: guestOffer{planned: &facts.Migration.Offer}}
		x := &executor{reports: new(reporter), runs: map[string]*run{"vm": r}, migrations: newMigrations()}
		x.sends["vm"] = &send{action: 7, permit: filepath.Join(t.TempDir(), "permit")}
		x.endSend(failover.Action{Resource: "vm", Number: number})
		x.noteOffer(resmon.Event{Resource: "vm", Number: number, Facts: facts})
		if (x.sends["vm"] == nil) != counts || (r.offer.current != nil) != counts {
			t.Errorf("number %d: the send is %+v, and the offer %+v", number, x.sends["vm"], r.offer.current)
		}
	}
}
