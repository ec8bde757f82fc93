package types

import (
	"context"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/coreos/go-systemd/v22/dbus"
	"golang.org/x/sys/unix"

	"clusd/internal/host/unitgate"
)

// systemd restarts a vital unit only after an exit that its file plans. The cluster restarts it
// after any other, so that every crash counts. Other parts keep their Restart=.

// restartsItself reports whether systemd starts the unit again after some exit. A timer has no
// Restart=.
func (p unitProperties) restartsItself() bool {
	return !p.is("Restart", "no", "") || p.forcesRestarts()
}

// exitSet is a setting such as RestartForceExitStatus=.
type exitSet struct{ Statuses, Signals []int32 }

func (p unitProperties) forcedExits() exitSet { return property[exitSet](p, "RestartForceExitStatus") }

func (p unitProperties) forcesRestarts() bool {
	return len(p.forcedExits().Statuses)+len(p.forcedExits().Signals) > 0
}

// restartsAfterCrash reports whether systemd would hide a failure. A program can plan its exit
// status, but not a signal.
func (p unitProperties) restartsAfterCrash() bool {
	isCrash := func(signal int32) bool { return signal != int32(unix.SIGTERM) }
	return !p.is("Restart", "no", "on-success", "") || slices.ContainsFunc(p.forcedExits().Signals, isCrash)
}

// isLimited reports whether a time such as RuntimeMaxUSec is set.
func (p unitProperties) isLimited(name string) bool {
	limit := property[uint64](p, name)
	return limit != 0 && limit != math.MaxUint64
}

func (p unitProperties) awaitsPlannedRestart() bool {
	between := p.is("SubState", "dead-before-auto-restart", "failed-before-auto-restart", "auto-restart", "auto-restart-queued")
	return between && (!p.restartsAfterCrash() || p.is("Result", "success"))
}

// exitsAsPlanned reports whether a unit is ending by itself, and has not failed so far.
func (p unitProperties) exitsAsPlanned() bool {
	return p.is("ActiveState", "deactivating") && (p.is("Result", "success") || p.forcesRestarts())
}

func (u *unit) restartFile() string { return u.dropIn(unitgate.ExitsDropIn) }

// restartDropIn returns the text that the unit's restartFile needs, or "" if it is right as it is.
func (u *unit) restartDropIn(p unitProperties, vital bool) string {
	var settings []string
	restarts := p.restartsItself()
	if vital && p.restartsAfterCrash() {
		policy, exits := p.plannedRestarts()
		settings = []string{"Restart=" + policy, "RestartForceExitStatus="}
		if len(exits) > 0 {
			settings = append(settings, "RestartForceExitStatus="+strings.Join(exits, " "))
		}
		restarts = policy != "no" || len(exits) > 0
	}
	confined := !p.is("RootDirectory", "") || !p.is("RootImage", "") // it may have no test(1)
	_, supported := p["ExecCondition"]
	wantsBar := restarts && supported && !confined
	if len(settings) == 0 && (!wantsBar || p.hasRestartBar()) {
		return ""
	}
	if wantsBar {
		settings = append(settings, "ExecCondition=+test ! -e "+stopRecordDir+"/%n"+barSuffix)
	}
	return "# The cluster restarts this service after a failure.\n[Service]\n" + strings.Join(settings, "\n") + "\n"
}

// plannedRestarts returns the Restart= and the RestartForceExitStatus= for planned exits alone.
func (p unitProperties) plannedRestarts() (policy string, exits []string) {
	policy = "no"
	if p.is("Restart", "always", "on-success") {
		policy = "on-success"
	}
	for _, status := range p.forcedExits().Statuses {
		exits = append(exits, strconv.Itoa(int(status)))
	}
	if p.isLimited("RuntimeMaxUSec") && p.is("Restart", "always", "on-failure", "on-abnormal") {
		exits = append(exits, "0", "143", "SIGTERM") // systemd counts that end as a timeout
	}
	return policy, exits
}

// Since version 254, systemd checks no condition before an automatic restart. So a command bars the
// restarts of a suspended unit, while a file with this suffix exists.
const barSuffix = ".suspended"

func (p unitProperties) hasRestartBar() bool {
	return slices.ContainsFunc(p.commands("ExecCondition"), func(c unitCommand) bool { return strings.HasSuffix(c.String(), barSuffix) })
}

func (u *unit) barRestarts() error {
	if err := os.MkdirAll(stopRecordDir, 0o755); err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(stopRecordDir, u.name+barSuffix), nil, 0o644)
}

func (u *unit) allowRestarts() error {
	file := filepath.Join(stopRecordDir, u.name+barSuffix)
	if !exists(file) {
		return nil
	}
	return os.RemoveAll(file)
}

// A unit that exits as planned is still in a crash loop if loopRestarts runs in a row have lasted
// less than shortRun on average. A pause of schedulePause or more makes it a job that polls.
const (
	loopRestarts  = 5
	shortRun      = time.Second
	schedulePause = 10 * time.Second
)

// recycling counts the automatic restarts of a unit.
type recycling struct {
	planned bool          // systemd restarts the unit
	pause   time.Duration // before each restart
	count   uint32        // systemd's count at the time since
	since   time.Time
}

// loops takes systemd's present count, and reports whether the unit is in a crash loop.
func (r *recycling) loops(count uint32, now time.Time) bool {
	counting := !r.since.IsZero() && count >= r.count
	if counting && count-r.count < loopRestarts {
		return false
	}
	if counting && r.pause < schedulePause && now.Sub(r.since)/time.Duration(count-r.count)-r.pause < shortRun {
		return true
	}
	r.count = count
	r.since = now
	return false
}

func (u *unit) noteRestarts(p unitProperties) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.recycling.planned = p.restartsItself()
	u.recycling.pause = time.Duration(property[uint64](p, "RestartUSec")) * time.Microsecond
}

// checkRecycling returns a unitFailure if the unit is in a crash loop.
func (u *unit) checkRecycling(ctx context.Context, conn *dbus.Conn) error {
	u.mu.Lock()
	planned := u.recycling.planned
	u.mu.Unlock()
	if !planned {
		return nil
	}
	restarts, err := conn.GetServicePropertyContext(ctx, u.name, "NRestarts")
	if err != nil {
		return fmt.Errorf("query %s: %w", u.name, err)
	}
	count, _ := restarts.Value.Value().(uint32)
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.recycling.loops(count, time.Now()) {
		return unitFailure{fmt.Errorf("%s keeps exiting just after its start", u.name)}
	}
	return nil
}
