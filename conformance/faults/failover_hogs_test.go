package faults

import (
	"os/exec"
	"syscall"
	"testing"
	"time"

	"clusd/conformance/internal/beats"
	"clusd/conformance/nodes"
	"clusd/conformance/soak"
)

// While four busy loops saturate two CPUs, no group moves and no resource restarts. The test takes
// ten minutes, so only `make soak` runs it.
func TestFailoverHogs(t *testing.T) {
	lasts := soak.Time(0, 10*time.Minute)
	if lasts == 0 {
		return
	}
	c := start(t, nodes.FaultOptions{})
	g := beats.NewGroup(t, c.Cluster, "hogs")
	for range 4 {
		hog := exec.Command("sh", "-c", "while :; do :; done")
		hog.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
		if err := hog.Start(); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() {
			if err := hog.Process.Kill(); err != nil {
				t.Error(err)
			}
			_ = hog.Wait() // it was killed
		})
	}
	ctx := t.Context()
	nodes.Sleep(ctx, lasts)
	if _, err := g.AwaitOnline(ctx, c.Nodes...); err != nil {
		t.Fatal(err)
	}
	if _, runs, err := g.ShortestGap(); err != nil || runs != len(g.Files) {
		t.Errorf("%d runs of %d resources (%v)", runs, len(g.Files), err)
	}
}
