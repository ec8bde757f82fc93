package guard

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"sync"
	"time"

	"golang.org/x/sys/unix"
	"google.golang.org/protobuf/encoding/protojson"

	"clusd/resmon/link"
	"clusd/resmon/pb"
	"clusd/resmon/scope"
)

// lastTries limits the stop attempts after clusd has died. freshTime is the time allowed for one
// attempt, even if the lease is shorter. maxFreshHosts limits the concurrent fresh hosts. hungTime
// is how long to wait for a killed process to exit.
const (
	lastTries     = 5
	freshTime     = 10 * time.Second
	maxFreshHosts = 8
	hungTime      = time.Second
)

// stopAll stops every resource of the journal by force, including those that are suspended or are
// stopping cleanly. It waits for slow stops of outside work.
func (g *guardian) stopAll(reason string, deadline int64) []Result {
	g.mu.Lock()
	g.doomAll()
	g.mu.Unlock()
	return g.stopDoomed(reason, deadline)
}

// stopDoomed is stopUnspared, but waits for slow stops of outside work.
func (g *guardian) stopDoomed(reason string, deadline int64) []Result {
	g.mu.Lock()
	entries := len(g.unspared())
	g.mu.Unlock()
	results := g.stopUnspared(reason, deadline)
	if len(results) >= entries {
		return results
	}
	g.awaitStops()
	return append(slices.DeleteFunc(results, unproved), g.stopUnspared(reason, g.deadline())...)
}

// stopUnspared stops by force the resources that are neither suspended nor stopping cleanly, and
// returns the results. A resource that is not proved stopped by the deadline fences the node, and
// stays in the journal.
func (g *guardian) stopUnspared(reason string, deadline int64) []Result {
	g.mu.Lock()
	until := g.lease.Until
	g.mu.Unlock()
	// First, because any later step may hang; fence checks whether it is still needed.
	time.AfterFunc(remaining(max(deadline, until)), g.fence)
	if left := remaining(until) - shutdownAhead; left > 0 {
		time.AfterFunc(left, g.shutDownMounts) // likewise
	} else {
		g.shutDownMounts()
	}
	g.stops.Lock()
	defer g.stops.Unlock()
	begun := Now()
	p := g.beginPurge(reason, deadline)
	proved, err := g.stopInHosts(p, deadline)
	if err != nil {
		g.log("warn", "a resource host hangs, so the suspended and stopping resources are killed too", map[string]string{"error": err.Error()})
		g.mu.Lock()
		g.doomAll()
		g.mu.Unlock()
		p = g.beginPurge(reason, deadline)
		p.spareStops() // none goes on, so this spares no host
	}
	entries := p.entries
	// No host may start anything after this. Kill the processes that the types failed to stop in
	// time now, because on a busy machine a fresh host may only start after the deadline. Kill them
	// again once the hosts are dead. The wait for that is bounded, because a host may be blocked on
	// a device.
	for _, wait := range []time.Duration{0, min(time.Second, remaining(deadline)/2)} {
		g.killUnspared(p, wait)
	}
	killed := slices.DeleteFunc(g.reaper.alive(), func(pid int) bool { return slices.Contains(p.sparedProcesses(), pid) })
	g.killOrphans(entries, deadline)
	results := g.stopEach(entries, proved, g.dead(killed), deadline)
	g.removeScopes(p)
	g.mu.Lock()
	left := len(g.unspared())
	g.stopping, g.killed = false, killed
	// Under the lock, so that clusd cannot apply these results to resources that it starts later.
	if g.clusd != nil {
		_ = g.clusd.Notify(OpEnded, Ended{reason, results}) // the loop notices a lost clusd
	}
	g.mu.Unlock()
	text := "stopped everything"
	if len(p.spared) > 0 {
		text = "stopped the resources that are neither suspended nor stopping cleanly"
	}
	fields := map[string]string{
		"reason": reason, "resources": fmt.Sprint(len(entries)), "left": fmt.Sprint(left),
		"took": time.Duration(Now() - begun).String(), "before_deadline": remaining(deadline).String(),
	}
	if i := slices.IndexFunc(results, unproved); i >= 0 {
		fields["error"] = "resource " + results[i].ID + ": " + results[i].Reason
	}
	g.logOnce("warn", text, fmt.Sprint(reason, len(entries), left), fields)
	return results
}

