package container

import (
	"context"
	"errors"
	"os"
	"time"

	"github.com/prometheus/procfs"
	"golang.org/x/sys/unix"

	"clusd/internal/workload/tool"
	"clusd/resmon/types"
)

// A container runs on when podman's package is removed. Nothing can start another one then, so the
// end of its processes proves the stop.

// Offline stops the container in order.
func (c *container) Offline(ctx context.Context) error {
	if !c.podmanRemoved() {
		return c.Steps.Offline(ctx)
	}
	c.askToExit(ctx)
	return c.Terminate(ctx)
}

// Terminate stops the container by force.
func (c *container) Terminate(ctx context.Context) error {
	if !c.podmanRemoved() {
		return c.Steps.Terminate(ctx)
	}
	types.ReleaseUnits(ctx, c.Marker.Resource)
	err := errors.Join(c.Env.Scope().Kill(ctx), tool.KillUntilGone(ctx, c.processes))
	if err != nil {
		return err
	}
	return os.RemoveAll(c.Marker.File())
}

// podmanRemoved reports whether podman is missing, and the IDs of the containers are known.
func (c *container) podmanRemoved() bool {
	_, missing := tool.Find("podman")
	return missing != nil && len(c.known(nil)) > 0
}

func (c *container) processes() ([]int, error) { return containerProcesses(c.known(nil)) }

// askToExit has the container's monitor pass on SIGTERM, and waits for up to StopTimeout.
func (c *container) askToExit(ctx context.Context) {
	limit := time.Duration(c.stopTimeout()) * time.Second
	defer types.KeepOn(ctx, c.Env, "waiting for the container to stop", limit)()
	pids, _ := c.processes() // the kill that follows reports the error
	for _, pid := range pids {
		if isMonitor(pid) {
			_ = unix.Kill(pid, unix.SIGTERM) // it may have exited
		}
	}
	for began := time.Now(); len(pids) > 0 && time.Since(began) < limit; pids, _ = c.processes() {
		select {
		case <-ctx.Done():
			return
		case <-time.After(types.Pause(time.Since(began))):
		}
	}
}

func isMonitor(pid int) bool {
	p, err := procfs.NewProc(pid)
	if err != nil {
		return false
	}
	name, _ := p.Comm() // it may have exited
	return name == "conmon"
}
