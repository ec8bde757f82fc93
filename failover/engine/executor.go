package engine

import (
	"bytes"
	"context"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"clusd/clusdb/lease"
	"clusd/clusdb/registry"
	"clusd/failover"
	"clusd/internal/api/claims"
	"clusd/internal/api/disks"
	"clusd/internal/api/health"
	"clusd/resmon"
	"clusd/resmon/types"
)

// executor carries out the committed actions for this node and incarnation, and reports their
// results. It is owned by its own goroutine, except for reports, the atomics and the channels.
//
//	    nothing is left: ReportStopped             Up: a new incarnation
//	    or only stuck strays: ReportUnstopped
//	out --------------------------------> cleared ------------------------> acting
//	 ^                                                                        |
//	 +------------------------------------------------------------------------+
//	                          the incarnation is revoked
type executor struct {
	e       *Engine
	reports *reporter
	fenced  atomic.Uint64    // the incarnation that is being fenced
	order   *failover.Action // a fence order that waits for a guardian
	ended   chan uint64      // receives a revoked incarnation from the database's goroutine
	able    chan struct{}    // signals that actions may now be carried out

	yields chan chan *Succession // requests for a reload handover; the answer is nil while work is pending

	leased atomic.Uint64 // the incarnation of the last run lease

	inc   uint64
	next  uint64                     // the last command number given to the monitor
	given map[uint64]failover.Action // actions in progress, by command number
	last  map[string]uint64          // number of the newest action, by resource
	runs  map[string]*run            // resources started here and not proved stopped
	row   failover.Row               // chained actions

	// These two index runs. They may name resources that have stopped since.
	failed     map[string]bool            // resources whose failure was reported
	dependents map[string]map[string]bool // by provider
	ofType     byName
	ofClone    byName

	started claims.Table // the claims with which each resource last started here
	skipped bool         // skipClaimed has ended a probe, and afterSkips has not run since

	late map[string]lateStop // by resource

	migrations
	room   roomMeter
	frozen frozenResources

	halting string // why the guardian is stopping resources; "" if it is not
	sweep
	out    bool            // the node has not joined: no action begins until the sweep is done
	over   uint64          // the incarnation that ended before that
	asked  map[uint64]bool // numbers of the Check commands sent after a reload
	around *nodeInfo       // cached until the next database change

	standby   *standby
	copies    guestCopies
	edited    chan struct{}                   // signals that the readiness should be checked
	readiness chan map[string]health.Obstacle // receives the results

	controls  map[string]bool // records of the control codes already begun
	calls     sync.WaitGroup  // control codes in progress
	answering atomic.Int64    // their count, with the notices in progress

	notified chan failover.Event // receives the ends of notices
	stopped  chan struct{}       // closed when the executor's goroutine ends
}

// run is a resource that may run on this node.
type run struct {
	local       uint64 // the monitor's command number of its Online
	number      uint64 // the action number of its Online
	group       string
	signs       uint32 // the last reported StatusInformation
	told        bool   // its failure was reported
	planned     bool   // the plan has it as Failed or OfflinePending
	maintenance bool
	guest       bool            // it is a virtual machine; as loses its type when the resource is deleted
	shutDown    bool            // as in its facts
	restartWish bool            // as in its facts
	as          resmon.Resource // the configuration that the monitor has
	public      string          // digest of the properties that its type last published
	halted      string          // why the guardian has stopped it; "" when it has not
	progress    time.Time       // when progress was reported last
	stopTime    uint32          // committed by the planner, in milliseconds
	stopVersion uint64          // of stopTime
	configuring uint64          // the monitor's number of the Configure that has passed stopTime on
	work        outsideWork
	serving     serving
	offer       guestOffer
	kept        uint64 // the action number of the last Offline that has left its guest running
}

