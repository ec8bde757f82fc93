package guard

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"clusd/internal/host/guardrules"
	"clusd/resmon/pb"
)

// DefaultSuspendLimit is how long resources stay suspended before they are killed, if a monitor's
// options name no limit. clusd always names one.
const DefaultSuspendLimit = time.Minute

var errEarlierHost = errors.New("its resource host is of an earlier release")

// minStep is the least time that a step of suspending or stopping gets, however late it begins.
const minStep = 50 * time.Millisecond

// freezing says what becomes of the groups that are frozen.
type freezing struct {
	state guardrules.State
	limit time.Duration // they are killed after that time
	// The lease that ends. A later incarnation's lease can arrive while the groups freeze, and must
	// not resume them.
	ranUnder guardrules.Lease
	turn     uint64
}

// suspend freezes groups until their incarnation has a lease again.
func (g *guardian) suspend(groups [][]Entry, ranUnder guardrules.Lease, turn uint64, deadline int64) {
	g.mu.Lock()
	limit := time.Duration(g.SuspendLimit)
	g.mu.Unlock()
	ids := g.freeze(groups, freezing{state: guardrules.Suspended, limit: limit, ranUnder: ranUnder, turn: turn}, deadline)
	if len(ids) == 0 {
		return
	}
	time.AfterFunc(limit, g.review)
	g.notify(OpSuspended, Held{Reason: leaseOver, IDs: ids, Within: int64(limit)})
	g.log("warn", "suspended resources because the run lease ends", map[string]string{
		"resources": fmt.Sprint(len(ids)), "before_deadline": remaining(deadline).String(),
	})
}

// freeze freezes groups, and returns the resources of those that are completely frozen. It takes at
// most half of the time until the deadline. Any other group is stopped by force. Those of its
// resources that are frozen have no deadline for that.
func (g *guardian) freeze(groups [][]Entry, how freezing, deadline int64) (ids []string) {
	if len(groups) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), max(remaining(deadline)/2, minStep))
	defer cancel()
	frozen, errs := g.freezeGroups(ctx, groups, how.turn)

	g.mu.Lock()
	for i, group := range groups {
		for _, e := range group {
			h := hold{state: how.state, frozen: true, end: Now() + int64(how.limit)}
			if errs[i] != nil || g.stopping {
				h = hold{state: guardrules.Killing, frozen: frozen[e.ID]}
			}
			if g.setHold(e, h, how.ranUnder) && h.state == how.state {
				ids = append(ids, e.ID)
			}
		}
	}
	g.mu.Unlock()
	for i, group := range groups {
		g.thawDropped(group)
		if errs[i] != nil {
			g.log("warn", "failed to suspend a group, so it is stopped", map[string]string{"group": group[0].Group, "error": errs[i].Error()})
		}
	}
	return ids
}

// canFreeze reports whether the machine and the configuration allow a suspension, and no reload or
// orderly stop is in progress. g.mu is held.
func (g *guardian) canFreeze() bool { return g.SuspendLimit > 0 && g.root.Cgroup != "" && !g.detached }

// suspendable reports whether freezing the resource's processes and removing its addresses leaves
// nothing of it active. The kernel goes on writing to a mounted file system.
func (e *Entry) suspendable() bool {
	return e.Suspend && !slices.ContainsFunc(e.Things, func(t Thing) bool { return t.Kind != "address" })
}