// killOrphans kills processes that escaped their cgroup, before fresh hosts start anything. The
// wait is bounded so that a process blocked on I/O cannot use up the stop deadline.
func (g *guardian) killOrphans(entries []Entry, deadline int64) {
	ctx, cancel := context.WithTimeout(context.Background(), max(min(hungTime, remaining(deadline)/4), minStep))
	defer cancel()
	g.orphans, g.unseen = g.root.KillOrphans(ctx, g.reaper.alive, idsOf(entries)...)
	var lost []*scope.Scope
	for _, e := range entries {
		if e.lost != nil {
			lost = append(lost, e.lost)
		}
	}
	if len(lost) == 0 {
		return
	}
	_ = g.killLost(ctx, lost...)
	// A hung process may be unrelated, so it is no reason to fence the node.
	_ = scope.AwaitDying(ctx)
	for i, e := range entries {
		if e.lost != nil && e.lost.FoundNone() { // this scan has cleared the entry
			entries[i].lost = nil
		}
	}
}

// killLost kills the processes that carry the tags of the given scopes. It returns when ctx ends,
// even if the scan hangs: reading the environment of any process on the machine can block for as
// long as that process is blocked on a device. At most one scan runs at a time.
func (g *guardian) killLost(ctx context.Context, lost ...*scope.Scope) error {
	select {
	case g.scanning <- struct{}{}:
	case <-ctx.Done():
		return fmt.Errorf("an earlier process scan has not finished: %w", ctx.Err())
	}
	done := make(chan error, 1)
	go func() {
		defer func() { <-g.scanning }()
		done <- scope.KillMarked(ctx, lost...)
	}()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return fmt.Errorf("scan for processes that left their control group: %w", ctx.Err())
	}
}

// dead returns a function that fails if a killed host or an escaped process may still act for a
// resource.
func (g *guardian) dead(killed []int) func(Entry) error {
	reaped := time.Now().Add(hungTime)
	return func(e Entry) error {
		if !e.Bare {
			return g.reaper.await(killed, reaped)
		}
		for _, pid := range g.orphans {
			if unix.Kill(pid, 0) != unix.ESRCH { // the guardian or its parent will reap it
				return fmt.Errorf("process %d, which had left its control group, was killed and has not ended", pid)
			}
		}
		return g.unseen
	}
}

// greetLate is how long after the deadline a stop may still begin while clusd waits for the reply
// to its hello. clusd waits for a minute, which may include the exit of an earlier guardian.
// Resources that were not attempted in time are reported to clusd, which terminates them itself.
const greetLate = 10 * time.Second