func newExecutor(e *Engine) *executor {
	return &executor{
		e: e, reports: newReporter(e), ended: make(chan uint64, 1), able: make(chan struct{}, 1), yields: make(chan chan *Succession),
		given: map[uint64]failover.Action{}, last: map[string]uint64{}, runs: map[string]*run{}, asked: map[uint64]bool{}, row: failover.NewRow(),
		late: map[string]lateStop{}, failed: map[string]bool{}, dependents: map[string]map[string]bool{},
		controls: map[string]bool{}, sweep: newSweep(), around: &nodeInfo{node: e.node},
		standby: newStandby(), copies: newGuestCopies(), edited: make(chan struct{}, 1), readiness: make(chan map[string]health.Obstacle),
		migrations: newMigrations(), notified: make(chan failover.Event), stopped: make(chan struct{}),
		room: roomMeter{due: make(chan []string, 1)},
	}
}

func (x *executor) run(ctx context.Context, in *inbox) {
	defer x.calls.Wait()
	defer close(x.stopped)
	defer x.closeMigrations()
	x.removeOldPermits()
	x.e.db.OnRunLease(x.lease)
	if x.inc == 0 {
		x.frozen = newFrozenResources(x.e.mon.Status().Frozen)
		x.arrive()
	} else {
		x.resume(ctx)
	}
	x.askReadiness()
	again := time.NewTicker(sweepTick)
	defer again.Stop()
	for {
		x.afterSkips()
		select {
		case <-ctx.Done():
			return
		case inc := <-x.ended:
			if inc >= x.inc { // otherwise a newer incarnation has begun
				x.stopAll(inc)
			}
		case answer := <-x.yields:
			next := x.succession()
			if answer <- next; next != nil {
				return
			}
		case ev, ok := <-x.e.mon.Events():
			if !ok {
				return
			}
			begun := x.next
			if x.event(ev); x.next == begun {
				x.reports.poke()
			} else { // the chain continues: wait for its next result
				time.AfterFunc(x.reports.chainReportDelay, x.reports.poke)
			}
		case e := <-x.notified:
			x.reportNotified(e)
		case d := <-x.described:
			x.takeDescription(d)
		case <-again.C:
			x.retry()
			x.reviewFrozen()
			x.tickStandby()
			x.reportObstacles()
			x.reportOutside()
			x.reportVerdicts()
			x.tickMigrations(ctx)
			x.tickRoom()
		case obstacles := <-x.readiness:
			x.takeReadiness(obstacles)
		case <-x.able:
			x.applyChanges(ctx, nil, false)
		case <-in.ready:
			changes, lost := in.take()
			x.applyChanges(ctx, changes, lost)
		}
	}
}

// fence stops passing lease renewals to the guardian, if the node can be fenced. When the lease
// expires, the guardian stops what it can. If anything remains, the watchdog fires or the machine
// reboots. A node that cannot be fenced keeps running: the resource stays blocked, and Terminate is
// repeated. The order lasts for the incarnation, but applies only while a resource is blocked.
func (x *executor) fence(a failover.Action) {
	if !x.blocked(a.Place) {
		return
	}
	s := x.e.mon.Status()
	if s.Guardian == 0 {
		x.order = &a
		return
	}
	x.e.log.Error().Str("resource", a.Resource).Str("reason", a.Reason.Considered).Bool("unfenced", s.Unfenced).
		Msg("a resource cannot be stopped: this node has to be fenced")
	if !s.Unfenced {
		x.fenced.Store(x.inc)
	}
}

// blocked reports whether the plan has a resource at this place that cannot be stopped. It returns
// true if the read fails, because the fence order is not repeated.
func (x *executor) blocked(at failover.Place) (is bool) {
	err := x.e.read(func(tx *registry.Tx) error {
		for id := range x.runs {
			l, err := x.e.ViewResource(tx, id)
			if err != nil {
				return err
			}
			is = is || l != nil && l.Blocked != "" && l.At != nil && *l.At == at
		}
		return nil
	})
	if err != nil {
		x.e.log.Error().Err(err).Msg("failed to check whether a resource is blocked")
	}
	return is || err != nil
}

// retire ends an incarnation that was being fenced but could stop all resources after all. The next
// incarnation may run resources again.
func (x *executor) retire() {
	if x.inc != 0 && x.fenced.Load() == x.inc {
		x.stopAll(x.inc)
	}
}

