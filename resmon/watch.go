package resmon

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"clusd/internal/host/guardrules"
	"clusd/resmon/guard"
	"clusd/resmon/link"
)

// This file ends a guardian that hangs. Its resources would otherwise run beyond the lease.

// watchGuardian kills the guardian if it does not answer while the lease ends. replaceGuardian then
// kills the resources.
func (m *Monitor) watchGuardian() {
	var answered guardrules.Lease // the last lease during whose end the guardian has answered
	for {
		lease, g, needed := m.needsGuardian(answered)
		if needed && g != nil {
			if answers(m.ctx, g.link, time.Duration(lease.Patience())) {
				answered = lease
			} else if _, _, needed = m.needsGuardian(answered); needed { // a new lease gives it more time
				g.kill("it did not answer at the end of the run lease")
			}
		}
		now := guard.Now()
		select {
		case <-m.ctx.Done():
			return
		case <-time.After(time.Duration(lease.NextCheck(now) - now)):
		}
	}
}

// needsGuardian returns the lease and the guardian, and whether a resource depends on it now.
func (m *Monitor) needsGuardian(answered guardrules.Lease) (guardrules.Lease, *guardian, bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	now, lease := guard.Now(), guardrules.Lease{Incarnation: m.lease.Incarnation, Until: m.lease.Until, Budget: m.lease.StopBudget}
	if !lease.Ending(now) {
		return lease, m.guardian, false
	}
	for id, s := range m.slots {
		var r guardrules.Resource
		switch {
		case !s.dirty || s.doubt:
			continue
		case m.suspensions.resources[id]:
			r.State = guardrules.Suspended
		case !s.cleanStopEnd.IsZero():
			r.State, r.Limit = guardrules.Stopping, now+int64(time.Until(s.cleanStopEnd))
		}
		if lease.NeedsGuardian(r, now, answered == lease) {
			return lease, m.guardian, true
		}
	}
	return lease, m.guardian, false
}

// answers reports whether a guardian replies in time, or the link or ctx ends. A guardian of an
// earlier release replies with an error, which counts too. The time is taken in steps, so that a
// stall of the whole machine uses up only one of them.
func answers(ctx context.Context, l *link.Conn, patience time.Duration) bool {
	const steps = 4
	ctx, cancel := context.WithCancel(ctx)
	replied := make(chan struct{})
	go func() {
		defer close(replied)
		_ = l.Call(ctx, guard.OpPing, nil, nil)
	}()
	defer func() { cancel(); <-replied }()
	for range steps {
		select {
		case <-replied:
			return true
		case <-time.After(patience / steps):
		}
	}
	return false
}

// budgetFile holds the stop budget, for the processes that come after this clusd.
const budgetFile = "budget"

// saveBudget ignores errors, because without the file those processes only wait less long. The
// disk may be slow, so no lock may be held.
func saveBudget(dir string, budget time.Duration) {
	_ = os.WriteFile(filepath.Join(dir, budgetFile), []byte(budget.String()), 0o600)
}

// earlierPatience returns how long the guardian of an earlier clusd may take to answer. That clusd
// has just ended, and its lease has about three stop budgets left.
func (o Options) earlierPatience() time.Duration {
	text, _ := os.ReadFile(filepath.Join(o.Dir, budgetFile))
	saved, _ := time.ParseDuration(string(text)) // 0 after any error
	return max(o.StopBudget, saved)
}

// watchEarlier kills the guardian of an earlier clusd if it stops answering before ctx ends.
func (o Options) watchEarlier(ctx context.Context, conn *net.UnixConn, l *link.Conn) {
	patience := o.earlierPatience()
	for waited := false; !o.killIfHung(ctx, conn, l, patience); waited = true {
		select {
		case <-ctx.Done():
			return
		case <-time.After(patience):
		}
		if !waited {
			o.Log("info", "waiting for the guardian of the previous process to stop its resources", nil)
		}
	}
}

// killIfHung kills the guardian at the other end of conn unless it answers, and reports whether it
// did. Its hosts then stop their resources, and the next guardian proves that.
func (o Options) killIfHung(ctx context.Context, conn *net.UnixConn, l *link.Conn, patience time.Duration) bool {
	if answers(ctx, l, patience) {
		return false
	}
	pid, err := peerProcess(conn)
	if err != nil {
		o.Log("error", "the guardian of the previous process does not answer, and cannot be found", map[string]string{"error": err.Error()})
		return false
	}
	o.Log("error", "the guardian of the previous process does not answer, so it is killed", map[string]string{"process": fmt.Sprint(pid)})
	process := openProcess(pid)
	process.kill()
	process.await(guardianTime)
	return true
}

// peerProcess returns the ID of the process that listens at the other end of a connection.
func peerProcess(conn *net.UnixConn) (int, error) {
	raw, err := conn.SyscallConn()
	if err != nil {
		return 0, err
	}
	var peer *unix.Ucred
	var failed error
	err = raw.Control(func(fd uintptr) { peer, failed = unix.GetsockoptUcred(int(fd), unix.SOL_SOCKET, unix.SO_PEERCRED) })
	if err = errors.Join(err, failed); err != nil {
		return 0, err
	}
	return int(peer.Pid), nil
}

// dialGuardian connects to the guardian that runs in a directory.
func dialGuardian(dir string) (*net.UnixConn, error) {
	return net.DialUnix("unix", nil, &net.UnixAddr{Name: filepath.Join(dir, guard.SocketOf), Net: "unix"})
}

// killHungGuardian kills the guardian in o.Dir, if there is one and it does not answer.
func (o Options) killHungGuardian() {
	conn, err := dialGuardian(o.Dir)
	if err != nil {
		return
	}
	l := link.New(conn)
	defer l.Close()
	go l.Serve(func(link.Message) {}) //nolint:errcheck // it ends with the link
	o.killIfHung(context.Background(), conn, l, o.earlierPatience())
}