// stopEach makes sure that resources are stopped, and removes the stopped ones from the journal.
// See stopOne for proved and dead.
func (g *guardian) stopEach(entries []Entry, proved map[string]bool, dead func(Entry) error, deadline int64) []Result {
	g.mu.Lock()
	awaited := g.clusd != nil && !g.ready
	g.mu.Unlock()
	// Entries that need a scan, which may hang, come last.
	slices.SortStableFunc(entries, func(a, b Entry) int {
		switch {
		case (a.lost == nil) == (b.lost == nil):
			return 0
		case a.lost == nil:
			return -1
		}
		return 1
	})
	results := make([]Result, len(entries))
	each(len(entries), maxFreshHosts, func(i int) {
		e := entries[i]
		if awaited && remaining(deadline) < -greetLate {
			results[i] = Result{e.ID, false, "not attempted at start-up, because other resources took too long to stop"}
			return
		}
		results[i] = Result{ID: e.ID, Proved: true}
		err := g.stopOne(e, proved[e.ID], dead, deadline)
		for wait := time.Duration(0); err != nil && remaining(deadline) > 0; err = g.stopOne(e, false, dead, deadline) {
			// Back off, so that a long lease does not keep the CPU busy.
			wait += 10 * time.Millisecond
			time.Sleep(wait)
		}
		if err != nil {
			results[i] = Result{e.ID, false, err.Error()}
			return
		}
		g.mu.Lock()
		g.drop(e.ID)
		g.mu.Unlock()
	})
	g.clearing.Go(func() {
		for _, e := range entries {
			if err := g.unlist(e.ID); err != nil { // the next start finds it stopped
				g.log("error", "cannot write the journal", map[string]string{"error": err.Error()})
			}
		}
	})
	return results
}

func unproved(r Result) bool { return !r.Proved }

// clusdStops reports whether clusd is stopping any remaining resource in a host that stopAll would
// kill, or is starting a host for that. It also returns the entries that clusd is not stopping.
// Those include all bare entries, for which clusd can do no more than the guardian.
func (g *guardian) clusdStops() (busy bool, others []Entry) {
	hosts, starting := g.liveHosts()
	g.mu.Lock()
	entries := g.unspared()
	g.mu.Unlock()
	var running []string
	for _, h := range hosts {
		running = append(running, Running(g.Dir, h.Name)...)
	}
	for _, e := range entries {
		if e.Bare || !starting && !slices.Contains(running, e.ID) {
			others = append(others, e)
		}
	}
	return len(others) < len(entries), others
}

// stopOthers retries the remaining resources that clusd is not stopping, and leaves clusd's hosts
// alive. Nothing may start meanwhile, even under a new lease, because the loop could not handle the
// end of that lease in time.
func (g *guardian) stopOthers(entries []Entry) {
	g.stops.Lock()
	defer g.stops.Unlock()
	// Read before the hosts, so that it contains no host that starts later.
	killed := g.reaper.alive()
	hosts, starting := g.liveHosts()
	killed = slices.DeleteFunc(killed, func(pid int) bool { return slices.ContainsFunc(hosts, func(h *host) bool { return h.Process == pid }) })
	g.mu.Lock()
	retrying := !starting && g.mayBegin() != nil
	g.retrying = retrying
	g.mu.Unlock()
	if !retrying {
		return
	}
	results := g.stopEach(entries, nil, g.dead(killed), g.deadline())
	results = slices.DeleteFunc(results, unproved) // stopAll has reported these already
	g.mu.Lock()
	defer g.mu.Unlock()
	g.retrying = false
	if g.clusd != nil && len(results) > 0 {
		_ = g.clusd.Notify(OpEnded, Ended{leaseOver, results}) // the loop notices a lost clusd
	}
}

func idsOf(entries []Entry) (ids []string) {
	for _, e := range entries {
		ids = append(ids, e.ID)
	}
	return ids
}

func sorted(entries map[string]*Entry) []Entry {
	list := make([]Entry, 0, len(entries))
	for _, id := range slices.Sorted(maps.Keys(entries)) {
		list = append(list, *entries[id])
	}
	return list
}

// each runs f for 0 to n-1, with at most limit calls at a time.
func each(n, limit int, f func(i int)) {
	slots := make(chan struct{}, limit)
	var wg sync.WaitGroup
	for i := range n {
		slots <- struct{}{}
		wg.Go(func() {
			defer func() { <-slots }()
			f(i)
		})
	}
	wg.Wait()
}

// stopTime returns how long stopAll may take: until the deadline, plus a last attempt for each
// entry. Even an entry that needs no fresh host may hang in the kernel.
func stopTime(entries []Entry, deadline int64) time.Duration {
	return remaining(deadline) + time.Duration(1+len(entries)/maxFreshHosts)*(freshTime+2*hungTime)
}

