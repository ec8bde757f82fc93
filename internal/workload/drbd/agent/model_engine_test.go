package agent

import (
	"context"
	"time"

	"clusd/internal/api/drbd"
	"clusd/internal/host/grace"
	"clusd/internal/workload/drbd/drbddev"
	"clusd/internal/workload/drbd/rule"
	"clusd/resmon/types"
)

// This file models the failover engine, which starts and stops the agent's instance and its role.

type roleState int

const (
	roleStopped roleState = iota
	roleStarting
	roleOnline
	roleFailed
	roleStopping
)

// software is all that a node loses in a crash, besides the state of DRBD.
type software struct {
	instanceHost, roleHost *process
	supervisor             *supervisor // nil until the instance is online
	role                   roleState
	serving                bool // users have the device open
	shutDown               bool // its users were cut off since the promotion
	withdrawn              bool // the same for the group's address
	givenUp                bool // the device was given up while its disk hung
	groupWaits             string

	files       map[string]string // nil if there is no run directory
	claim       *claim
	fileChanges int
	lockTaken   bool

	attributes, visible map[string]string
	unshown             bool // the two differ
	report              drbd.Report
	score               bool

	// What the supervisor has read last.
	seen    inputs
	read    rule.Record
	version int  // of read
	swapped bool // it has tried a swap since
}

// inputs are what a supervisor reacts to. It sleeps while they stay the same, which saves most steps.
type inputs struct {
	status             rule.Status
	standings          [2]rule.Standing
	epoch              uint64
	content            rule.Content
	peerName           string
	peerState          drbd.State
	fileChanges        int
	alone, unformatted bool
	peerStamped, dirty bool
	named, reachable   bool
	failing, hanging   bool
	maintained         bool
	care               careInputs
}

func (n *node) inputs() inputs {
	r := &n.w.record
	return inputs{
		status: n.status(), standings: [2]rule.Standing{r.Copies[0].Standing, r.Copies[1].Standing}, epoch: r.Epoch,
		content: n.device.Content, peerName: n.peer.name, peerState: n.peer.report.State, fileChanges: n.fileChanges,
		alone: r.Alone, unformatted: r.Unformatted, peerStamped: r.Copies[n.peer.index].Stamp > 0, dirty: n.meta.dirty != 0,
		named: n.named, reachable: n.reachable(), failing: n.failing, hanging: n.hanging, maintained: n.w.maintained,
		care: n.careInputs(),
	}
}

func (n *node) config() *config {
	layout := drbddev.Layout{Path: n.placement().Device, Size: n.w.size}
	return &config{
		clone: cloneName, node: n.name, peer: n.peer.name, layout: layout, port: drbd.FirstPort, secret: "secret",
		devices: [2]drbd.Placement{n.w.nodes[0].placement(), n.w.nodes[1].placement()}, compareInterval: n.w.compareInterval,
	}
}

// facts returns those of the supervisor's present or last step.
func (n *node) facts() rule.Facts {
	if n.supervisor == nil {
		return rule.Facts{}
	}
	return n.supervisor.facts
}

// nextStep returns what the rule still demands of the supervisor.
func (n *node) nextStep() rule.Step {
	if n.supervisor == nil {
		return rule.Step{}
	}
	return rule.Next(n.supervisor.record, n.supervisor.facts)
}

// forcedStop returns the context of a Terminate that waits for the users during two pauses.
func forcedStop() context.Context {
	return grace.WithDue(context.Background(), time.Now().Add(3*minNap))
}

func (n *node) killProcesses() {
	n.instanceHost.kill()
	n.roleHost.kill()
}

// restartInstance kills the instance's host, and leaves the device and the role as they are.
func (n *node) restartInstance() {
	n.instanceHost.kill()
	n.instanceHost, n.supervisor = nil, nil
}

func (n *node) supervise() {
	if n.instanceHost == nil && n.reachable() {
		n.instanceHost = n.spawn(n.runInstance)
	}
	n.showAttributes()
	n.instanceHost.proceed()
}

// runInstance takes the steps of instance.Online, but runs the supervisor in the same coroutine.
func (n *node) runInstance(p *process) {
	run := p.run()
	for run.stopDevice(forcedStop()) != nil {
		p.interrupt()
	}
	run.create()
	n.supervisor = newSupervisor(p, n.name, run, n.config())
	p.idle = func() bool { return n.supervisorIdle(p) }
	n.supervisor.loop(context.Background())
}

