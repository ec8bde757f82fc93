package health

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"clusd/internal/api/output"
)

// This file judges groups and clones.

// A resource that comes online each time fails repeatedly if it was restarted loopRestarts times
// within RestartWindow, and has not run for loopQuiet since.
const (
	loopRestarts = 3
	loopQuiet    = 2 * time.Minute
)

// roleGrace is how long a primary role may be pending before that is an outage.
const roleGrace = 5 * time.Second

// pendingGrace is how long a group may take to start or move before that is an outage.
const pendingGrace = time.Minute

func (g *Group) object() Object    { return Object{ClassGroup, g.ID, g.Name} }
func (r *Resource) object() Object { return Object{ClassResource, r.ID, r.Name} }

func (r *Resource) failed() bool { return r.State == "Failed" }

func (r *Resource) loops() bool {
	return r.FailedStarts > 0 && r.State == "OnlinePending" || r.Restarts >= loopRestarts && r.FailedAgo < loopQuiet
}

// first returns the first resource of the group for which is holds, or nil.
func (g *Group) first(is func(*Resource) bool) *Resource {
	for i := range g.Resources {
		if is(&g.Resources[i]) {
			return &g.Resources[i]
		}
	}
	return nil
}

func (a *assessment) judgeGroups() {
	a.groups, a.causes, a.clones = make(map[string]*Group, len(a.Groups)), make(map[string]*Problem, len(a.Groups)), map[string]*Clone{}
	for i := range a.Groups {
		a.groups[a.Groups[i].ID] = &a.Groups[i]
	}
	for i := range a.Clones {
		a.clones[a.Clones[i].Name] = &a.Clones[i]
	}
	a.creations = map[string]creation{}
	a.noteCreations()
	led := map[string]bool{} // the clones that have a primary
	for i := range a.Groups {
		g := &a.Groups[i]
		if a.causeOf(g.ID) == nil && g.Role != "" && !g.Lacking {
			led[g.Role] = true
		}
		if g.Role != "" {
			a.roles[g.Role] = g.Name
		}
	}
	alone := map[string]*Problem{} // by clone
	for i := range a.Databases {
		alone[a.Databases[i].Name] = a.judgeDatabase(&a.Databases[i])
	}
	for i := range a.Disks {
		alone[a.Disks[i].Name] = a.judgeDisk(&a.Disks[i])
	}
	for i := range a.Clones {
		if c := &a.Clones[i]; led[c.Name] && a.creations[c.Name].note == nil {
			a.judgeReplicas(c, alone[c.Name])
		}
	}
}

// causeOf judges a group once, and returns the problem that it has or waits for, or nil.
func (a *assessment) causeOf(id string) *Problem {
	p, judged := a.causes[id]
	if g := a.groups[id]; !judged && g != nil {
		a.causes[id] = nil // ends a cycle of providers
		p = a.judgeGroup(g)
		a.causes[id] = p
	}
	return p
}

func (a *assessment) judgeGroup(g *Group) *Problem {
	if p := a.stuckInstance(g); p != nil {
		p.Detail += "; no other instance is promoted while this one may be the primary"
		a.markPrimary(p, g)
		return p
	}
	if r := g.first(func(r *Resource) bool { return r.Blocked != "" }); r != nil {
		return a.cannotStop(g, r)
	}
	if p := a.judgeStrays(g); p != nil {
		return p
	}
	if a.witness != nil && g.first(func(r *Resource) bool { return r.Witness && r.State != "Online" }) != nil &&
		g.first(func(r *Resource) bool { return !r.Witness && r.State != "Online" }) == nil {
		a.witness.Explains = append(a.witness.Explains, Effect{GroupFailed, g.object()}) // no service is down
		return a.witness
	}
	var p *Problem
	switch r := g.first((*Resource).loops); {
	case g.State == "Failed" || g.first((*Resource).failed) != nil:
		p = a.failed(g)
	case r != nil:
		count := fmt.Sprintf("it was restarted %d times within %.0f min", r.Restarts, RestartWindow.Minutes())
		if r.FailedStarts > 0 {
			count = fmt.Sprintf("attempt %d to start it is under way", r.FailedStarts+1)
		}
		cause, lines := output.Split(r.Failure)
		p = a.add(RepeatedFailures, r.object(), fmt.Sprintf("resource %q of group %q keeps failing", r.Name, g.Name), count+" (last failure: "+cause+")", "fix that")
		p.Output = lines
	case a.awaitedCreation(g) != nil:
		return a.awaitedCreation(g)
	case g.Lacking && g.State != "Pending":
		return a.offline(g)
	case g.RolePending > roleGrace && !a.diskInUse(g):
		return a.add(NoPrimary, Object{Class: ClassClone, Name: g.Role}, fmt.Sprintf("clone %q lacks its primary", g.Role),
			join(": ", fmt.Sprintf("group %q has been Pending for more than %v, now on %s", g.Name, roleGrace, g.Owner), g.Waits), "")
	case g.Lacking && g.Instance == "" && g.Pending > pendingGrace && g.Guests.Migration == nil:
		return a.add(GroupOffline, g.object(), fmt.Sprintf("group %q has been Pending for more than a minute", g.Name),
			join(": ", "it is now on "+g.Owner, g.Waits), "")
	default:
		return nil
	}
	a.markPrimary(p, g)
	return p
}

