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

// How often the guardian of a dead clusd tries to stop what does not stop, how long a try may take in a short lease too, how many fresh hosts
// there are at a time, and how long one waits for the end of those that were killed.
const (
	lastTries = 5
	freshTime = 10 * time.Second
	freshMost = 8
	hungTime  = time.Second
)

// stopAll stops every resource of the journal by force, including those that are suspended or are
// stopping cleanly.
func (g *guardian) stopAll(reason string, deadline int64) []Result {
	g.mu.Lock()
	g.doomAll()
	g.mu.Unlock()
	return g.stopUnspared(reason, deadline)
}

// stopUnspared stops by force the resources that are neither suspended nor stopping cleanly, and
// returns what became of them. A resource that is not proved stopped by the deadline fences the node,
// and stays in the journal.
func (g *guardian) stopUnspared(reason string, deadline int64) []Result {
	g.mu.Lock()
	until := g.lease.Until
	g.mu.Unlock()
	time.AfterFunc(remaining(max(deadline, until)), g.fence) // first, since anything may hang; it looks whether there is a reason by then
	if left := remaining(until) - cutAhead; left > 0 {
		time.AfterFunc(left, g.cut) // likewise
	} else {
		g.cut()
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
	}
	entries := p.entries
	// No host may start anything after this. What those types could not stop in time ends now: on a busy machine a fresh host for it may
	// start only after the deadline. And again when the hosts are dead, for which a lease does not wait: one may wait for a device.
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
	if g.clusd != nil { // under the lock: clusd must not take this for the end of what it may start from here on
		_ = g.clusd.Notify(OpEnded, Ended{reason, results}) // if it is gone, that is seen elsewhere
	}
	g.mu.Unlock()
	text := "stopped everything"
	if len(p.spared) > 0 {
		text = "stopped the resources that are neither suspended nor stopping cleanly"
	}
	g.logNew("warn", text, fmt.Sprint(reason, len(entries), left), map[string]string{
		"reason": reason, "resources": fmt.Sprint(len(entries)), "left": fmt.Sprint(left),
		"took": time.Duration(Now() - begun).String(), "before_deadline": remaining(deadline).String(),
	})
	return results
}

// killOrphans kills what has left the control groups, before fresh hosts start anything. What waits for a device must not take the time of the others.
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
	_ = scope.AwaitDying(ctx) // what hangs may be anybody's, and is no reason to fence the node
	for i, e := range entries {
		if e.lost != nil && e.lost.FoundNone() { // one look was enough for all of these
			entries[i].lost = nil
		}
	}
}

// killLost kills what has the marks of some scopes, and returns when ctx ends, whatever hangs: to read the environment of a process may take for as long
// as a device does that this one waits for, whosever it is. Only one thread waits with it.
func (g *guardian) killLost(ctx context.Context, lost ...*scope.Scope) error {
	select {
	case g.looking <- struct{}{}:
	case <-ctx.Done():
		return fmt.Errorf("an earlier look at all processes has not ended: %w", ctx.Err())
	}
	done := make(chan error, 1)
	go func() {
		defer func() { <-g.looking }()
		done <- scope.KillMarked(ctx, lost...)
	}()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return fmt.Errorf("look for what has left its control group: %w", ctx.Err())
	}
}

// dead returns what says why hosts that were killed, or what has left the control groups, may still do something for a resource.
func (g *guardian) dead(killed []int) func(Entry) error {
	reaped := time.Now().Add(hungTime)
	return func(e Entry) error {
		if !e.Bare {
			return g.reaper.await(killed, reaped)
		}
		for _, pid := range g.orphans {
			if unix.Kill(pid, 0) != unix.ESRCH { // it is reaped here, or by its parent
				return fmt.Errorf("process %d, which had left its control group, was killed and has not ended", pid)
			}
		}
		return g.unseen
	}
}

// greetLate is how long after the deadline something still begins to be stopped while clusd waits for the answer to its greeting. It does so for a minute, in
// which an earlier guardian may have to end, too; what was not tried by then it hears of, and terminates itself.
const greetLate = 10 * time.Second