// supervisorIdle reports whether the supervisor's pause goes on. While it waits for the clock, each
// pause lasts twice as long as the one before.
func (n *node) supervisorIdle(p *process) bool {
	const maxNap = maxAttachDelay + time.Nanosecond
	switch {
	case n.inputs() != n.seen:
		p.nap = 0
		return false
	case !n.seen.reachable:
		return true
	case !p.settled && n.supervisor.hasLongWork():
		p.nap = min(2*max(p.nap, minNap), maxReadDelay+time.Nanosecond)
		return false
	case !p.settled && n.waitsForClock(p):
		if p.nap >= maxNap && !n.w.oneIn(32) {
			return true // it has tried the same step many times
		}
		p.nap = min(2*max(p.nap, minNap), maxNap)
		return false
	}
	if !p.settled {
		p.settled = true
		n.misled = false // the limit ends when the supervisor has seen the failure
	}
	written := n.writtenKiB != n.supervisor.disk.stampedKiB && n.disk != rule.DiskDetached && !n.failing
	return !written || !n.w.oneIn(4)
}

// waitsForClock reports whether a paused supervisor delays or repeats something.
func (n *node) waitsForClock(p *process) bool {
	abstains := n.supervisor.voice.last.Usable() && n.attributes[types.ScorePrefix+cloneName] == ""
	return p.troubled || abstains || n.hanging || n.nextStep() != rule.Step{}
}

// place is the failover engine. It does not wait for the lease of a node that it cannot reach.
func (n *node) place() {
	w := n.w
	switch fit := n.reachable() && (n.score || n.named) && !w.offline; {
	case w.owner == n && n.role == roleStopped && n.supervisor != nil:
		n.startRole()
	case w.owner == n && (!fit || n.role == roleFailed):
		w.owner = nil
	case w.owner != n && n.mayEndRole():
		n.endRole()
	case w.owner == nil && fit && n.role == roleStopped && !n.primary && n.peer.leavesRole():
		w.owner = n
		n.startRole()
	}
	n.roleHost.proceed()
}

// leavesRole reports whether the other node may start the role.
func (n *node) leavesRole() bool {
	return !n.primary || !n.reachable() || n.givenUp && n.role == roleStopped
}

// mayEndRole reports whether the role runs, and its users have no write that will still complete.
// Users cannot stop while the disk hangs.
func (n *node) mayEndRole() bool {
	if n.role == roleStopped || n.role == roleStopping {
		return false
	}
	return !n.serving || n.reachable() && !n.hanging && (n.flight.block == 0 || n.frozen)
}

func (n *node) startRole() {
	if n.supervisor != nil {
		n.role = roleStarting
		n.roleHost = n.spawn(n.runRole)
	}
}

// runRole brings the role online, and polls it whenever the device or the run directory changes.
func (n *node) runRole(p *process) {
	ctx, r := context.Background(), &role{p, p.run()}
	p.idle = func() bool { return n.role == roleStarting && n.hasFile(wanted) }
	err := r.Online(ctx)
	if err == nil {
		n.role, n.named = roleOnline, false
		n.serving = n.primary && !n.shutDown
		n.w.changes++
	}
	for err == nil {
		status, files := n.status(), n.fileChanges
		err = r.LooksAlive(ctx)
		for err == nil && n.status() == status && n.fileChanges == files {
			p.interrupt()
		}
	}
	n.role = roleFailed
}

func (n *node) hasFile(name string) bool {
	_, found := n.files[name]
	return found
}

// endRole stops the users first, unless they are stuck. It tries Offline, and then Terminate.
func (n *node) endRole() {
	stuck := n.frozen || n.serving && !n.w.calm && n.w.oneIn(4)
	n.serving = n.serving && stuck
	n.roleHost.kill()
	n.role = roleStopping
	n.roleHost = n.spawn(func(p *process) {
		r := &role{p, p.run()}
		if stuck || r.Offline(forcedStop()) != nil {
			for r.Terminate(forcedStop()) != nil {
				p.interrupt()
			}
		}
		n.role, n.serving = roleStopped, false
		n.w.changes++
	})
}