// tryTime returns the time allowed for one stop attempt: the time until the deadline, minus a
// reserve for later steps in case it hangs. The reserve is 40%, but at most freshTime.
func tryTime(deadline int64) time.Duration {
	left := remaining(deadline)
	return left - min(left*4/10, freshTime)
}

// stopInHosts kills the processes of the purge's bare entries, and has the running hosts terminate
// the others in one try. It returns the entries that the hosts have proved stopped, and an error
// if a host that should be spared hangs.
func (g *guardian) stopInHosts(p *purge, deadline int64) (map[string]bool, error) {
	for _, e := range p.entries {
		g.strike(e) // kill all before waiting for any
	}
	var inOthers map[string]bool
	var wg sync.WaitGroup
	wg.Go(func() { inOthers = g.stopAllInHosts(p, deadline) })
	proved, unsettled := g.stopInSparedHosts(p, deadline)
	wg.Wait()
	p.spareStops()
	var err error
	for name := range p.hosts {
		err = errors.Join(err, unsettled[name])
	}
	maps.Copy(proved, inOthers)
	for id, h := range p.holds {
		proved[id] = proved[id] || h.proved
	}
	return proved, err
}

// stopAllInHosts has the hosts that are about to be killed terminate all their resources.
func (g *guardian) stopAllInHosts(p *purge, deadline int64) map[string]bool {
	others, of := false, map[string]string{} // host names by resource ID
	for _, e := range p.entries {
		if p.hosts[e.Host] == 0 {
			of[e.ID], others = e.Host, others || !e.Bare && !p.holds[e.ID].proved
		}
	}
	proved := map[string]bool{}
	if !others {
		return proved
	}
	ctx, cancel := context.WithTimeout(context.Background(), max(tryTime(deadline), minStep))
	defer cancel()
	var mu sync.Mutex
	var wg sync.WaitGroup
	hosts, _ := g.readyHosts()
	for _, h := range hosts {
		if p.hosts[h.Name] != 0 {
			continue
		}
		wg.Go(func() {
			r, err := h.client.StopAll(ctx, &pb.StopAllRequest{Spared: p.spared})
			if err != nil {
				return // it is dead or hung, and will be killed
			}
			mu.Lock()
			defer mu.Unlock()
			for _, s := range r.GetStopped() {
				if _, ours := of[s.GetId()]; !ours {
					continue
				}
				others, seen := proved[s.GetId()] // it may also be open in a previous host
				proved[s.GetId()] = s.GetProved() && (others || !seen) && (of[s.GetId()] == "" || of[s.GetId()] == h.Name)
			}
		})
	}
	wg.Wait()
	return proved
}

// readyHosts returns the running hosts, and whether another one is starting.
func (g *guardian) readyHosts() (hosts []*host, starting bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, h := range g.hosts {
		select {
		case <-h.ready:
			if h.err == nil {
				hosts = append(hosts, h.host)
			}
		default:
			starting = true
		}
	}
	return hosts, starting
}

// liveHosts is like readyHosts, but omits killed hosts that hang in the kernel. clusd cannot stop
// anything in those.
func (g *guardian) liveHosts() (hosts []*host, starting bool) {
	hosts, starting = g.readyHosts()
	g.mu.Lock()
	defer g.mu.Unlock()
	return slices.DeleteFunc(hosts, func(h *host) bool { return slices.Contains(g.killed, h.Process) }), starting
}

