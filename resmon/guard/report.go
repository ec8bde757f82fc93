package guard

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"
)

// setPeers stores the peer data from clusd and builds the Reporter. Empty data keeps the current
// Reporter.
func (g *guardian) setPeers(p Peers) error {
	g.mu.Lock()
	g.Alone = p.Alone
	g.mu.Unlock()
	var err error
	if name := filepath.Join(g.Dir, AloneOf); p.Alone {
		// Without the file, Sweep assumes several nodes, which is safe.
		_ = os.WriteFile(name, nil, 0o600)
	} else if _, missing := os.Stat(name); missing == nil {
		// On a read-only disk, even removing a missing file fails.
		err = os.Remove(name)
	}
	if g.options.Reporter == nil || p.Peers == "" {
		return err
	}
	r, failed := g.options.Reporter(p.Peers)
	if failed != nil {
		return errors.Join(err, fmt.Errorf("prepare to report to other nodes: %w", failed))
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.reporter = r
	return err
}

// watchServer opens a pidfd for clusd, because the end of its link does not mean that the process
// has exited.
func (g *guardian) watchServer(pid int) {
	fd, err := unix.PidfdOpen(pid, 0)
	if err != nil {
		fd = -1
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.server >= 0 {
		_ = unix.Close(g.server)
	}
	g.server = fd
}

func (g *guardian) report() (Reporter, uint64, int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.reporter, g.lease.Incarnation, g.server
}

// reportServerDead notifies the other nodes as soon as the clusd process has exited.
func (g *guardian) reportServerDead(ctx context.Context) {
	r, incarnation, server := g.report()
	if r == nil || incarnation == 0 || server < 0 {
		return
	}
	for {
		n, err := unix.Poll([]unix.PollFd{{Fd: int32(server), Events: unix.POLLIN}}, int(reportTime.Milliseconds()))
		if n > 0 {
			break
		}
		if ctx.Err() != nil || err != nil && !errors.Is(err, unix.EINTR) {
			return
		}
	}
	g.logReportError(ctx, r.ServerDead(ctx, incarnation))
}

// awaitReport waits for reportServerDead, which may finish after the resources have stopped. It
// does not wait for a clusd whose reload came too late: that is the same process, still alive, and
// is itself waiting for this guardian to exit.
func (g *guardian) awaitReport(reported <-chan struct{}) {
	g.mu.Lock()
	detached, server := g.detached, g.server
	g.mu.Unlock()
	if detached && server >= 0 {
		if n, err := unix.Poll([]unix.PollFd{{Fd: int32(server), Events: unix.POLLIN}}, 0); n == 0 && err == nil {
			return
		}
	}
	select {
	case <-reported:
	case <-g.reportCtx.Done():
	case <-time.After(reportTime):
	}
}

// reportStopped notifies the other nodes that all resources here have stopped.
func (g *guardian) reportStopped(ctx context.Context) {
	r, incarnation, _ := g.report()
	if r == nil || incarnation == 0 {
		return
	}
	limited, cancel := context.WithTimeout(ctx, reportTime)
	defer cancel()
	g.logReportError(ctx, r.Stopped(limited, incarnation))
}

func (g *guardian) logReportError(ctx context.Context, err error) {
	if err != nil && ctx.Err() == nil {
		g.log("error", "failed to notify the other nodes", map[string]string{"error": err.Error()})
	}
}
