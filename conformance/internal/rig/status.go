package rig

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"clusd/internal/testkit/sequence"
)

// status is the part of `clusd status` that the tests use.
type status struct {
	Node   string
	State  string
	Active bool
	Term   uint64
	Copies []replicaStatus
}

type replicaStatus struct {
	Name, State, Role      string
	Serving, Vote, Witness bool
}

// Limits of the wait for one answer.
const (
	statusTimeout = 2 * time.Second  // during a sequence, when a node may hang
	CheckTimeout  = 15 * time.Second // after it, when only a busy machine delays the answer
)

// answering lists the nodes whose clusd runs and is not paused.
func (c *Rig) answering() []*Member {
	return slices.DeleteFunc(slices.Clone(c.Members), func(m *Member) bool { return m.paused || !m.Service.Running() })
}

// statuses returns the status of each node that answers, the highest term first.
func (c *Rig) statuses(timeout time.Duration) []status {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	asked := c.answering()
	list := make([]status, len(asked))
	var wg sync.WaitGroup
	for i, m := range asked {
		wg.Go(func() {
			if out, err := m.ClusdContext(ctx, "status", "-o", "json"); err != nil || json.Unmarshal([]byte(out), &list[i]) != nil {
				list[i] = status{}
			}
		})
	}
	wg.Wait()
	slices.SortStableFunc(list, func(a, b status) int { return int(b.Term) - int(a.Term) })
	return slices.DeleteFunc(list, func(s status) bool { return s.Node == "" })
}

// Number returns the number of the node with a name, or 0.
func (c *Rig) Number(name string) int {
	return 1 + slices.IndexFunc(c.Members, func(m *Member) bool { return strings.EqualFold(m.Name, name) })
}

// Leader asks the nodes for the number of the leader. It returns 0 if none knows one.
func (c *Rig) Leader() int {
	for _, s := range c.statuses(statusTimeout) {
		if at := slices.IndexFunc(s.Copies, func(r replicaStatus) bool { return r.Role == "leader" }); at >= 0 {
			return c.Number(s.Copies[at].Name)
		}
	}
	return 0
}

// CheckVoters returns an error unless all nodes serve, and the cluster has all its votes.
func (c *Rig) CheckVoters() error { return checkVoters(c.Shape, c.statuses(CheckTimeout)) }

// checkVoters returns an error unless every node reports that all nodes and the witness are up, and
// that the cluster has as many votes as its shape allows.
func checkVoters(shape sequence.Shape, list []status) error {
	replicas := shape.Nodes
	if shape.Witness != sequence.NoWitness {
		replicas++
	}
	if len(list) != shape.Nodes {
		return fmt.Errorf("only %d of %d nodes answer: %+v", len(list), shape.Nodes, list)
	}
	for _, s := range list {
		up, votes := 0, 0
		for _, r := range s.Copies {
			// Only the leader knows the state of a witness.
			if r.State == "up" && (r.Serving || r.Witness) || r.State == "not known here" {
				up++
			}
			if r.Vote {
				votes++
			}
		}
		if odd := (replicas - 1) | 1; !s.Active || up != replicas || len(s.Copies) != replicas || votes != odd {
			return fmt.Errorf("%s counts %d of %d replicas as up, and %d of %d votes: %+v", s.Node, up, replicas, votes, odd, s)
		}
	}
	return nil
}
