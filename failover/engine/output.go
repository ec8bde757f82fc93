package engine

import (
	"context"
	"encoding/json"
	"fmt"

	"clusd/internal/api/output"
)

// outputQuestion asks a node for the output of a resource. Unlike a control code, it bypasses the
// raft log: output may hold secrets, and following it must not cost commits.
type outputQuestion struct {
	Kind     string       `json:"kind"` // always outputKind
	Resource string       `json:"resource"`
	Query    output.Query `json:"query"`
}

const outputKind = "output"

// ReadOutput returns a page of the output that a node has kept for a resource. The node must have
// registered an OutputServer. Errors of clusdb.DB.AskNode are passed through.
func (e *Engine) ReadOutput(ctx context.Context, node uint32, resource string, q output.Query) (page output.Page, err error) {
	question, err := json.Marshal(outputQuestion{outputKind, resource, q})
	if err != nil {
		return page, err
	}
	answer, err := e.db.AskNode(ctx, node, question)
	if err == nil {
		err = json.Unmarshal(answer, &page)
	}
	return page, err
}

// OutputServer returns the function for clusdb.DB.OnAsked that answers ReadOutput with read, which
// is resmon.Monitor.Output.
func OutputServer(
	read func(ctx context.Context, resource string, q output.Query) (output.Page, error),
) func(context.Context, []byte) ([]byte, error) {
	return func(ctx context.Context, question []byte) ([]byte, error) {
		var q outputQuestion
		if json.Unmarshal(question, &q) != nil || q.Kind != outputKind {
			return nil, fmt.Errorf("%w: %q", ErrQuestion, q.Kind)
		}
		page, err := read(ctx, q.Resource, q.Query)
		if err != nil {
			return nil, err
		}
		return json.Marshal(page)
	}
}
