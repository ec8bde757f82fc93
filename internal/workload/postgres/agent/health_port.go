package agent

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strconv"
	"time"

	"clusd/internal/api/postgres"
	"clusd/internal/workload/postgres/task"
	"clusd/resmon/types"
)

// This file notices a primary whose port is blocked, which no check on its own socket shows.

func dialPort(ctx context.Context, peer types.PeerView, port int) error {
	dialer := net.Dialer{Timeout: time.Second}
	conn, err := dialer.DialContext(ctx, "tcp", net.JoinHostPort(peer.Addresses[0], strconv.Itoa(port)))
	if err != nil {
		return err
	}
	return conn.Close()
}

// checkPrimaryPort reports a primary that seems healthy to itself, but accepts no connection from
// this node. All nodes together connect at most about once a second.
func (s *supervisor) checkPrimaryPort(ctx context.Context) {
	for failures := 0; ctx.Err() == nil; {
		now, detail := s.situation.Load(), ""
		at := slices.IndexFunc(now.View.Peers, func(p types.PeerView) bool {
			return p.Up && p.Role && p.Node != now.config.node && len(p.Addresses) > 0 && task.ReportOf(p, now.config.clone).State == postgres.Primary
		})
		if failures++; at < 0 || s.suspended.Load() || dialPort(ctx, now.View.Peers[at], now.config.port) == nil {
			failures = 0
		}
		if failures >= 3 {
			detail = fmt.Sprintf("it cannot connect to port %d of %s", now.config.port, now.View.Peers[at].Name)
		}
		s.findings.Set(postgres.PrimaryUnreachable, detail, "check the firewalls of both nodes")
		if failures > 0 {
			task.Pause(ctx, task.SlowTick)
		} else {
			task.Pause(ctx, max(time.Duration(len(now.View.Peers)-1)*time.Second, s.healthInterval()))
		}
	}
}

// portBlocked reports whether neither the primary's own node nor any standby can connect to it.
// One side alone proves nothing about the clients.
func (s *supervisor) portBlocked(ctx context.Context) bool {
	for _, m := range s.record.Standbys {
		if !task.HasFinding(task.ReportOf(s.peer(m.Node), s.config.clone).Findings, postgres.PrimaryUnreachable) {
			return false
		}
	}
	own := s.peer(s.config.node)
	return len(s.record.Standbys) > 0 && own.Up && dialPort(ctx, own, s.config.port) != nil && ctx.Err() == nil
}