// markPrimary records that a problem leaves a clone without the primary of a group.
func (a *assessment) markPrimary(p *Problem, g *Group) {
	if a.lacksRole(g) {
		p.explain(NoPrimary, Object{Class: ClassClone, Name: g.Role})
		p.Detail = join("; ", p.Detail, fmt.Sprintf("clone %q lacks its primary", g.Role))
	}
}

// stuckInstance returns the problem of an instance that cannot be stopped, and so keeps the primary
// role of a group from stopping, or nil.
func (a *assessment) stuckInstance(g *Group) *Problem {
	c := a.clones[g.Role]
	if c == nil || !g.Lacking || g.State == "Offline" {
		return nil
	}
	for _, r := range c.Replicas {
		if p := a.causeOf(r.Group); r.Node == g.Owner && p != nil && p.Kind == CannotStop {
			return p
		}
	}
	return nil
}

func (a *assessment) cannotStop(g *Group, r *Resource) *Problem {
	consequence := fmt.Sprintf("group %q cannot move", g.Name)
	if g.Role != "" {
		consequence = "no other instance is promoted while this one may be the primary"
	} else if g.Instance != "" {
		consequence = "it cannot be restarted"
	}
	cause, lines := output.Split(r.Blocked)
	p := a.add(CannotStop, r.object(), fmt.Sprintf("resource %q cannot be stopped on %s", r.Name, g.Owner), cause+"; "+consequence,
		"stop it by hand there, or restart that machine")
	p.Output = lines
	a.markPrimary(p, g)
	return p
}

// judgeStrays reports the copies that keep the resources of a group from starting.
func (a *assessment) judgeStrays(g *Group) (p *Problem) {
	for i := range g.Resources {
		for _, x := range g.Resources[i].Strays {
			if p = a.absent[x.Node]; p == nil || p.Kind == NodePaused || p.Kind == UpdateStopped {
				p = a.add(MayRunElsewhere, g.Resources[i].object(), x.Text, "", "")
				continue
			}
			p.explain(MayRunElsewhere, g.Resources[i].object())
			if a.spelled[p]++; a.spelled[p] <= maxSpelled {
				p.Detail = join("; ", p.Detail, x.Text)
			} else {
				a.waiting[p] = append(a.waiting[p], g.Name)
			}
		}
	}
	if p != nil {
		a.markPrimary(p, g)
	}
	return p
}

func (a *assessment) failed(g *Group) *Problem {
	p := a.add(GroupFailed, g.object(), g.object().is(g.State), "", "fix that")
	for i := range g.Resources {
		r := &g.Resources[i]
		if !r.failed() {
			continue
		}
		cause, lines := output.Split(r.Failure)
		if cause = join(", ", cause, nextAttempt(r.Retry.Seconds())); cause != "" {
			cause = "(" + cause + ")"
		}
		p.Detail = join("; ", p.Detail, join(" ", fmt.Sprintf("resource %q failed", r.Name), cause), r.Recovery)
		p.Output = append(p.Output, lines...)
	}
	if p.Detail == "" {
		p.Detail = cmp.Or(g.Waits, "one of its resources has failed")
	}
	if g.Startable {
		p.advise(BringOnline)
	}
	return p
}

// nextAttempt says when a resource is started again, or returns "" for 0 seconds.
func nextAttempt(seconds float64) string {
	if seconds == 0 {
		return ""
	}
	return fmt.Sprintf("next attempt within %.0f min", math.Ceil(seconds/60))
}