// lease is called by the database with each new end of the run lease.
func (x *executor) lease(inc uint64, until lease.Instant) {
	if until != 0 && x.fenced.Load() == inc {
		return
	}
	x.e.mon.Lease(inc, int64(until)) // 0: stops everything at once
	if until != 0 {
		if x.leased.Swap(inc) != inc {
			x.enable()
		}
		return
	}
	select {
	case <-x.ended: // drop an earlier incarnation
	default:
	}
	x.ended <- inc
}

// enable makes the executor check for actions. Those of a new incarnation may have been committed
// before its lease arrived or the sweep ended, and no further change may follow.
func (x *executor) enable() {
	select {
	case x.able <- struct{}{}:
	default:
	}
}

// number returns the number of the next command. Numbers rise across all incarnations of this
// process.
func (x *executor) number() uint64 {
	x.next = max(x.next+1, x.inc<<20)
	return x.next
}

// command sends a command to the monitor and returns its number.
func (x *executor) command(kind resmon.Kind, r resmon.Resource, a failover.Action) uint64 {
	thaw := x.thawOf(a) // first, because it may give other commands
	number := x.number()
	if a.Kind != "" {
		x.given[number] = a
	}
	x.e.mon.Do(resmon.Command{Number: number, Kind: kind, Resource: r, In: a.Input, Thaw: thaw})
	return number
}

func (x *executor) resource(id string) resmon.Resource {
	r := resmon.Resource{ID: id}
	// Clients can write invalid data to the registry. A partial configuration may still be enough
	// to find and stop the resource.
	err := x.e.read(func(tx *registry.Tx) (err error) { r, err = loadResource(tx, id, x.around); return err })
	if err != nil {
		x.e.log.Error().Err(err).Str("resource", id).Msg("failed to read the whole resource configuration")
	}
	if run := x.runs[id]; run != nil {
		r.Group, r.StopTime = run.group, time.Duration(run.stopTime)*time.Millisecond
	}
	return r
}

// applyChanges handles changes of the database.
func (x *executor) applyChanges(ctx context.Context, changes []*registry.Change, lost bool) {
	x.around.read = false
	if inc, _ := x.e.db.RunLease(); inc != x.inc && inc != x.over && inc != 0 && !x.out {
		x.inc, x.last, x.row, x.controls = inc, map[string]uint64{}, failover.NewRow(), map[string]bool{}
		x.unproved = false
		clear(x.probes)
		x.askReadiness()
		x.search()
		x.recordCopies()
		x.reportStrays()
		x.rescan(ctx)
		return
	}
	if lost {
		x.rescan(ctx)
		for id := range x.runs {
			if !x.out {
				x.configureIfChanged(id)
			}
		}
		return
	}
	edits := newEdits()
	var deleted []string
	for _, c := range changes {
		for i := range c.Ops {
			o := &c.Ops[i]
			switch {
			case o.Kind == registry.VolatileSet:
				x.record(ctx, o.Value.Name, o.Value.Data)
			case o.Kind == registry.VolatileDeleted && strings.HasPrefix(o.Value.Name, resourcesAt): // it was deleted, and is proved stopped
				deleted = append(deleted, strings.TrimPrefix(o.Value.Name, resourcesAt))
			case o.Kind == registry.VolatileDeleted:
				delete(x.controls, o.Value.Name)
			case o.Key != 0 && c.Who.Call != planCall && c.Who.Call != ReportCall:
				edits.add(o)
			}
		}
	}
	x.beginReady()
	for _, id := range deleted {
		x.forget(id)
	}
	for id := range edits.resources { // the change may have made it stoppable
		if r := x.left[id]; r != nil {
			r.wait = min(r.wait, 1)
		}
	}
	if len(edits.resources) > 0 {
		x.askReadiness()
	}
	if !x.out {
		x.reconfigure(edits)
	}
}

