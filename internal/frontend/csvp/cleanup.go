package csvp

import (
	"context"
	"errors"
	"time"

	"clusd/clusdb/registry"
	"clusd/internal/cluster/audit"
	"clusd/internal/winproto/dcom"
	"clusd/internal/winproto/refusal"
	"clusd/msrpc/auth"
	"clusd/opnums/admin"
)

var iidCleanup = dcom.MustGUID("d6105110-8917-41a5-aa32-8e0aa2933dc9")

// A cleanup continues after its call has timed out. These limits keep it from taking effect long
// after the administrator has forgotten it.
const (
	maxCleanups    = 8
	maxDelay       = 10 * time.Minute
	maxCleanupTime = 10 * time.Minute
)

// flagDontStop is CLUSTERCLEANUP_DONT_STOP_CLUSTER_SERVICE. The flag that skips the wait for the
// service is ignored, because a database can be renamed only after the node has stopped.
const flagDontStop = 1

// cleanupInterface returns IClusterCleanup ([MS-CSVP] 3.8.4).
func cleanupInterface() *dcom.Interface {
	return &dcom.Interface{Name: "IClusterCleanup", IID: iidCleanup, Methods: map[uint16]dcom.Method{
		3: dcom.Handle(cleanUpEvictedNode), 4: dcom.Handle(clearReservation),
	}}
}

type cleanUpIn struct {
	Delay, Timeout uint32 // ms; both count from the call
	Flags          uint32
}

func cleanUpEvictedNode(c *dcom.Call, s *Server, in *cleanUpIn, out *dcom.ResultOut) error {
	const method = "CleanUpEvictedNode"
	if err := s.require(c, method, admin.LevelAll); err != nil {
		out.Result = dcom.ResultOf(err)
		return nil
	}
	delay := time.Duration(in.Delay) * time.Millisecond
	if delay > maxDelay {
		out.Result = dcom.InvalidArgument
		return nil
	}
	timeout := time.NewTimer(time.Duration(in.Timeout) * time.Millisecond)
	defer timeout.Stop()
	select {
	case err := <-s.startCleanup(delay, in.Flags&flagDontStop == 0, c.Identity, audit.Caller(c.Identity, c.Remote, method)):
		out.Result = dcom.ResultOf(err)
	case <-timeout.C:
		out.Result = errTimeout
	case <-c.Context().Done():
		return c.Context().Err()
	}
	return nil
}

// startCleanup runs a cleanup in the background and audits its outcome. The channel receives the
// result.
func (s *Server) startCleanup(delay time.Duration, mayStop bool, id *auth.Identity, who registry.Who) <-chan error {
	result := make(chan error, 1)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ctx.Err() != nil || len(s.cleanups) == cap(s.cleanups) {
		result <- errBusy
		return result
	}
	s.cleanups <- struct{}{}
	s.wg.Go(func() {
		err := s.cleanUp(delay, mayStop, id)
		r := audit.Record{Who: who, Outcome: audit.Refused, What: "clean up node " + s.cfg.NodeName, Err: err}
		if err == nil {
			r.Outcome, r.What = audit.Changed, "cleaned up "+s.cfg.NodeName
			r.Names = []string{r.What}
		} else if errors.Is(err, dcom.AccessDenied) {
			r.Outcome = audit.Denied
		}
		audit.Write(&s.cfg.Audit, &r)
		<-s.cleanups
		result <- err
	})
	return result
}

// cleanUp waits, and cleans up unless the caller has lost the account or the access meanwhile.
func (s *Server) cleanUp(delay time.Duration, mayStop bool, id *auth.Identity) error {
	select {
	case <-time.After(delay):
	case <-s.ctx.Done():
		return s.ctx.Err()
	}
	if delay > 0 && (id.Ended != nil && id.Ended() != nil || s.cfg.Node.Access(s.ctx, id) < admin.LevelAll) {
		return dcom.AccessDenied
	}
	ctx, cancel := context.WithTimeout(s.ctx, maxCleanupTime)
	defer cancel()
	return s.cfg.Node.CleanUp(ctx, mayStop)
}

// clearReservation refuses ClearPR. It names a disk by Windows' device number, which could mean any
// disk here, and a cleared reservation could let two nodes write.
func clearReservation(c *dcom.Call, s *Server, _ *struct{ Disk uint32 }, out *dcom.ResultOut) error {
	out.Result = s.unsupported(c, refusal.Method, "ClearPR")
	return nil
}
