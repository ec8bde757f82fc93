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

// queryEngine extends the engine's Ask with queries that only this process can answer.
type queryEngine struct {
	*engine.Engine
	node   string
	recent *logging.Recent
	pid    int
	now    func() time.Time
	status func() (status.Node, error)
}

// logQuestion requests the recent log, and logAnswer is the reply. clusctl uses the same format.
type (
	logQuestion struct {
		Kind    string  `json:"kind"`
		Minutes float64 `json:"minutes"` // 0: the whole buffer
	}
	logAnswer struct {
		Node    string            `json:"node"`
		Process int               `json:"process"`
		Log     []json.RawMessage `json:"log"`
	}
)

// remarksAnswer is the reply to the question for remarks.
type remarksAnswer struct {
	status.Remarks
	Program string `json:"program"` // the version of clusd
}

// Ask answers queries for the log and for status remarks, and passes all others to the engine.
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
		return json.Marshal(remarksAnswer{s.Remarks(a.now()), s.Program})
	default:
		return a.Engine.Ask(ctx, question)
	}
	var from time.Time
	if q.Minutes > 0 {
		from = a.now().Add(-time.Duration(q.Minutes * float64(time.Minute)))
	}
	return json.Marshal(logAnswer{a.node, a.pid, a.recent.Since(from)})
}
