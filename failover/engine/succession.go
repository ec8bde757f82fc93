package engine

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"clusd/failover"
	"clusd/internal/api/migration"
	"clusd/resmon"
)

// Succession is the state that a reload hands to the next process, which continues as the same
// incarnation. It is plain data.
type Succession struct {
	Incarnation uint64
	Command     uint64                    // the last command number given to the monitor
	Report      uint64                    // the last report number
	Request     uint64                    // the last request number; the previous process may use a few more
	Actions     map[string]uint64         // number of the newest action, by resource
	Ended       map[string]failover.Ended // the last action that ended, by resource
	Runs        map[string]Running        // resources started here and not proved stopped
	Left        []string                  // strays that could not be stopped
}

// Running is a resource that keeps running across a reload.
type Running struct {
	Command     uint64 // the command number of its Online
	Action      uint64 // the action number of its Online
	Told        bool   // its failure was reported
	Maintenance bool
	Group       string
	Signs       uint32 // the last reported StatusInformation
	Public      string // digest of the properties that its type last published
	StopTime    uint32 // in milliseconds
	StopVersion uint64
	Offer       *migration.Offer // how its guest could migrate
}

// ErrBusy means that the node cannot be handed over now.
var ErrBusy = errors.New("a resource is coming online, going offline or migrating")

// yieldPause is the interval at which Yield checks for pending work.
const yieldPause = 5 * time.Millisecond

// Yield stops the executor as soon as no work is pending, and returns the state for the next
// process. Resources keep running, and the rest of Run continues until its own context ends. If ctx
// ends first, Yield returns ErrBusy and changes nothing.
func (e *Engine) Yield(ctx context.Context) (*Succession, error) {
	for {
		answer := make(chan *Succession, 1)
		select {
		case e.executor.yields <- answer:
		case <-ctx.Done():
			return nil, ErrBusy
		}
		if s := <-answer; s != nil {
			return s, nil
		}
		wait(ctx, yieldPause)
	}
}

// succession returns the handover state, or nil while a command, a control code, a report, a thaw
// or the reception of a guest is pending.
func (x *executor) succession() *Succession {
	report, reported := x.reports.last()
	if x.inc == 0 || x.busy > 0 || x.halting != "" || !reported || x.answering.Load() > 0 || len(x.given) > 0 || x.searchFailed {
		return nil
	}
	if x.receiving() || len(x.frozen) > 0 {
		return nil
	}
	held := false
	// beginReady has begun all actions that are not held.
	x.row.Next(func(failover.Action) bool { held = true; return true })
	if held {
		return nil // the next process would consider the action done
	}
	next := &Succession{
		Incarnation: x.inc, Command: x.next, Report: report, Request: x.e.numbers.Load(), Actions: x.last, Ended: x.row.Ended,
		Runs: map[string]Running{}, Left: slices.Sorted(maps.Keys(x.left)),
	}
	next.Left = append(next.Left, slices.Sorted(maps.Keys(x.discards))...)
	for id, r := range x.runs {
		next.Runs[id] = Running{
			Command: r.local, Action: r.number, Told: r.told, Maintenance: r.maintenance, Group: r.group, Signs: r.signs, Public: r.public,
			StopTime: r.stopTime, StopVersion: r.stopVersion, Offer: r.offer.current,
		}
	}
	return next
}

// spareRequests is how many request numbers the previous process may still use after Yield.
const spareRequests = 1 << 16

// succeed restores the state that the previous process handed over. It is called before Run.
func (x *executor) succeed(f *Succession) {
	x.inc, x.next, x.last = f.Incarnation, f.Command, maps.Clone(f.Actions)
	if x.last == nil {
		x.last = map[string]uint64{}
	}
	maps.Copy(x.row.Ended, f.Ended)
	for id, r := range f.Runs {
		x.runs[id] = &run{
			local: r.Command, number: r.Action, told: r.Told, maintenance: r.Maintenance, group: r.Group, signs: r.Signs, public: r.Public,
			stopTime: r.StopTime, stopVersion: r.StopVersion, offer: guestOffer{current: r.Offer},
		}
		if r.Told {
			x.failed[id] = true
		}
	}
	for _, id := range f.Left {
		x.suspect(id, false)
		x.left[id].reportedBy = f.Incarnation // the planner may have heard of it
	}
	x.reports.inc, x.reports.number = f.Incarnation, f.Report
	x.e.numbers.Store(f.Request + spareRequests)
}

// resume continues after a reload. It reconfigures and checks each running resource, and carries
// out the actions committed meanwhile.
func (x *executor) resume(ctx context.Context) {
	x.e.log.Info().Uint64("incarnation", x.inc).Int("resources", len(x.runs)).Msg("taking over running resources after a reload")
	for id := range x.runs {
		x.configure(id)
		x.asked[x.command(resmon.Check, x.resource(id), failover.Action{})] = true
	}
	x.ask()
	x.rescan(ctx)
	x.standby.distrustAll()
}

// found handles the result of a Check sent by resume. A resource that stopped during the reload has
// failed.
func (x *executor) found(ev resmon.Event) {
	delete(x.asked, ev.Number)
	if r := x.runs[ev.Resource]; r != nil && ev.Kind == resmon.Stopped {
		x.health(resmon.Event{Kind: resmon.Failed, Number: r.local, Resource: ev.Resource, Proved: true, Reason: "it stopped while clusd was reloading"})
	}
}
