package engine

import (
	"errors"
	"runtime"
	"time"

	"clusd/clusdb"
	"clusd/failover"
	"clusd/resmon"
)

// sweep is what may run on this node though the cluster has not started it here: what earlier runs and incarnations have left, and what the machine
// has started by itself. Each resource is looked for, and stopped if it runs. Owned by the acting goroutine.
type sweep struct {
	left  map[string]*stray // by resource: not proved stopped yet
	queue []string          // of these, in the order in which they get a place
	busy  int               // places that are taken
	blind bool              // search could not read all: nothing starts before it can

	// clean holds the identity under which this process has proved a resource stopped or has started
	// it, or "" for one that was created while the node was active. Only another identity needs a probe.
	clean  map[string]string
	probes map[string]uint64 // number of the last probe that the planner has asked for, by resource

	unproved  bool   // the node waits for its next incarnation, and has not reported the last one stopped
	unchecked uint64 // the incarnation whose EventChecked the planner waits for
	checked   uint64 // the incarnation that has sent it
}

func newSweep() sweep {
	return sweep{left: map[string]*stray{}, clean: map[string]string{}, probes: map[string]uint64{}}
}

// stray is a resource that may run where it should not.
type stray struct {
	runs   bool // it does: it is to be stopped, not looked for
	asked  bool // the monitor is at it
	placed bool // in a place
	held   int  // for how many ticks of stopAgain
	slow   bool // the monitor has not answered within keepsPlace ticks

	identity   string // under which it was last looked for or stopped
	doubt      string // why the probe could not tell whether it runs; "" if it could
	probe      uint64 // number of the planner's probe that it answers; 0 for none
	probeAgain bool   // the planner has asked for a probe since

	reportedBy uint64 // the incarnation that has told the planner of it
	reported   string // the cause that the planner was told

	reason string // why it could not be stopped
	pause  int    // between the last two tries to stop it, in ticks of stopAgain; 0: there was none that failed
	wait   int    // ticks until the next one
}

// perProcessor is how many resources are looked for or stopped at a time for each processor. Each may take a program that is started for that. Of
// thousands at once none would answer in time, and what cannot tell whether it runs is stopped.
const perProcessor = 8

// keepsPlace is for how many ticks one of them keeps its place. One that hangs may do so for minutes, and all disks of a dead server do.
const keepsPlace = 10

// A resource that cannot be stopped is tried again after a tick, and then after twice as many each time. While the node is out of the cluster for it,
// somebody may be stopping it by hand, and waits.
const (
	stopAgain    = time.Second
	mostTicks    = 60
	mostTicksOut = 5
)

// unread stands in left for the resources that could not be read.
const unread = ""

// arrive has everything stopped that runs here before this run of clusd is Up. retry calls it again while not all could be read.
func (x *executor) arrive() {
	x.out = true
	err := x.probe()
	switch {
	case err == nil:
		delete(x.left, unread)
	case x.left[unread] == nil:
		x.e.log.Error().Err(err).Msg("resources not probed: this node stays out of the cluster until it can read them")
		x.left[unread] = &stray{}
	}
	x.cleared()
}

// probe has everything looked for that is not known to be stopped: what the monitor could not stop, which may be of another database than this copy, and
// all resources that this copy knows. Before this node is Up it may be old.
func (x *executor) probe() error {
	for _, id := range x.e.mon.Status().Leftovers {
		x.suspect(id, true)
	}
	err := x.e.read(func(tx *clusdb.Tx) error {
		top, err := tx.OpenKey(clusdb.Root, clusdb.KeyResources)
		if err != nil {
			return err
		}
		for k, err := range tx.SubKeys(top) {
			if err != nil {
				return err
			}
			if !x.isClean(tx, k.Name) {
				x.suspect(k.Name, false)
			}
		}
		return nil
	})
	x.ask()
	if errors.Is(err, clusdb.ErrKeyDeleted) || errors.Is(err, clusdb.ErrNotFound) { // a new copy has no resources yet
		return nil
	}
	return err
}

// search is probe for an incarnation that begins: this copy may know resources by then that it did not know at arrive. retry calls it again while not
// all could be read.
func (x *executor) search() {
	err := x.probe()
	if err != nil && !x.blind {
		x.e.log.Error().Err(err).Msg("not known whether younger resources run here: nothing starts on this node until it can read them")
	}
	x.blind = err != nil
}

// isClean reports whether a resource needs no probe. One whose properties cannot be read does.
func (x *executor) isClean(tx *clusdb.Tx, id string) bool {
	was, known := x.clean[id]
	if !known {
		return false
	}
	r, _, err := Provider(tx, id)
	return err == nil && identity(r.Type, r.Properties) == was
}

func (x *executor) suspect(id string, runs bool) {
	if x.left[id] == nil && (runs || x.runs[id] == nil) {
		x.left[id] = &stray{runs: runs}
		x.queue = append(x.queue, id)
	}
}

// ask has the monitor deal with those who wait for a place, as long as there are any.
func (x *executor) ask() {
	for len(x.queue) > 0 && x.busy < perProcessor*runtime.GOMAXPROCS(0) {
		id := x.queue[0]
		x.queue = x.queue[1:]
		if r := x.left[id]; r != nil && !r.asked {
			r.placed, r.held = true, 0
			x.busy++
			x.inquire(id)
		}
	}
}

