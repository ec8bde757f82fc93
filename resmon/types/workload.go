package types

import (
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"os"
	"path/filepath"
	"strings"
	"time"

	"clusd/internal/host/atomicfile"
)

// workload records what a script may have started outside its scope, such as a systemd unit or a
// container. A failing check does not prove such a workload stopped, because it may hang or wait in
// a queue. The record is a file, so that later resource hosts know it.
type workload struct {
	env      Env
	resource Resource
	script   string
	path     string // of the record
}

// markerDir holds the records of workloads.
const markerDir = "/run/clusd-scripts"

// workloadState says which results of the stop action leave a resource unproved.
type workloadState string

const (
	// None: the resource was not started, or runs in its scope. It has no record.
	workloadNone workloadState = "none"
	// A killed stop: the start has ended, but the resource has not come up. Many scripts fail to
	// stop what they have failed to start, and that must not prevent a failover.
	workloadUnconfirmed workloadState = "unconfirmed"
	// A killed or failed stop: the start is running or was killed, so its request may be queued.
	workloadStarting workloadState = "starting"
	// Any result but success: the resource was alive while its scope was empty.
	workloadOutside workloadState = ""
)

// newWorkload returns the record of a resource. Its path depends on the node's name, because several
// nodes may share a machine.
func newWorkload(env Env, r Resource, script string) workload {
	h := fnv.New64a()
	_, _ = h.Write([]byte(r.Node + "\x00" + script)) // never fails
	return workload{env, r, script, filepath.Join(markerDir, fmt.Sprintf("%s-%x", r.ID, h.Sum64()))}
}

func (w workload) state() workloadState {
	b, err := os.ReadFile(w.path)
	if _, missing := os.Stat(w.path); err != nil && missing != nil {
		return workloadNone
	}
	return workloadState(b)
}

func (w workload) outside() bool { return w.state() == workloadOutside }

// mayRun reports whether the resource has processes or outside work.
func (w workload) mayRun() bool {
	empty, unknown := w.env.Scope().Empty()
	return unknown == nil && !empty || w.outside()
}

// declaredInside reports whether the administrator asserts that the scope holds all the work.
func (w workload) declaredInside() bool { return w.resource.Properties.Get(WorkOutside) == uint32(0) }

func (w workload) bootRecord() bootRecord { return bootRecord(filepath.Base(w.path)) }

// diedWithWork reports whether the machine went down while the workload ran outside. The stop action
// then runs once. It may fail because nothing runs, so the health check decides.
func (w workload) diedWithWork() bool { return w.bootRecord().exists() && w.state() == workloadNone }

// judge reports the verdict on a workload that is alive, and records one that is outside.
func (w workload) judge(noProcess bool) error {
	work := programVerdict(w.resource, noProcess || w.outside())
	SetWork(w.env, work)
	if !work.Outside {
		return nil
	}
	if err := w.record(workloadOutside); err != nil {
		return err
	}
	w.bootRecord().keep(w.env)
	w.reportScriptOnDisk()
	return nil
}

// reportScriptOnDisk reports a script with outside work that lies on a disk of its providers. A
// fault of that disk takes away the script and the means to see the work, so nothing could prove
// the stop.
func (w workload) reportScriptOnDisk() {
	for _, p := range w.resource.Providers {
		point := p.Properties.Text("MountPoint")
		if strings.HasSuffix(strings.ToLower(p.Type), ":filesystem") { // the OCF agent
			point = p.Properties.Text("directory")
		}
		if filepath.IsAbs(point) && strings.HasPrefix(filepath.Clean(w.script), filepath.Clean(point)+"/") {
			SetTrouble(w.env, "script on disk", Trouble{
				Kind:   InDanger,
				Text:   fmt.Sprintf("its script is on the disk %q, so its outside work may not be stopped if that disk or the node fails", p.Name),
				Advice: "install the script on each node, and set ScriptFilepath to that file",
			})
		}
	}
}

// record changes the state. Only a stop ends workloadOutside.
func (w workload) record(state workloadState) error {
	if w.outside() {
		return nil
	}
	if state == workloadNone {
		return w.forget()
	}
	err := os.MkdirAll(markerDir, 0o755)
	if err == nil {
		err = atomicfile.WriteVolatile(w.path, []byte(state), 0o600)
	}
	// Only root can write the record, or start system units and containers.
	if err != nil && os.Geteuid() == 0 {
		return fmt.Errorf("failed to record that a workload may run outside the scope: %w", err)
	}
	return nil
}

func (w workload) forget() error {
	w.bootRecord().remove()
	if w.state() == workloadNone {
		return nil
	}
	return os.RemoveAll(w.path)
}

// start runs the start action, and then confirm.
func (w workload) start(action, confirm func() error) error {
	if err := w.record(workloadStarting); err != nil {
		return err
	}
	err := action()
	if wasKilled(err) {
		return err
	}
	if err = errors.Join(err, w.record(workloadUnconfirmed)); err != nil {
		return err
	}
	if err = confirm(); err != nil {
		return err
	}
	return w.record(workloadNone)
}

// check runs a health check, and records a workload that is alive while the scope is empty.
func (w workload) check(action func() error) error {
	// Checked first: afterwards, the last process may have just exited.
	empty, unknown := w.env.Scope().Empty()
	if err := action(); err != nil {
		return err
	}
	return w.judge(empty && unknown == nil)
}

// stopped takes the result of the stop action, which verbs names, once the scope is empty. It
// removes the record, or says why the workload may still be running.
func (w workload) stopped(verbs string, result error) error {
	var why string
	switch state := w.state(); {
	case w.declaredInside():
		return w.forget()
	case state == workloadOutside && errors.Is(result, errUnknownVerb):
		why = "the script is alive without a process (one that only checks a service needs WorkOutside=0)"
	case state == workloadOutside && result != nil:
		why = "the script started a workload outside its own processes"
	case state == workloadStarting && result != nil && !errors.Is(result, errUnknownVerb),
		state == workloadUnconfirmed && wasKilled(result):
		why = "another program may still complete the script's start"
	default:
		return w.forget()
	}
	return fmt.Errorf("%s, so %s must succeed; if you stopped the workload by hand, remove %s: %w", why, verbs, w.path, result)
}

// stopContext returns the context of a stop action. If a kill of the scope may end the workload, the
// action gets only half of the time that ctx has left.
func (w workload) stopContext(ctx context.Context) (context.Context, context.CancelFunc) {
	if deadline, ok := ctx.Deadline(); ok && !w.outside() {
		return context.WithTimeout(ctx, time.Until(deadline)/2)
	}
	return context.WithCancel(ctx)
}
