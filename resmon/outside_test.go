//go:build system || long

package resmon

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"clusd/resmon/guard"
	"clusd/resmon/types"
)

// slowOutside is a script whose work is the file "on", and whose offline waits for the file "go".
const slowOutside = `online) touch on;; isalive) test -e on;; offline) until test -e go; do sleep 0.01; done; rm -f on;;`

// The end of the lease lets the stop of outside work run to its end, and delays no other resource.
func TestOutsideStopGoesOn(t *testing.T) {
	t.Parallel()
	n := newLapsingNode(t, func(o *Options) { o.StopBudget = time.Second })
	r := n.script(slowOutside)
	r.Group = "slow"
	other := n.shell("other", "", "exec sleep 1000")
	n.run(Online, other, Onlined)
	n.run(Online, r, Onlined)
	n.wait("the verdict", func(e Event) bool { return e.Facts != nil && e.Facts.Work != nil && e.Facts.Work.Outside })
	n.Lease(2, guard.Now()+int64(time.Second))
	n.event(Failed, "other")
	time.Sleep(1500 * time.Millisecond) // past the end of the lease
	n.renew(3)
	n.run(Online, other, Onlined)
	if got := strings.Count(n.verbs(), "offline"); got != 1 {
		t.Errorf("ran %q", n.verbs())
	}
	n.release()
	if e := n.event(Failed, "s1"); !e.Proved {
		t.Errorf("%+v", e)
	}
	if e := n.event(StoppedLate, "s1"); e.Duration < 1500*time.Millisecond {
		t.Errorf("%+v", e)
	}
}

// The guardian of a dead clusd runs a slow stop once, and leaves its time to the next clusd.
func TestOutsideStopWhenClusdDies(t *testing.T) {
	t.Setenv(leaseEnv, "2s")
	dir := shortDir(t)
	p := newProc(t, dir, nil)
	n := lapsingNode{&node{t: t, dir: dir}}
	p.online(n.script(slowOutside))
	p.signal(unix.SIGKILL)
	p.wait()
	p.report("server-dead")
	time.Sleep(3 * time.Second) // past the end of the lease
	if n.read("stopped") != "" {
		t.Error("the guardian has reported while the work runs")
	}
	n.release()
	p.report("stopped")
	if got := strings.Count(n.verbs(), "offline"); got != 1 {
		t.Errorf("ran %q", n.verbs())
	}
	until(t, "the late stop is recorded", func() (string, bool) { return "", n.read("late/s1") != "" })
	if late := guard.TakeLateStops(dir); len(late) != 1 || late[0].Took < 3*time.Second {
		t.Errorf("the late stops are %+v", late)
	}
}

// WorkOutside overrides the verdict on a script in both directions.
func TestScriptVerdictOverridden(t *testing.T) {
	t.Parallel()
	n := newNode(t, nil)
	r := n.script(`online|isalive) ;;`) // it only checks another service
	r.Properties[types.WorkOutside] = uint32(0)
	n.run(Check, r, Stopped)
	n.run(Online, r, Onlined)
	n.run(Offline, r, Stopped)

	const daemon = `online) sleep 1000 >/dev/null 2>&1 & echo $! >pid;; isalive) grep -qs "^State:.[^Z]" /proc/$(cat pid)/status;;`
	n.script(daemon + ` offline) test -e go;;`)
	r.Properties = Properties{"ScriptFilepath": r.Properties["ScriptFilepath"], types.WorkOutside: uint32(1)}
	n.run(Online, r, Onlined)
	n.run(Terminate, r, NotStopped)
	lapsingNode{n}.release()
	n.run(Terminate, r, Stopped)
}

// After a power cut, a probe has the stop of outside work run once, which may fail.
func TestScriptAfterPowerCut(t *testing.T) {
	t.Parallel()
	n := newNode(t, nil)
	r := n.script(`online) touch on;; isalive) test -e on;; offline) exit 1;;`)
	r.ID = "cut" + strings.ToLower(filepath.Base(n.dir))
	n.run(Online, r, Onlined)
	lost, _ := filepath.Glob("/run/clusd-scripts/" + r.ID + "-*")
	for _, file := range append(lost, filepath.Join(n.dir, "on")) {
		if err := os.Remove(file); err != nil {
			t.Fatal(err)
		}
	}
	n.run(Check, r, Active)
	n.run(Terminate, r, Stopped)
	n.run(Check, r, Stopped)
}
