package node

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"clusd/cmd/clusd/internal/logging"
	"clusd/cmd/clusd/internal/status"
	"clusd/failover/engine"
)

// queryEngine is the engine with what this process can say besides.
type queryEngine struct {
	*engine.Engine
	node   string
	recent *logging.Recent
	pid    int
	now    func() time.Time
	status func() (status.Node, error)
}

// logQuestion asks for the log of the last minutes; logAnswer is what comes back. clusctl knows both.
type (
	logQuestion struct {
		Kind    string  `json:"kind"`
		Minutes float64 `json:"minutes"` // 0: all that is kept
	}
	logAnswer struct {
		Node    string            `json:"node"`
		Process int               `json:"process"`
		Log     []json.RawMessage `json:"log"`
	}
)

// Ask answers questions about the log and for remarks on nodes here; all others are the engine's.
func (a *queryEngine) Ask(ctx context.Context, question []byte) ([]byte, error) {
	var q logQuestion
	if err := json.Unmarshal(question, &q); err != nil {
		return nil, fmt.Errorf("%w: %w", engine.ErrQuestion, err)
	}
	switch q.Kind {
	case "log":
	case "remarks":
		s, err := a.status()
		if err != nil {
			return nil, err
		}
		return json.Marshal(s.Remarks(a.now()))
	default:
		return a.Engine.Ask(ctx, question)
	}
	var from time.Time
	if q.Minutes > 0 {
		from = a.now().Add(-time.Duration(q.Minutes * float64(time.Minute)))
	}
	return json.Marshal(logAnswer{a.node, a.pid, a.recent.Since(from)})
}