// stopEach makes sure that resources are stopped, and takes those that are out of the journal. What proved and dead are, stopOne says.
func (g *guardian) stopEach(entries []Entry, proved map[string]bool, dead func(Entry) error, deadline int64) []Result {
	g.mu.Lock()
	awaited := g.clusd != nil && !g.ready
	g.mu.Unlock()
	slices.SortStableFunc(entries, func(a, b Entry) int { // those for which a look may hang come last
		switch {
		case (a.lost == nil) == (b.lost == nil):
			return 0
		case a.lost == nil:
			return -1
		}
		return 1
	})
	results := make([]Result, len(entries))
	each(len(entries), freshMost, func(i int) {
		e := entries[i]
		if awaited && remaining(deadline) < -greetLate {
			results[i] = Result{e.ID, false, "there was no time for it at the start, since others take long to stop"}
			return
		}
		results[i] = Result{ID: e.ID, Proved: true}
		err := g.stopOne(e, proved[e.ID], dead, deadline)
		for wait := time.Duration(0); err != nil && remaining(deadline) > 0; err = g.stopOne(e, false, dead, deadline) {
			wait += 10 * time.Millisecond // a long lease is no reason to keep the machine busy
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
			if err := g.unlist(e.ID); err != nil { // found stopped at the next start
				g.log("error", "cannot write the journal", map[string]string{"error": err.Error()})
			}
		}
	})
	return results
}

func unproved(r Result) bool { return !r.Proved }

// clusdStops tells whether clusd stops some of what is left, in a host that stopAll would kill, or has one started for that; and what it does not
// stop. Of bare entries it could do no more than the guardian does.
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

// stopOthers tries once more to stop what the end of the lease has left and clusd does not stop, and lets the hosts of clusd live. Nothing
// begins meanwhile, whatever lease comes: its end would have to wait for this.
func (g *guardian) stopOthers(entries []Entry) {
	g.stops.Lock()
	defer g.stops.Unlock()
	killed := g.reaper.alive() // before the hosts, so that none that starts from here on is among them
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
	results = slices.DeleteFunc(results, unproved) // of these stopAll has told
	g.mu.Lock()
	defer g.mu.Unlock()
	g.retrying = false
	if g.clusd != nil && len(results) > 0 {
		_ = g.clusd.Notify(OpEnded, Ended{leaseOver, results}) // if it is gone, that is seen elsewhere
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

// each runs f for 0 to n-1, at most most at a time.
func each(n, most int, f func(i int)) {
	slots := make(chan struct{}, most)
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

// stopTime is how long stopAll may take: until the deadline, and then a last try for each: one that needs no fresh host may hang in the kernel.
func stopTime(entries []Entry, deadline int64) time.Duration {
	return remaining(deadline) + time.Duration(1+len(entries)/freshMost)*(freshTime+2*hungTime)
}

// tryTime is how long one try to stop something may take: what is left until the deadline, but for what the others need if it hangs. That
// is 4/10, and in a long lease no more than the time of a fresh host.
func tryTime(deadline int64) time.Duration {
	left := remaining(deadline)
	return left - min(left*4/10, freshTime)
}

// stopInHosts kills the processes of the purge's bare entries, and has the running hosts terminate
// the others in one try. It returns the entries that the hosts have proved stopped, and the error of
// stopInSparedHosts.
func (g *guardian) stopInHosts(p *purge, deadline int64) (map[string]bool, error) {
	for _, e := range p.entries {
		g.strike(e) // all of them before any is waited for
	}
	var inOthers map[string]bool
	var wg sync.WaitGroup
	wg.Go(func() { inOthers = g.stopAllInHosts(p, deadline) })
	proved, err := g.stopInSparedHosts(p, deadline)
	wg.Wait()
	maps.Copy(proved, inOthers)
	for id, h := range p.holds {
		proved[id] = proved[id] || h.proved
	}
	return proved, err
}

// stopAllInHosts has the hosts that are about to be killed terminate all their resources.
func (g *guardian) stopAllInHosts(p *purge, deadline int64) map[string]bool {
	others, of := false, map[string]string{} // hosts, by resource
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
				return // it is dead or hangs; it gets killed
			}
			mu.Lock()
			defer mu.Unlock()
			for _, s := range r.GetStopped() {
				if _, ours := of[s.GetId()]; !ours {
					continue
				}
				others, seen := proved[s.GetId()] // it may be open in a host that it has left, too
				proved[s.GetId()] = s.GetProved() && (others || !seen) && (of[s.GetId()] == "" || of[s.GetId()] == h.Name)
			}
		})
	}
	wg.Wait()
	return proved
}

