package admin

import (
	"context"
	"time"

	"clusd/clusdb"
	"clusd/clusdb/registry"
	"clusd/failover"
	"clusd/failover/engine"
	"clusd/internal/api/control"
	"clusd/internal/api/forecast"
	"clusd/internal/api/reason"
	"clusd/internal/cluster/claimindex"
	"clusd/opnums/win32"
)

// A dry run is a second Cluster on a private copy of the database and the planner. The operations
// run on it unchanged, so they make the same checks as on the cluster itself.

const (
	maxDryRuns    = 4                // on one node; each holds a copy of the planner's state
	maxDryRunWait = 10 * time.Second // for one of them to end
)

// transactor runs the transactions of a Cluster on the copy of a dry run, or else on the database.
// An interface would make the closure of every read escape to the heap.
type transactor struct {
	db  *clusdb.DB
	run *engine.DryRun
}

func (t transactor) Local(fn func(tx *registry.Tx) error) error {
	if t.run != nil {
		return t.run.Local(fn)
	}
	return t.db.Local(fn)
}

func (t transactor) View(ctx context.Context, fn func(tx *registry.Tx) error) error {
	if t.run != nil {
		return t.run.View(ctx, fn)
	}
	return t.db.View(ctx, fn)
}

func (t transactor) Update(ctx context.Context, who registry.Who, fn func(tx *registry.Tx) error) error {
	if t.run != nil {
		return t.run.Update(ctx, who, fn)
	}
	return t.db.Update(ctx, who, fn)
}

// dryRunner is an Engine that can copy the cluster.
type dryRunner interface {
	BeginDryRun(ctx context.Context) (*engine.DryRun, error)
}

var _ dryRunner = (*engine.Engine)(nil)

// DryRun calls fn while the session acts on a copy of the cluster, and returns what its operations
// would do. The error is that of fn. Each operation checks the caller's access as usual.
func (s *Session) DryRun(fn func() error) (*forecast.Forecast, error) {
	if err := s.requireRead(); err != nil {
		return nil, err
	}
	copied, err := s.copyCluster()
	if err != nil {
		return nil, err
	}
	defer func(cluster *Cluster, ctx context.Context, condition func(*registry.Tx) error) {
		s.Cluster, s.ctx, s.condition, s.deleted = cluster, ctx, condition, nil
		<-cluster.dryRunSlots
	}(s.Cluster, s.ctx, s.condition)
	s.Cluster, s.ctx = copied, clusdb.ReadOnly(s.ctx)
	if err = fn(); err != nil {
		return nil, err
	}
	return copied.endDryRun(s.ctx)
}

// InDryRun reports whether the cluster is the copy of a dry run.
func (c *Cluster) InDryRun() bool { return c.dryRun != nil }

// copyCluster takes one of dryRunSlots, and returns the Cluster of a new dry run.
func (s *Session) copyCluster() (*Cluster, error) {
	runner, ok := s.engine.(dryRunner)
	if !ok {
		return nil, refusef(win32.ErrInvalidFunction, "a dry run needs the failover engine, and cannot contain another dry run")
	}
	select {
	case s.dryRunSlots <- struct{}{}:
	case <-time.After(maxDryRunWait):
		return nil, refusef(win32.ErrBusy, "node %q already has %d dry runs: try again later", s.nodeName, maxDryRuns)
	case <-s.ctx.Done():
		return nil, s.ctx.Err()
	}
	run, err := runner.BeginDryRun(s.ctx)
	if err != nil {
		<-s.dryRunSlots
		return nil, err
	}
	return &Cluster{ // with empty caches, because those of the cluster must not see the copy
		db: s.db, data: transactor{run: run}, dryRun: run, engine: dryRunEngine{s.engine, run}, nodeName: s.nodeName, version: s.version, log: s.log,
		schemas: s.schemas, types: s.types, controls: &controlTable{rows: s.controls.rows},
		claims: claimindex.New(run, s.engine.ViewResource), stale: make(chan struct{}, 1),
	}, nil
}

func (c *Cluster) endDryRun(ctx context.Context) (*forecast.Forecast, error) {
	f, err := c.dryRun.Forecast(ctx)
	if err != nil {
		return nil, err
	}
	f.Summary.Refused = nil // the operations have returned their refusals, or have tried again
	return f.Summary, nil
}

// dryRunEngine sends requests to the planner of a dry run.
type dryRunEngine struct {
	Engine
	run *engine.DryRun
}

func (e dryRunEngine) Do(ctx context.Context, who registry.Who, r failover.Request) (uint32, error) {
	code, _, _, err := e.DoExplained(ctx, who, r)
	return code, err
}

func (e dryRunEngine) DoExplained(ctx context.Context, who registry.Who, r failover.Request) (uint32, string, reason.Step, error) {
	return e.run.DoExplained(ctx, who, r)
}

// Control passes on only the codes with which clusd itself inspects a node.
func (e dryRunEngine) Control(ctx context.Context, node uint32, resource, typeName string, code uint32, in []byte) ([]byte, uint32, error) {
	if _, own := control.Find(code); !own || code&ControlModifies != 0 {
		return nil, 0, clusdb.ErrReadOnly
	}
	return e.Engine.Control(clusdb.Writable(ctx), node, resource, typeName, code, in) // the database carries it to the node
}