// freezeGroups suspends groups. It returns the resources of which nothing runs, and an error for
// each group that is not completely suspended.
func (g *guardian) freezeGroups(ctx context.Context, groups [][]Entry, turn uint64) (frozen map[string]bool, errs []error) {
	all := slices.Concat(groups...)
	for _, e := range all { // all applications first, before any is waited for
		if s, err := g.root.Scope(e.ID, nil); err == nil && e.Bare {
			_ = s.Freeze() // freezeOne meets the same error
		}
	}
	frozen, errs = map[string]bool{}, make([]error, len(groups))
	var mu sync.Mutex // guards frozen
	var wg sync.WaitGroup
	for i, group := range groups {
		wg.Go(func() {
			errs[i] = disksLast(ctx, group, func(e Entry) error {
				still, err := g.freezeOne(ctx, e, turn)
				mu.Lock()
				defer mu.Unlock()
				if frozen[e.ID] = still; err != nil {
					return fmt.Errorf("resource %s: %w", e.ID, err)
				}
				return nil
			})
		})
	}
	// A process that has left its control group cannot be frozen.
	left, err := g.root.KillOrphans(ctx, g.reaper.alive, idsOf(all)...)
	wg.Wait()
	if len(left) > 0 {
		err = fmt.Errorf("processes %v have left their control group and do not end", left)
	}
	if err != nil {
		clear(frozen)
	}
	for i := range errs {
		errs[i] = errors.Join(errs[i], err)
	}
	return frozen, errs
}

// disksLast is dependentsFirst, but reaches the disks only if f has succeeded for all other
// entries. A process that writes to a frozen file system can be neither frozen nor killed.
func disksLast(ctx context.Context, group []Entry, f func(Entry) error) error {
	var disks, others []Entry
	for _, e := range group {
		if e.Part == guardrules.Disk {
			disks = append(disks, e)
		} else {
			others = append(others, e)
		}
	}
	if err := dependentsFirst(ctx, others, f); err != nil {
		return err
	}
	return dependentsFirst(ctx, disks, f)
}

// freezeOne suspends one resource. A bare one needs nothing of its host. A resource in the midst of
// a start or a stop cannot resume, so it gives an error even if it is frozen.
func (g *guardian) freezeOne(ctx context.Context, e Entry, turn uint64) (frozen bool, err error) {
	s, err := g.root.Scope(e.ID, nil)
	if err != nil {
		return false, err
	}
	var refusal error
	if !e.Bare {
		var answer *pb.CallResult
		answer, refusal = g.askHost(ctx, e, pb.Verb_SUSPEND, turn)
		if e.Part != "" && !answer.GetProved() {
			return false, cmp.Or(refusal, errEarlierHost)
		}
		if refusal != nil && !answer.GetTaken() {
			return false, refusal
		}
		if err = s.Freeze(); err != nil {
			return false, err
		}
	}
	populated, err := s.AwaitFrozen(ctx)
	if err == nil && e.Bare && !populated { // its host may be about to start the program
		err = errors.New("its program is not running")
	}
	for _, t := range e.Things {
		if t.Kind == "address" { // the type has frozen a mount
			err = errors.Join(err, removeAddress(ctx, t.Value))
		}
	}
	return err == nil, errors.Join(refusal, err)
}

// thawDropped thaws the control groups of the resources that clusd has stopped meanwhile. A program
// that started in a frozen control group would never run.
func (g *guardian) thawDropped(entries []Entry) {
	for _, e := range entries {
		g.mu.Lock()
		dropped := g.entries[e.ID] == nil
		g.mu.Unlock()
		if dropped {
			_ = g.thaw(e.ID) // it is empty, so nothing waits for this
		}
	}
}

func (g *guardian) thaw(id string) error {
	s, err := g.root.Scope(id, nil)
	if err != nil {
		return err
	}
	return s.Thaw()
}

// resume lets suspended resources run again. Their holds have been removed.
func (g *guardian) resume(entries []Entry, turn uint64) {
	if len(entries) == 0 {
		return
	}
	g.shortenWatchdog()
	for _, e := range entries {
		if err := g.thaw(e.ID); err != nil {
			g.log("error", "failed to thaw a resource", map[string]string{"resource": e.ID, "error": err.Error()})
		}
	}
	g.notify(OpResumed, Held{Reason: "the run lease is valid again", IDs: idsOf(entries)})
	g.log("info", "resumed resources because the run lease is valid again", map[string]string{"resources": fmt.Sprint(len(entries))})
	// The loop must not wait for a host. The turn keeps a late call from undoing the next suspension.
	go func() {
		_ = providersFirst(context.Background(), entries, func(e Entry) error {
			if e.Bare {
				return nil
			}
			return g.callHost(context.Background(), e, pb.Verb_RESUME, turn) // the host reports a failure to clusd
		})
	}()
}
