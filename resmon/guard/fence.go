package guard

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// arm applies the fencing settings. A clusd that adopts the guardian may bring other ones.
func (g *guardian) arm(s Settings) error {
	g.mu.Lock()
	g.SelfFence = s.SelfFence
	old := g.watchdog
	g.mu.Unlock()
	if old == nil && s.Watchdog == "" || old != nil && old.f.Name() == s.Watchdog {
		return nil
	}
	var w *watchdog
	if s.Watchdog != "" {
		var err error
		if w, err = openWatchdog(s.Watchdog); err != nil {
			return err
		}
		g.warnAbout(w)
		go g.petting(w)
	}
	g.mu.Lock()
	g.watchdog = w
	g.mu.Unlock()
	if old == nil {
		return nil
	}
	return old.disarm()
}

// warnAbout logs the limitations of a watchdog device.
func (g *guardian) warnAbout(w *watchdog) {
	warn := func(text string, seconds int) {
		g.log("warn", text, map[string]string{"watchdog": w.f.Name(), "timeout": fmt.Sprint(seconds, " s")})
	}
	switch {
	case w.seconds == 0:
		warn("the device does not report a watchdog timeout, so it does not count as a fence", 0)
	case w.seconds >= SlowWatchdog:
		warn("the watchdog is too slow to count as a fence", w.seconds)
	}
	if w.nowayout {
		warn("the watchdog cannot be disarmed (nowayout): it resets the machine this long after clusd stops", w.longest)
	}
}

// petting writes to a watchdog until it is disarmed.
func (g *guardian) petting(w *watchdog) {
	tick := time.NewTicker(petEvery)
	defer tick.Stop()
	for ; ; <-tick.C {
		if err := w.pet(g.mayHang); errors.Is(err, os.ErrClosed) {
			return
		} else if err != nil {
			g.logOnce("error", "failed to write to the watchdog", "", map[string]string{"error": err.Error()})
		}
	}
}

// shortenWatchdog must be called before a resource starts or resumes: until then the watchdog may
// have the timeout of an idle node.
func (g *guardian) shortenWatchdog() {
	g.mu.Lock()
	w := g.watchdog
	g.mu.Unlock()
	if w != nil {
		_ = w.pet(g.mayHang) // petting logs the same error
	}
}

// mayHang returns how long the guardian could hang before a resource would run past its time.
func (g *guardian) mayHang() time.Duration {
	g.mu.Lock()
	defer g.mu.Unlock()
	now, left := Now(), idleTimeout
	for id := range g.entries {
		if due, runs := g.due(id); runs {
			left = min(left, time.Duration(due-now))
		}
	}
	return left
}

// fence resets the machine, if the node is configured for that, when a resource still runs past its
// time. That includes resources found at the start. There is no reset loop, because the journal does
// not outlive a boot.
func (g *guardian) fence() {
	g.mu.Lock()
	var left []string
	now := Now()
	for id := range g.entries {
		if due, runs := g.due(id); runs && now >= due {
			left = append(left, id)
		}
	}
	w, action := g.watchdog, g.SelfFence
	g.fired = g.fired || len(left) > 0 && w != nil
	g.mu.Unlock()
	if len(left) == 0 {
		return
	}
	slices.Sort(left)
	resources := strings.Join(left, " ")
	g.logOnce("error", "not stopped at the end of the run lease", resources, map[string]string{"resources": resources})
	if w != nil {
		w.fire() // in case the reset hangs
	}
	if w != nil || action == "reboot" {
		g.options.Reboot()
	}
}

// fenceInTime schedules fencing for the end of the lease of a clusd that is still waiting for the
// answer to its greeting; after the answer the alarm does that. A machine that was paused gets the
// stop budget when it wakes, because the next lease may be on its way. g.mu is held.
func (g *guardian) fenceInTime() {
	until, budget := g.lease.Until, time.Duration(g.StopBudget)
	time.AfterFunc(remaining(until)-budget, func() {
		g.mu.Lock()
		defer g.mu.Unlock()
		if g.lease.Until == until {
			time.AfterFunc(max(remaining(until), budget), g.fence)
		}
	})
}

// reset restarts the machine without shutting down its devices. reboot(2) is the last resort: it
// stops the watchdog and then flushes each disk, which takes minutes on a dead one while processes
// go on running.
func (g *guardian) reset() {
	// In a container SysRq would reset the host. There reboot(2) kills the PID namespace at once.
	contained := inPIDNamespace()
	if !contained {
		err := os.WriteFile("/proc/sysrq-trigger", []byte("b"), 0) // returns only if it has failed
		g.log("error", "failed to reset the machine by SysRq", map[string]string{"error": fmt.Sprint(err)})
	}
	g.mu.Lock()
	w := g.watchdog
	g.mu.Unlock()
	if contained || w == nil || w.seconds == 0 {
		_ = unix.Reboot(unix.LINUX_REBOOT_CMD_RESTART) // there is nothing else to try
	}
}

// inPIDNamespace reports whether this process is outside the machine's initial PID namespace.
func inPIDNamespace() bool {
	const initialInode = 0xEFFFFFFC // PROC_PID_INIT_INO
	var s unix.Stat_t
	return unix.Stat("/proc/self/ns/pid", &s) == nil && s.Ino != initialInode
}
