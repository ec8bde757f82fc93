package engine

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"clusd/failover"
	"clusd/resmon"
)

// Succession is what this node's next process needs to go on with what runs, as the same incarnation. It is a value.
type Succession struct {
	Incarnation uint64
	Command     uint64                    // the last number that the monitor got
	Report      uint64                    // the last one
	Request     uint64                    // the last one; clients are served on for a moment, so later ones may be spent
	Actions     map[string]uint64         // number of the newest action, by resource
	Ended       map[string]failover.Ended // the last action that ended, by resource
	Runs        map[string]Running        // what was brought online and is not proved stopped, by resource
	Left        []string                  // resources that may run here though they should not, and could not be stopped
}

// Running is a resource that runs on under a successor.
type Running struct {
	Command     uint64 // that brought it online
	Action      uint64 // that the command is of
	Told        bool   // its failure was reported
	Maintenance bool
	Group       string
	Signs       uint32 // of life, as reported last
	Public      string // digest of what its type has published last
	StopTime    uint32 // in milliseconds
	StopVersion uint64
}

// ErrBusy is why a node cannot be handed to a successor now.
var ErrBusy = errors.New("a resource is coming online or going offline")

// yieldPause is between two looks at whether something is under way.
const yieldPause = 5 * time.Millisecond

// Yield ends what this node does for its resources, but not the resources, once nothing is under way. It waits for that until ctx ends:
// then everything goes on as before, and the error is ErrBusy. Run goes on with the rest, until its ctx ends.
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

// succession gives what a successor needs, or nil while a command, a control code or a report is under way.
func (x *executor) succession() *Succession {
	report, reported := x.reports.last()
	if x.inc == 0 || x.busy > 0 || x.halting != "" || !reported || x.answering.Load() > 0 || len(x.given) > 0 || x.blind {
		return nil
	}
	held := false
	x.row.Next(func(failover.Action) bool { held = true; return true }) // goOn has begun what was not held back
	if held {
		return nil // the successor would take it for done
	}
	next := &Succession{
		Incarnation: x.inc, Command: x.next, Report: report, Request: x.e.numbers.Load(), Actions: x.last, Ended: x.row.Ended,
		Runs: map[string]Running{}, Left: slices.Sorted(maps.Keys(x.left)),
	}
	for id, r := range x.runs {
		next.Runs[id] = Running{
			Command: r.local, Action: r.number, Told: r.told, Maintenance: r.maintenance, Group: r.group, Signs: r.signs, Public: r.public,
			StopTime: r.stopTime, StopVersion: r.stopVersion,
		}
	}
	return next
}

// spareRequests are the numbers that a process may give to requests after Yield.
const spareRequests = 1 << 16

// succeed takes over what a former process has left, before Run.
func (x *executor) succeed(f *Succession) {
	x.inc, x.next, x.last = f.Incarnation, f.Command, maps.Clone(f.Actions)
	if x.last == nil {
		x.last = map[string]uint64{}
	}
	maps.Copy(x.row.Ended, f.Ended)
	for id, r := range f.Runs {
		x.runs[id] = &run{
			local: r.Command, number: r.Action, told: r.Told, maintenance: r.Maintenance, group: r.Group, signs: r.Signs, public: r.Public,
			stopTime: r.StopTime, stopVersion: r.StopVersion,
		}
	}
	for _, id := range f.Left {
		x.suspect(id, false)
		x.left[id].reportedBy = f.Incarnation // the planner may have heard of it
	}
	x.reports.inc, x.reports.number = f.Incarnation, f.Report
	x.e.numbers.Store(f.Request + spareRequests)
}

// resume goes on: what runs gets the configuration of now, and is asked whether it does run; what was decided meanwhile is done.
func (x *executor) resume(ctx context.Context) {
	x.e.log.Info().Uint64("incarnation", x.inc).Int("resources", len(x.runs)).Msg("going on with what runs")
	for id := range x.runs {
		x.configure(id)
		x.asked[x.command(resmon.Check, x.resource(id), failover.Action{})] = true
	}
	x.ask()
	x.rescan(ctx)
}

// found takes the answer to resume's question. What did not survive the change of process has failed.
func (x *executor) found(ev resmon.Event) {
	delete(x.asked, ev.Number)
	if r := x.runs[ev.Resource]; r != nil && ev.Kind == resmon.Stopped {
		x.health(resmon.Event{Kind: resmon.Failed, Number: r.local, Resource: ev.Resource, Proved: true, Reason: "it has ended while clusd was replaced"})
	}
}