// forget closes a deleted resource and drops its state.
func (x *executor) forget(id string) {
	x.endReception(id)
	x.command(resmon.Close, resmon.Resource{ID: id}, failover.Action{})
	delete(x.last, id)
	delete(x.row.Ended, id)
	delete(x.clean, id)
	delete(x.probes, id)
	x.standby.remove(id)
	delete(x.copies.spared, id)
	x.noteProbe(id, health.Obstacle{})
	delete(x.failed, id)
	delete(x.dependents, id)
	x.ofType.remove(id)
	x.ofClone.remove(id)
	x.started.Remove(id)
	if !x.out { // deleting a resource is a way out for one that cannot be stopped
		x.dismiss(id)
	}
}

// rescan reads all records that may concern this node.
func (x *executor) rescan(ctx context.Context) {
	type found struct {
		name string
		data []byte
	}
	var list []found
	err := x.e.read(func(tx *registry.Tx) error {
		for _, at := range []string{actionsAt, controlsAt, fencesAt, resourcesAt, nodesAt, clonesAt} {
			for v, err := range tx.Volatiles(at) {
				if err != nil {
					return err
				}
				list = append(list, found{v.Name, append([]byte(nil), v.Data...)})
			}
		}
		return nil
	})
	if err != nil {
		x.e.log.Error().Err(err).Msg("failed to read pending actions")
	}
	for _, f := range list {
		x.record(ctx, f.name, f.data)
	}
	x.beginReady()
}

// record handles one volatile record.
func (x *executor) record(ctx context.Context, name string, data []byte) {
	var err error
	switch {
	case strings.HasPrefix(name, actionsAt), strings.HasPrefix(name, fencesAt):
		if !x.namedIn(data) {
			return
		}
		var a failover.Action
		if err = decode(name, data, &a); err == nil {
			x.action(a)
		}
	case strings.HasPrefix(name, controlRecord(x.e.node, "")):
		var c controlCall
		if err = decode(name, data, &c); err == nil && c.Incarnation == x.inc && !x.out && !x.controls[name] {
			x.controls[name] = true
			id := strings.TrimPrefix(name, controlRecord(x.e.node, ""))
			x.answering.Add(1)
			x.calls.Go(func() {
				defer x.answering.Add(-1)
				x.e.answer(ctx, id, c)
			})
		}
	case strings.HasPrefix(name, resourcesAt):
		var l failover.ResourceLive
		id := strings.TrimPrefix(name, resourcesAt)
		x.room.noteRecord(data)
		if x.runs[id] != nil || x.namedIn(data) {
			err = decode(name, data, &l)
		}
		if err == nil {
			x.resourceChanged(id, &l)
			x.ticketChanged(ctx, id, l.Ticket)
		}
	case strings.HasPrefix(name, clonesAt):
		var l failover.CloneLive
		if err = decode(name, data, &l); err == nil {
			x.takeNotice(ctx, strings.TrimPrefix(name, clonesAt), l.Transition)
		}
	case name == nodeRecord(x.e.node):
		var l failover.NodeLive
		if err = decode(name, data, &l); err == nil && l.Unchecked {
			x.unchecked = max(x.unchecked, l.Incarnation)
			x.reportChecked()
		}
	}
	if err != nil {
		x.e.log.Error().Err(err).Msg("failed to decode a failover record")
	}
}

// namedIn reports whether a record may hold a failover.Place of this incarnation. Every node gets
// every record, and in a large cluster it would spend most of its time decoding those of others.
func (x *executor) namedIn(record []byte) bool {
	return bytes.Contains(record, strconv.AppendUint([]byte(`"incarnation":`), x.inc, 10))
}

// resourceChanged handles the live record of a resource. l may be empty if the resource does not
// run here and the record does not name this incarnation.
func (x *executor) resourceChanged(id string, l *failover.ResourceLive) {
	_, known := x.clean[id]
	if inc, _ := x.e.db.RunLease(); inc == x.inc && inc != 0 && x.left[id] == nil && !x.searchFailed && !known {
		x.clean[id] = "" // it was created while this node was active
	}
	x.standby.recordChanged(id)
	x.takeProbe(id, l.Probe)
	r := x.runs[id]
	if r == nil {
		return
	}
	r.planned = l.Run == r.number && (l.State == failover.ResourceFailed || l.State == failover.ResourceOfflinePending)
	r.work.planned, r.offer.planned = l.Outside, l.Offer
	r.serving.planned = l.Verdict
	if (l.Maintenance != 0) != r.maintenance {
		r.maintenance = !r.maintenance
		x.configure(id)
	}
	switch {
	case x.out:
	case l.At == nil || *l.At != x.place():
		x.stopMisplaced(id)
	default:
		x.takeStopTime(id, r, l)
	}
}