// stopOne makes sure that a resource is stopped. proved says whether its host has proved that
// already. The host has been killed, but may hang in the kernel and still act: an unmount, for
// example, writes to the disk until it returns. So the result of a fresh host counts only once dead
// returns nil.
func (g *guardian) stopOne(e Entry, proved bool, dead func(Entry) error, deadline int64) error {
	s, err := g.root.Scope(e.ID, nil)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), max(tryTime(deadline), freshTime))
	defer cancel()
	var errs []error
	switch {
	case e.Bare:
		errs = append(errs, dead(e))
	case !proved:
		if err := s.Kill(ctx); err != nil { // also removes the cgroup; see Strike
			return err
		}
		// The remaining steps do not need the type.
		errs = append(errs, g.stopFresh(ctx, e, deadline), dead(e))
	}
	// An empty cgroup is removed later, when all resources are stopped.
	if empty, err := s.Empty(); err != nil || !empty {
		if err := s.Kill(ctx); err != nil {
			return errors.Join(append(errs, err)...)
		}
	}
	if e.lost != nil {
		errs = append(errs, g.killLost(ctx, e.lost))
	}
	for _, t := range slices.Backward(e.Things) { // later objects may depend on earlier ones
		errs = append(errs, removers[t.Kind](ctx, t.Value))
	}
	return errors.Join(errs...)
}

// stopFresh terminates a resource in a newly started host. ctx may end long after the deadline.
func (g *guardian) stopFresh(ctx context.Context, e Entry, deadline int64) (err error) {
	r := &pb.Resource{}
	if err = protojson.Unmarshal(e.Resource, r); err != nil {
		return fmt.Errorf("invalid journal entry for %s: %w", e.ID, err)
	}
	h, err := g.startHost("stop-" + e.ID)
	if err != nil {
		return err
	}
	defer func() {
		_ = os.Remove(CallsFile(g.Dir, h.Name)) // no resource will be blamed
		g.reaper.kill(h.Process)
		select {
		case <-h.gone:
		case <-time.After(hungTime):
			err = errors.Join(err, fmt.Errorf("the killed host %d hangs in the kernel", h.Process))
		}
	}()
	for _, verb := range []pb.Verb{pb.Verb_OPEN, pb.Verb_TERMINATE} {
		answer, failed := h.client.Call(ctx, &pb.CallRequest{Verb: verb, Id: e.ID, Resource: r, Due: deadline})
		switch {
		case failed != nil:
			return fmt.Errorf("%s in a fresh host: %w", verb, failed)
		case answer.GetError() != "":
			return fmt.Errorf("%s in a fresh host: %s", verb, answer.GetError())
		case verb == pb.Verb_TERMINATE && !answer.GetProved():
			return errors.New("it is still active after Terminate")
		}
	}
	return nil
}

// stopUntilDone repeats a forced stop after clusd has died, and reports whether it has succeeded.
func (g *guardian) stopUntilDone(stop func(reason string, deadline int64) []Result, reason string, deadline int64) bool {
	for try := range lastTries {
		if !slices.ContainsFunc(stop(reason, deadline), unproved) {
			return true
		}
		time.Sleep(time.Second << try)
	}
	return false
}

// LastStop is how long OpStop keeps trying. The caller renews its lease meanwhile, so that no other
// node starts the resources. If it does not, the first attempt ends with the lease.
const LastStop = 50 * time.Second

// stopAndQuit handles OpStop, and ends the guardian once the caller has its reply.
func (g *guardian) stopAndQuit(l *link.Conn, m link.Message) {
	g.cancelReports()
	g.mu.Lock()
	ready := g.ready
	g.over, g.detached = true, true // the link will close, but clusd has not died
	g.mu.Unlock()
	if ready {
		g.stopGently("clusd stops")
	}
	var e Ended
	for last := Now() + int64(LastStop); ready; {
		e = Ended{"clusd stops", g.stopAll("clusd stops", g.deadline())}
		g.mu.Lock()
		over := g.lease.Until
		g.mu.Unlock()
		if !slices.ContainsFunc(e.Results, unproved) || Now() >= min(last, over) {
			break
		}
	}
	l.Reply(m, e, nil)
	select {
	case <-l.Done():
	case <-time.After(time.Second):
	}
	close(g.quit)
}
