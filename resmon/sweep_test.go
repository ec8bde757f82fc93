//go:build system || long

package resmon

import (
	"os/exec"
	"slices"
	"testing"
)

// sweep is what systemd runs when the service has ended.
func sweep(t *testing.T, dir string) {
	t.Helper()
	if out, err := exec.Command(self(), "test-sweep", dir).CombinedOutput(); err != nil {
		t.Errorf("sweep: %v: %s", err, out)
	}
}

// If clusd, the guardian and the hosts are killed at once, the sweep stops detached processes
// without waiting for the next start. It does nothing while a guardian is alive, even during a
// reload.
func TestSweep(t *testing.T) {
	t.Setenv(leaseEnv, "1h")
	p := newProc(t, shortDir(t), func(o *Options) { o.Adopt = true })
	cgroup := p.apps()
	running := pidsBelow(cgroup)
	if sweep(t, p.dir); !slices.Equal(pidsBelow(cgroup), running) {
		t.Errorf("with a clusd that lives, %v run, want %v", pidsBelow(cgroup), running)
	}
	p.send(toClusd{Detach: true})
	p.wait()
	if sweep(t, p.dir); !slices.Equal(pidsBelow(cgroup), running) {
		t.Errorf("while clusd is reloaded, %v run, want %v", pidsBelow(cgroup), running)
	}
	next := newProc(t, p.dir, func(o *Options) { o.Adopt = true })
	next.killAll(func() bool { return true }, nil)
	for range 2 { // the second time there is nothing to do
		if sweep(t, p.dir); len(pidsBelow(cgroup)) > 0 {
			t.Errorf("%v are left", pidsBelow(cgroup))
		}
	}
	sweep(t, t.TempDir()) // nor where nothing has ever run
}
