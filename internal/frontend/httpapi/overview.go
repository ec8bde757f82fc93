package httpapi

import (
	"encoding/json"
	"fmt"
	"slices"
	"sync"
	"time"

	"clusd/internal/api/health"
	"clusd/internal/frontend/httpapi/state"
)

const (
	maxProblems    = 100
	maxEffects     = 100         // of one problem
	overviewMaxAge = time.Second // while no object changes
)

// overview is the schema Overview.
type overview struct {
	Cluster     string    `json:"cluster"`
	Node        string    `json:"node"`
	Program     string    `json:"program,omitempty"`
	Well        bool      `json:"well"`
	Problems    []problem `json:"problems"`
	Notes       []string  `json:"notes"`
	SurvivesAny bool      `json:"survivesAny"`
	outlook
}

// outlook says which loss the cluster survives next.
type outlook struct {
	NextFailure string            `json:"nextFailure"`
	Survives    []health.Survival `json:"survives"`
}

// problem is the schema Problem.
type problem struct {
	Kind     health.Kind      `json:"kind"`
	Severity health.Severity  `json:"severity"`
	Text     string           `json:"text"`
	Advice   string           `json:"advice,omitempty"`
	ByHand   string           `json:"byHand,omitempty"`
	Class    health.Class     `json:"class,omitempty"`
	ID       string           `json:"id,omitempty"`
	Name     string           `json:"name,omitempty"`
	Action   health.Operation `json:"action,omitempty"`
	Explains []health.Effect  `json:"explains,omitempty"`
	Output   []string         `json:"output,omitempty"`
}

// overviewCache shares the latest overview among all clients.
type overviewCache struct {
	mu      sync.Mutex // guards the following; held while an overview is made
	of      *state.Snapshot
	made    time.Time
	facts   *health.Snapshot
	encoded []byte
}

func getOverview(c *call) (any, error) {
	now, err := c.s.state.Current(c.Session)
	if err != nil {
		return nil, err
	}
	encoded, err := c.s.overview.get(c, now)
	return json.RawMessage(slices.Clip(encoded)), err
}

// get returns the encoded overview for a snapshot. The caller must not modify it.
func (cache *overviewCache) get(c *call, now *state.Snapshot) ([]byte, error) {
	cache.mu.Lock()
	defer cache.mu.Unlock()
	if err := cache.refresh(c, now); err != nil {
		return nil, err
	}
	return cache.encoded, nil
}

// currentFacts returns the facts of the overview for a snapshot. The caller must not modify them.
func (cache *overviewCache) currentFacts(c *call, now *state.Snapshot) (*health.Snapshot, error) {
	cache.mu.Lock()
	defer cache.mu.Unlock()
	if err := cache.refresh(c, now); err != nil {
		return nil, err
	}
	return cache.facts, nil
}

// refresh makes a new overview unless the latest is current. The caller holds mu.
func (cache *overviewCache) refresh(c *call, now *state.Snapshot) error {
	if cache.of == now && time.Since(cache.made) < overviewMaxAge {
		return nil
	}
	facts, err := c.Health()
	if err != nil {
		return err
	}
	encoded, err := json.Marshal(newOverview(&now.Cluster, health.Assess(facts)))
	if err != nil {
		return err
	}
	cache.of, cache.made = now, time.Now()
	cache.facts, cache.encoded = &facts, encoded
	return nil
}

func newOverview(cluster *state.Cluster, r health.Report) *overview {
	o := &overview{
		Cluster: cluster.Name, Node: cluster.Node, Program: r.Program, Well: r.Well, Problems: []problem{}, Notes: health.Lines(r.Notes),
		SurvivesAny: r.SurvivesAny, outlook: outlook{r.NextFailure, r.Survives},
	}
	for i := range r.Problems {
		p := &r.Problems[i]
		if i == maxProblems {
			o.Problems = append(o.Problems, problem{Kind: health.Other, Severity: p.Severity, Text: fmt.Sprintf("and %d more", len(r.Problems)-i)})
			break
		}
		o.Problems = append(o.Problems, problem{
			Kind: p.Kind, Severity: p.Severity, Text: p.Finding(), Advice: p.Advice.String(), ByHand: p.Advice.Text, Action: p.Advice.Operation,
			Class: p.Object.Class, ID: p.Object.ID, Name: p.Object.Name, Explains: p.Explains[:min(len(p.Explains), maxEffects)], Output: p.Output,
		})
	}
	return o
}
