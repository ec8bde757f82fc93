package eventhook

import (
	"context"
	"encoding/json"
	"slices"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/internal/api/alert"
	"clusd/internal/cluster/validate/probe"
)

// The kinds of questions between nodes.
const (
	askDigests = "alert-digests"
	askTest    = "alert-test"
)

type question struct {
	Kind     string `json:"kind"`
	Test     string `json:"test,omitempty"`     // the ID of a test
	Receiver string `json:"receiver,omitempty"` // empty to test all
}

type answer struct {
	Digests map[string]string `json:"digests,omitempty"`
	Running bool              `json:"running,omitempty"` // ask again for the results
	Results []alert.Result    `json:"results,omitempty"`
}

// Handler answers the questions of the services of all nodes, and passes other questions to next.
func (s *Service) Handler(next probe.Handler) probe.Handler {
	return func(ctx context.Context, data []byte) ([]byte, error) {
		var q question
		if json.Unmarshal(data, &q) != nil {
			return next(ctx, data)
		}
		switch q.Kind {
		case askDigests:
			return json.Marshal(answer{Digests: s.digests()})
		case askTest:
			a, err := s.answerTest(q)
			if err != nil {
				return nil, err
			}
			return json.Marshal(a)
		}
		return next(ctx, data)
	}
}

func (s *Service) ask(ctx context.Context, node uint32, q question) (a answer, err error) {
	data, err := json.Marshal(q)
	if err != nil {
		return a, err
	}
	if data, err = s.cfg.DB.AskNode(ctx, node, data); err != nil {
		return a, err
	}
	err = json.Unmarshal(data, &a)
	return a, err
}

func (s *Service) nodesUp() (nodes []schema.Node, err error) {
	err = s.cfg.DB.Local(func(tx *registry.Tx) (failed error) {
		nodes, failed = schema.Nodes(tx)
		return failed
	})
	return slices.DeleteFunc(nodes, func(n schema.Node) bool { return !s.cfg.DB.NodeUp(n.ID) }), err
}