// readyHosts returns the hosts that clusd has, and whether another one is being started.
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

// liveHosts is readyHosts without those that were killed with all others, and hang in the kernel: clusd stops nothing in them.
func (g *guardian) liveHosts() (hosts []*host, starting bool) {
	hosts, starting = g.readyHosts()
	g.mu.Lock()
	defer g.mu.Unlock()
	return slices.DeleteFunc(hosts, func(h *host) bool { return slices.Contains(g.killed, h.Process) }), starting
}

// stopOne makes sure that a resource is stopped, proved or not by its host. That was killed, but may hang in the kernel, and still do something:
// unmount a disk, which is written to for as long as that takes. So what a fresh host finds counts once dead returns nil.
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
		if err := s.Kill(ctx); err != nil { // removes the control group, too: see Strike
			return err
		}
		errs = append(errs, g.stopFresh(ctx, e), dead(e)) // the rest can be done without the type
	}
	// An empty one is left to be removed when all are stopped.
	if empty, err := s.Empty(); err != nil || !empty {
		if err := s.Kill(ctx); err != nil {
			return errors.Join(append(errs, err)...)
		}
	}
	if e.lost != nil {
		errs = append(errs, g.killLost(ctx, e.lost))
	}
	for _, t := range slices.Backward(e.Things) { // what was made last lies on what was made before
		errs = append(errs, removers[t.Kind](ctx, t.Value))
	}
	return errors.Join(errs...)
}

// stopFresh terminates a resource in a host that has done nothing else.
func (g *guardian) stopFresh(ctx context.Context, e Entry) (err error) {
	r := &pb.Resource{}
	if err = protojson.Unmarshal(e.Resource, r); err != nil {
		return fmt.Errorf("the journal does not say what %s is: %w", e.ID, err)
	}
	h, err := g.startHost("stop-" + e.ID)
	if err != nil {
		return err
	}
	defer func() {
		_ = os.Remove(CallsFile(g.Dir, h.Name)) // nobody asks who was to blame
		g.reaper.kill(h.Process)
		select {
		case <-h.gone:
		case <-time.After(hungTime):
			err = errors.Join(err, fmt.Errorf("the killed host %d hangs in the kernel", h.Process))
		}
	}()
	for _, verb := range []pb.Verb{pb.Verb_OPEN, pb.Verb_TERMINATE} {
		answer, failed := h.client.Call(ctx, &pb.CallRequest{Verb: verb, Id: e.ID, Resource: r})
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

// stopUntilDone is stopAll for the guardian of a dead clusd: it tries again. It reports whether all is stopped.
func (g *guardian) stopUntilDone(reason string, deadline int64) bool {
	for try := range lastTries {
		if !slices.ContainsFunc(g.stopAll(reason, deadline), unproved) {
			return true
		}
		time.Sleep(time.Second << try)
	}
	return false
}

// LastStop is how long OpStop tries. Who asks renews its lease meanwhile, so that no other node starts anything; when it does not, the first
// try ends with the lease.
const LastStop = 50 * time.Second

// stopAndQuit carries out OpStop, and lets the guardian end when the one who asked has its answer.
func (g *guardian) stopAndQuit(l *link.Conn, m link.Message) {
	g.relieve()
	g.mu.Lock()
	ready := g.ready
	g.over, g.detached = true, true // the end of the link that follows is no death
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