// action queues a committed action, once. The caller runs beginReady only after all actions of the
// commit are queued, because a later one may cancel a waiting one.
func (x *executor) action(a failover.Action) {
	if a.Place.Node != x.e.node || a.Place.Incarnation != x.inc || x.out {
		return
	}
	if a.Kind == failover.ActionFence {
		x.fence(a)
		return
	}
	if a.Number <= x.last[a.Resource] {
		return
	}
	x.last[a.Resource] = a.Number
	x.row.Add(a)
	if r := x.left[a.Resource]; r != nil && !r.asked && r.pause == 0 {
		x.inquire(a.Resource) // its start waits for the probe
	}
}

// beginReady begins all actions that have nothing left to wait for.
func (x *executor) beginReady() {
	for a, ok := x.row.Next(x.held); ok; a, ok = x.row.Next(x.held) {
		x.begin(a)
	}
}

// held reports whether a start must wait. It waits until a probe has shown whether the resource
// already runs here. It also waits while a failure in its group has not reached the plan, because
// the start may predate the failure. A dependent of the failed resource waits even after that,
// because the planner may cancel its start only later.
func (x *executor) held(a failover.Action) bool {
	if r := x.left[a.Resource]; x.searchFailed || r != nil && r.pause == 0 {
		return true
	}
	for id := range x.failed {
		r := x.runs[id]
		if r == nil || !r.told {
			delete(x.failed, id)
			continue
		}
		if r.group != a.Group || x.last[id] != max(r.number, r.kept) {
			continue
		}
		if !r.planned || slices.ContainsFunc(x.resource(a.Resource).Providers, func(p types.Provider) bool { return p.ID == id }) {
			return true
		}
	}
	return x.awaitsRival(a)
}

// begin passes an action to the monitor.
func (x *executor) begin(a failover.Action) {
	if x.refuse(a) || x.refuseClaimed(a) {
		return
	}
	if a.Kind == failover.ActionOnline {
		x.runs[a.Resource] = &run{number: a.Number, group: a.Group, halted: x.halting, stopTime: a.StopTime}
	}
	r := x.resource(a.Resource)
	if x.refuseOtherMount(a, &r) {
		return
	}
	if r.Clone != nil { // a client's buffer must not pass for a notice
		if a.Input = nil; a.Notice != nil {
			a.Input = x.encodeNotice(r.Clone.Name, "", a.Notice)
		}
	}
	if strings.EqualFold(r.Type, "IP Address") { // nor for this input
		a.Input = nil
		if a.HandedOver {
			a.Input = []byte(types.HandedOver)
		}
	}
	if strings.EqualFold(r.Type, "Physical Disk") { // nor for this one
		a.Input = nil
		if a.Unmounted {
			a.Input = []byte(disks.StayUnmounted)
		}
	}
	a.Input = x.fileServerInput(a, &r)
	var err error
	if a.Input, err = x.guestInput(a, &r); err != nil {
		x.refuseOrder(a, err)
		return
	}
	switch a.Kind { //nolint:exhaustive // no other is given to nodes
	case failover.ActionOnline:
		x.dismiss(a.Resource) // if it is a stuck stray, the planner learns that from the action
		x.setConfiguration(r)
		x.runs[a.Resource].serving.awaited = hasHealthCheck(&r)
		x.clean[a.Resource] = identityOf(&r)
		x.runs[a.Resource].local = x.command(resmon.Online, r, a)
		if a.Ticket != nil { // a received guest resumes with the properties of its reception
			x.configureIfChanged(a.Resource)
		}
	case failover.ActionOffline:
		if run := x.runs[a.Resource]; run != nil {
			run.work.stopped = x.e.wall()
		}
		x.command(resmon.Offline, r, a)
	case failover.ActionTerminate:
		x.terminate(r, a)
	}
}
