package guest

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"clusd/resmon/types"
)

// This file handles a guest that exists, but executes nothing. That is no failure: the guest can
// continue, and a restart would lose its memory.

// pausedByDisk is the state of a guest whose disk has failed a request.
const pausedByDisk = "paused (I/O error)"

// noteState sets or clears the trouble of a halted guest, and resumes one that its disk has paused.
func (g *guest) noteState(ctx context.Context, state string) {
	g.showPaused(state == pausedByDisk)
	t := g.haltedBy(state)
	if pid := g.frozenQEMU(); pid != 0 && strings.HasPrefix(state, "running") {
		t = types.Trouble{
			Kind: types.CannotServe, Text: "the guest is frozen: libvirt calls it running, but its QEMU uses no CPU time",
			Advice: fmt.Sprintf("if a signal has stopped QEMU, run kill -CONT %d on %s; otherwise, to turn the guest off, %s", pid, g.node, g.command("destroy")),
		}
	}
	g.halted.Note(g.env, "guest", t)
	// After a resume, QEMU repeats the failed disk request, and pauses again if that still fails.
	// After a failed migration, completeRecovery resumes the guest instead.
	if state == pausedByDisk && g.departure() == nil {
		_, _ = g.virsh(ctx, "resume", g.domain) // the next poll tries again
	}
}

// haltedBy returns the trouble of a guest in the given state, or the zero Trouble if it runs.
func (g *guest) haltedBy(state string) types.Trouble {
	t := types.Trouble{Kind: types.CannotServe, Text: "the guest is " + state}
	switch {
	case state == pausedByDisk:
		t.Text, t.Advice = "the guest is paused, because its disk cannot be written", "make room or repair its storage; it then continues by itself"
	case strings.HasPrefix(state, "paused"):
		t.Advice = "unless a backup or a snapshot is being made, " + g.command("resume")
	case strings.HasPrefix(state, "pmsuspended"):
		t.Text, t.Advice = "the guest has gone to sleep", g.command("dompmwakeup")
	default:
		return types.Trouble{}
	}
	return t
}

// showPaused shows in the status that the hypervisor has paused a guest that cannot write.
func (g *guest) showPaused(paused bool) {
	g.mu.Lock()
	changed := g.paused != paused
	g.paused = paused
	g.mu.Unlock()
	switch {
	case changed && paused:
		g.env.Status("the guest is paused, because its disk cannot be written: make room or repair its storage", 0)
	case changed:
		g.env.Status("", 0)
	}
}

// frozenAfter is how long a QEMU must use no CPU time to count as frozen. The timer interrupts of an
// idle guest are more frequent.
const frozenAfter = 10 * time.Second

// activity watches the CPU time of a QEMU. A question to QEMU would block one of libvirt's few worker
// threads for as long as that QEMU hangs.
type activity struct {
	mu      sync.Mutex // guards what follows
	used    time.Duration
	changed time.Time
}

// note records the CPU time of QEMU, and returns for how long that has not changed.
func (a *activity) note(used time.Duration) time.Duration {
	a.mu.Lock()
	defer a.mu.Unlock()
	if used != a.used {
		a.used, a.changed = used, time.Now()
	}
	return time.Since(a.changed)
}

// frozenQEMU returns the PID of the guest's QEMU if that has used no CPU time for frozenAfter, or 0.
func (g *guest) frozenQEMU() int {
	pids := g.processes()
	if len(pids) != 1 {
		return 0
	}
	used, err := cpuTime(pids[0]) // it fails if QEMU has just ended
	if err != nil || g.activity.note(used) < frozenAfter {
		return 0
	}
	return pids[0]
}

// cpuTime returns the CPU time of all threads of a process. /proc has it only in steps of 10 ms, which
// an idle guest may not reach.
func cpuTime(pid int) (time.Duration, error) {
	const schedulerClock = 2 // the clock's number is that of clock_getcpuclockid(3)
	var used unix.Timespec
	err := unix.ClockGettime(int32(^pid<<3|schedulerClock), &used)
	return time.Duration(used.Nano()), err
}