// inquire has the monitor deal with a stray now.
func (x *executor) inquire(id string) {
	r, resource := x.left[id], x.resource(id)
	r.asked, r.identity = true, identity(resource.Type, resource.Properties)
	if !r.placed {
		r.held = 0
	}
	kind := resmon.Terminate
	switch _, opened := x.clean[id]; {
	case !r.runs:
		if kind = resmon.Check; opened || r.probe != 0 { // Check keeps the properties of a resource that is open
			x.command(resmon.Configure, resource, failover.Action{})
		}
	case r.probe != 0 && r.pause == 0 && r.doubt == "": // a service that an administrator has started stops in order
		kind = resmon.Offline
	}
	x.command(kind, resource, failover.Action{})
}

// answered notes that the monitor is done with a stray for now.
func (x *executor) answered(r *stray) {
	r.asked = false
	x.vacate(r)
}

// vacate frees the place of a stray.
func (x *executor) vacate(r *stray) {
	if r.placed {
		r.placed = false
		x.busy--
	}
}

// dismiss forgets a stray.
func (x *executor) dismiss(id string) {
	if r := x.left[id]; r != nil {
		x.answered(r)
		delete(x.left, id)
	}
}

// stopAll stops what an incarnation that is over has left running, all at once, as it ran. The guardian does so, too.
func (x *executor) stopAll(inc uint64) {
	x.e.log.Warn().Uint64("incarnation", inc).Int("resources", len(x.runs)).Msg("the run lease is gone, stopping everything")
	x.inc, x.out, x.over = 0, true, inc
	x.given, x.last = map[uint64]failover.Action{}, map[string]uint64{}
	x.row = failover.NewRow()
	for _, r := range x.left {
		r.wait = min(r.wait, 1)
	}
	for id := range x.runs {
		if x.left[id] == nil {
			x.left[id] = &stray{runs: true}
			x.inquire(id)
		}
	}
	x.cleared()
}

// cleared lets the node join: when nothing runs any more or, if the planner can block single
// resources, when only stuck strays are left.
func (x *executor) cleared() {
	switch {
	case !x.out && !x.unproved:
		return
	case len(x.left) == 0:
		x.unproved = false
		x.e.db.ReportStopped(x.over)
		x.e.log.Info().Uint64("incarnation", x.over).Msg("proved that nothing runs")
	case x.out && x.halting == "" && x.plannerKnowsStrays() && x.onlyStuckLeft():
		x.unproved = true
		clear(x.runs) // they are strays from here on
		x.e.db.ReportUnstopped(x.over)
		x.e.log.Warn().Int("resources", len(x.left)).Msg("joining with resources that are not proved stopped")
	default:
		return
	}
	x.out = false
	x.enable()
}

// clear takes an event of a stray.
func (x *executor) clear(ev resmon.Event) {
	r := x.left[ev.Resource]
	switch ev.Kind { //nolint:exhaustive // the others prove nothing
	case resmon.Active:
		x.e.log.Warn().Str("resource", ev.Resource).Str("reason", ev.Reason).Msg("found running where it should not, stopping it")
		r.runs, r.doubt = true, ev.Reason
		x.inquire(ev.Resource)
		return
	case resmon.Stopped:
		x.dismiss(ev.Resource)
		delete(x.runs, ev.Resource)
		x.clean[ev.Resource] = r.identity
		x.reportAbsent(ev.Resource, r)
		if r.probeAgain && !x.out {
			x.beginProbe(ev.Resource)
		}
	case resmon.Progress:
		if r.probe != 0 { // an orderly stop may take its time
			r.held = 0
		}
		return
	case resmon.NotStopped:
		x.answered(r)
		x.complain(ev, r)
		most := mostTicks
		if x.out || x.unproved {
			most = mostTicksOut
		}
		r.pause = min(max(2*r.pause, 1), most)
		r.wait = r.pause
		x.reportStray(ev.Resource, r)
	default:
		return
	}
	x.ask()
	x.cleared()
	x.reportChecked()
	x.goOn()
}

// complain says why a stray cannot be stopped, if it has not said so yet.
func (x *executor) complain(ev resmon.Event, r *stray) {
	if r.pause > 0 && r.reason == ev.Reason {
		return
	}
	r.reason = ev.Reason
	what := "cannot be stopped, and may run on another node, too: stop it by hand, or fix its script or agent"
	switch {
	case x.plannerKnowsStrays():
		what = "cannot be stopped, so it starts on no node: stop it by hand, fix its script or agent, or delete the resource"
	case x.out:
		what = "cannot be stopped: this node stays out of the cluster until you stop it by hand, or fix its script or agent"
	}
	x.e.log.Error().Str("resource", ev.Resource).Str("name", x.resource(ev.Resource).Name).Str("reason", ev.Reason).Msg(what)
}

// retry is called with each tick, and stops again what could not be stopped.
func (x *executor) retry() {
	if a := x.order; a != nil {
		x.order = nil
		x.action(*a)
	}
	if x.left[unread] != nil {
		x.arrive()
	}
	if x.blind {
		x.search()
		x.goOn()
	}
	for id, r := range x.left {
		if r.held++; r.held >= keepsPlace {
			r.slow = r.slow || r.asked
			x.vacate(r)
		}
		if r.wait == 0 {
			continue
		}
		if r.wait--; r.wait == 0 {
			x.queue = append(x.queue, id)
		}
	}
	x.ask()
	x.cleared()
	x.reportStrays()
}
