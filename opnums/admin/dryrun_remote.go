package admin

import (
	"fmt"
	"sync"
	"time"

	"clusd/clusdb"
	"clusd/clusdb/schema"
	"clusd/internal/api/forecast"
	"clusd/opnums/win32"
)

// This file keeps the dry runs that span several requests of a ClusAPI client.

// dryRunIdleTime is how long a dry run waits for its client's next request.
const dryRunIdleTime = 15 * time.Second

type remoteDryRun struct {
	owner string // the SID of the account

	mu       sync.Mutex // held during each request; guards the following
	cluster  *Cluster   // nil once it has ended
	expiry   *time.Timer
	forecast *forecast.Forecast
}

// remoteDryRuns holds the open dry runs by their IDs.
type remoteDryRuns struct {
	mu   sync.Mutex
	byID map[string]*remoteDryRun
}

// beginDryRun implements control.BeginDryRun.
func beginDryRun(s *Session) (forecast.DryRun, error) {
	copied, err := s.copyCluster()
	if err != nil {
		return forecast.DryRun{}, err
	}
	c, id := s.Cluster, fmt.Sprintf("%08x%s", forecast.IDPrefix, schema.NewID()[8:])
	run := &remoteDryRun{owner: s.client.Who().SID, cluster: copied}
	c.dryRuns.mu.Lock()
	defer c.dryRuns.mu.Unlock()
	c.dryRuns.byID[id] = run
	run.expiry = time.AfterFunc(dryRunIdleTime, func() {
		run.mu.Lock()
		defer run.mu.Unlock()
		c.dropDryRun(id, run)
	})
	return forecast.DryRun{ID: id}, nil
}

// dropDryRun ends a dry run whose lock the caller holds.
func (c *Cluster) dropDryRun(id string, run *remoteDryRun) {
	if run.cluster == nil {
		return
	}
	run.cluster, run.forecast = nil, nil
	<-c.dryRunSlots
	c.dryRuns.mu.Lock()
	defer c.dryRuns.mu.Unlock()
	delete(c.dryRuns.byID, id)
}

// lockDryRun returns an open dry run of the caller, who must unlock it.
func (s *Session) lockDryRun(id string) (*remoteDryRun, error) {
	s.dryRuns.mu.Lock()
	run := s.dryRuns.byID[id]
	s.dryRuns.mu.Unlock()
	if run != nil && run.owner == s.client.Who().SID {
		run.mu.Lock()
		if run.cluster != nil {
			run.expiry.Stop()
			return run, nil
		}
		run.mu.Unlock()
	}
	return nil, refusef(win32.ErrCancelled, "the dry run has ended, or was idle for %s: begin it again", dryRunIdleTime)
}

func (r *remoteDryRun) unlock() {
	if r.cluster != nil {
		r.expiry.Reset(dryRunIdleTime)
	}
	r.mu.Unlock()
}

// JoinDryRun makes the session act on the dry run that control.BeginDryRun has begun. Other requests
// of that dry run wait until leave is called.
func (s *Session) JoinDryRun(id string) (leave func(), err error) {
	if err = s.requireAll(); err != nil { // the copy would miss a revocation
		return nil, err
	}
	run, err := s.lockDryRun(id)
	if err != nil {
		return nil, err
	}
	s.Cluster, s.ctx = run.cluster, clusdb.ReadOnly(s.ctx)
	return run.unlock, nil
}

// readForecast implements control.ReadForecast. A client whose buffer was too small asks again.
func readForecast(s *Session, of forecast.DryRun) (_ *forecast.Forecast, err error) {
	run, err := s.lockDryRun(of.ID)
	if err != nil {
		return nil, err
	}
	defer run.unlock()
	if run.forecast == nil {
		run.forecast, err = run.cluster.endDryRun(s.ctx)
	}
	return run.forecast, err
}

// endRemoteDryRun implements control.EndDryRun.
func endRemoteDryRun(s *Session, of forecast.DryRun) (int, error) {
	run, err := s.lockDryRun(of.ID)
	if err != nil {
		return 0, err
	}
	defer run.unlock()
	s.dropDryRun(of.ID, run)
	return 1, nil
}