// offline judges a group that runs less than it should, although nothing in it has failed.
func (a *assessment) offline(g *Group) *Problem {
	kind := GroupOffline
	if g.Instance != "" {
		kind = InstanceOffline
	}
	p := a.awaited(g)
	switch {
	case p != nil:
		p.explain(kind, g.object())
		if g.Providers == nil && g.Instance == "" && g.Waits != "" && a.spelled[p] < maxSpelled {
			p.Detail = join("; ", p.Detail, g.object().is(g.State)+": "+g.Waits) // it may name another way out
			a.spelled[p]++
		} else {
			a.waiting[p] = append(a.waiting[p], g.Name)
		}
	case a.lacksRole(g) && !g.Startable:
		p = a.add(NoPrimary, Object{Class: ClassClone, Name: g.Role}, fmt.Sprintf("clone %q lacks its primary", g.Role),
			join(": ", g.object().is(g.State), g.Waits), "")
		p.explain(kind, g.object())
		return p
	default:
		if p = a.add(kind, g.object(), g.object().is(g.State), g.Waits, ""); g.Startable {
			p.advise(BringOnline)
		}
		if idle := a.idleProvider(g); idle != "" {
			a.causes[idle] = p
		}
	}
	a.markPrimary(p, g)
	return p
}

// idleProvider returns a key of causes for a group or clone that g waits for and that was taken
// offline, or "". That is no problem of its own, so the groups that wait for it share one. The key
// has a backslash, which no ID has.
func (a *assessment) idleProvider(g *Group) string {
	for _, id := range g.Providers {
		switch other := a.groups[id]; {
		case other == nil || other.State != "Offline" || other.Lacking:
		case other.Instance != "":
			return `clone\` + other.Instance
		default:
			return `group\` + id
		}
	}
	return ""
}

// awaited returns the problem that keeps a group from starting, or nil.
func (a *assessment) awaited(g *Group) *Problem {
	for _, id := range g.Providers {
		if p := a.causeOf(id); p != nil {
			return p
		}
	}
	for _, name := range g.Nodes {
		if p := a.absent[name]; p != nil {
			return p
		}
	}
	if c := a.clones[g.Role]; c != nil && a.lacksRole(g) && !g.Startable {
		return a.replicaProblem(c)
	}
	if idle := a.idleProvider(g); idle != "" {
		return a.causes[idle]
	}
	return nil
}

// replicaProblem returns a problem that keeps a replica of a clone from taking over, or nil.
func (a *assessment) replicaProblem(c *Clone) *Problem {
	for _, r := range c.Replicas {
		if p := cmp.Or(a.causeOf(r.Group), a.absent[r.Node]); p != nil && r.Unfit != "" {
			return p
		}
	}
	return nil
}

// noteUnpromoted names the clones that run without a primary because none is wanted.
func (a *assessment) noteUnpromoted() {
	for _, c := range a.Unpromoted {
		detail, advice := "it has no primary role", "create a resource of type OCF Promotion for it"
		if c.Role != "" {
			detail, advice = "its instances run, but its primary role is offline", fmt.Sprintf("bring resource %q online", c.Role)
		}
		a.add(PrimaryOffline, Object{Class: ClassClone, Name: c.Clone}, fmt.Sprintf("clone %q has no primary", c.Clone), detail, advice)
	}
}

// judgeReplicas reports a clone whose primary could not be replaced. A clone without replicas is a
// risk that the administrator chose. told is a problem that says so already, or nil.
func (a *assessment) judgeReplicas(c *Clone, told *Problem) {
	if len(c.Replicas) == 0 || slices.ContainsFunc(c.Replicas, func(r Replica) bool { return r.Unfit == "" }) {
		return
	}
	var reasons []string
	for _, r := range c.Replicas {
		reasons = append(reasons, r.Node+": "+r.Unfit)
	}
	o, text := Object{Class: ClassClone, Name: c.Name}, fmt.Sprintf("clone %q has no replica that could take over", c.Name)
	if told != nil {
		told.explain(NoReplica, o)
		return
	}
	if p := a.replicaProblem(c); p != nil {
		p.explain(NoReplica, o)
		p.Detail = join("; ", p.Detail, text+" ("+strings.Join(reasons, ", ")+")")
		return
	}
	a.add(NoReplica, o, text, strings.Join(reasons, ", "), "make sure that those instances are online, and check their replication")
}
