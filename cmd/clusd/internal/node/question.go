package node

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"clusd/clusdb"
	"clusd/cmd/clusd/internal/buildinfo"
	"clusd/cmd/clusd/internal/logging"
	"clusd/failover/engine"
	"clusd/internal/api/control"
	"clusd/internal/api/health"
)

// queryEngine extends the engine's Ask with queries that only this process can answer.
type queryEngine struct {
	*engine.Engine
	db     *clusdb.DB
	node   string
	recent *logging.Recent
	pid    int
	now    func() time.Time
}

func newQueryEngine(n *nodeEngine, name string, recent *logging.Recent) *queryEngine {
	return &queryEngine{n.engine, n.db, name, recent, os.Getpid(), time.Now}
}

// logAnswer is the reply to a control.LogQuestion. clusctl uses the same format.
type logAnswer struct {
	Node    string            `json:"node"`
	Process int               `json:"process"`
	Log     []json.RawMessage `json:"log"`
}

// Health adds the version of this program to the engine's facts.
func (a *queryEngine) Health(ctx context.Context) (health.Snapshot, error) {
	s, err := a.Engine.Health(ctx)
	s.Program = buildinfo.Version
	return s, err
}

// remarks answers clients of earlier releases. It omits what those derive from the states.
func (a *queryEngine) remarks(ctx context.Context) ([]byte, error) {
	s, err := a.Health(ctx)
	if err != nil {
		return nil, err
	}
	kinds := []health.Kind{health.NodePaused, health.GroupFailed, health.GroupOffline, health.InstanceOffline, health.Maintenance, health.Unsuspendable}
	derived := func(p health.Problem) bool {
		return slices.Contains(kinds, p.Kind) || p.Kind == health.NodeDown && p.Detail == ""
	}
	lines := func(list []health.Problem) []string { return health.Lines(slices.DeleteFunc(list, derived)) }
	r := health.Assess(s)
	return json.Marshal(control.Remarks{Problems: lines(r.Problems), Notes: lines(r.Notes), Program: s.Program})
}

// Ask answers queries for the log and for status remarks, and passes all others to the engine.
func (a *queryEngine) Ask(ctx context.Context, question []byte) ([]byte, error) {
	var head struct{ Kind string } // the other fields have a type that depends on the kind
	if err := json.Unmarshal(question, &head); err != nil {
		return nil, fmt.Errorf("%w: %w", engine.ErrQuestion, err)
	}
	switch head.Kind {
	case control.AskLog:
		return a.log(ctx, question)
	case control.AskRemarks:
		return a.remarks(ctx)
	}
	return a.Engine.Ask(ctx, question)
}

// log answers a control.LogQuestion.
func (a *queryEngine) log(ctx context.Context, question []byte) ([]byte, error) {
	var q control.LogQuestion
	if err := json.Unmarshal(question, &q); err != nil {
		return nil, fmt.Errorf("%w: %w", engine.ErrQuestion, err)
	}
	if q.Node != "" && !strings.EqualFold(q.Node, a.node) {
		return a.peerLog(ctx, q)
	}
	return a.ownLog(q.Minutes)
}

// ownLog returns the last minutes of this node's log, or for 0 all of it.
func (a *queryEngine) ownLog(minutes float64) ([]byte, error) {
	var from time.Time
	if minutes > 0 {
		from = a.now().Add(-time.Duration(minutes * float64(time.Minute)))
	}
	return json.Marshal(logAnswer{a.node, a.pid, a.recent.Since(from)})
}
