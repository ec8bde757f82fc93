//go:build system || long

package resmon

import (
	"slices"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"clusd/resmon/guard"
)

// hangGuardian stops the guardian until clusd kills it, or the test ends.
func (p *proc) hangGuardian() {
	p.t.Helper()
	pid := p.status.Guardian
	p.hang(pid)
	p.t.Cleanup(func() {
		if !zombie(pid) {
			_ = unix.Kill(pid, unix.SIGCONT)
		}
	})
}

// A node that is cut off has no lease to deliver. clusd must find its hung guardian all the same,
// and end the resources before the lease does.
func TestGuardianHangsWithoutRenewals(t *testing.T) {
	const lease = 4 * time.Second
	t.Setenv(leaseEnv, lease.String())
	p := newProc(t, shortDir(t), func(o *Options) { o.StopBudget = lease / 4 })
	cgroup := p.apps()
	p.send(toClusd{Cut: true})
	cut := guard.Now()
	time.Sleep(lease / 4) // the last lease has reached the guardian
	p.hangGuardian()
	if took := time.Duration(p.emptied(cgroup) - cut); took > lease {
		t.Errorf("ran on for %v after the lease", took-lease)
	}
	e := p.event("the guardian's loss", func(e Event) bool { return e.Kind == Guardian })
	if e.Reason != "the guardian was killed: it did not answer at the end of the run lease" {
		t.Errorf("the reason is %q", e.Reason)
	}
}

// The sweep and the next clusd each end a guardian that hangs, and its resources.
func TestGuardianHangsWhenClusdDies(t *testing.T) {
	for name, next := range map[string]func(t *testing.T, dir string){
		"sweep":  sweep,
		"start":  func(t *testing.T, dir string) { t.Helper(); newProc(t, dir, nil) },
		"reload": func(t *testing.T, dir string) { t.Helper(); newProc(t, dir, func(o *Options) { o.Adopt = true }) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Setenv(leaseEnv, "1h")
			p := newProc(t, shortDir(t), nil)
			cgroup := p.apps()
			running := pidsBelow(cgroup)
			p.hangGuardian()
			p.signal(unix.SIGKILL)
			p.wait()
			next(t, p.dir)
			left := slices.DeleteFunc(pidsBelow(cgroup), func(pid string) bool { return !slices.Contains(running, pid) })
			if len(left) > 0 || !zombie(p.status.Guardian) {
				t.Errorf("of the resources' processes %v, %v are left; the guardian has ended: %t", running, left, zombie(p.status.Guardian))
			}
		})
	}
}
