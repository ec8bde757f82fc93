package rig

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"

	"clusd/internal/api/health"
	"clusd/internal/testkit/sequence"
)

// This file reads `clusctl status`, and does what the default policies leave to an administrator.

// Problems returns the problems in the status of each node that has quorum and answers. It asks on
// the nodes themselves, so it needs no network. Of a large cluster it asks four nodes. It may be
// called while an action runs.
func (c *Rig) Problems(ctx context.Context) map[string][]health.Problem {
	reports := map[string][]health.Problem{}
	var mu sync.Mutex
	var wg sync.WaitGroup
	for i := 0; i < c.Nodes; i += max(1, c.Nodes/4) {
		wg.Go(func() {
			if list, err := c.problemsOn(ctx, c.Members[i]); err == nil {
				mu.Lock()
				defer mu.Unlock()
				reports[c.Members[i].Name] = list
			}
		})
	}
	wg.Wait()
	return reports
}

func (c *Rig) problemsOn(ctx context.Context, m *Member) ([]health.Problem, error) {
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	var out []byte
	failed := m.Host.Do(func() (err error) {
		out, err = c.command(ctx, m.Endpoint(), "status", "-o", "json").Output()
		return err
	})
	list, err := parseProblems(out)
	if err != nil {
		return nil, errors.Join(failed, err)
	}
	return slices.DeleteFunc(list, recallsFaults), nil
}

// parseProblems returns the problems in the output of `clusctl status -o json`.
func parseProblems(out []byte) ([]health.Problem, error) {
	var report struct {
		Node     string
		Problems []string
		Findings []health.Problem // the problems, and then the notes
	}
	if err := json.Unmarshal(out, &report); err != nil || report.Node == "" {
		return nil, errors.Join(errors.New("clusctl has printed no status"), err)
	}
	return report.Findings[:min(len(report.Problems), len(report.Findings))], nil
}

// CheckStatus returns an error if `clusctl status` has a problem that does not merely recall earlier
// faults.
func (c *Rig) CheckStatus() error {
	out, failed := c.Output(CheckTimeout, "", "status", "-o", "json")
	problems, err := parseProblems([]byte(out))
	if err != nil {
		return errors.Join(failed, err)
	}
	if problems = slices.DeleteFunc(problems, recallsFaults); len(problems) > 0 {
		return fmt.Errorf("clusctl status has the problems %q", health.Lines(problems))
	}
	return nil
}

// recallsFaults reports whether a problem is meant to outlast its cause by more than a minute.
func recallsFaults(p health.Problem) bool {
	return slices.Contains([]health.Kind{health.Elections, health.Suspensions}, p.Kind)
}

// eachFinding calls fn with the name of each object that has a problem of a kind.
func (c *Rig) eachFinding(ctx context.Context, kind health.Kind, fn func(name string) error) error {
	problems, err := c.problemsOn(ctx, c.Members[0])
	for _, p := range problems {
		for _, e := range append([]health.Effect{{Kind: p.Kind, Object: p.Object}}, p.Explains...) {
			if e.Kind == kind {
				err = errors.Join(err, fn(e.Object.Name))
			}
		}
	}
	return err
}

// ClearQuarantine ends the quarantine of all nodes, which would last for two hours.
func (c *Rig) ClearQuarantine(ctx context.Context) error {
	return c.eachFinding(ctx, health.NodeQuarantined, func(node string) error { return c.Ask("node", "clear-quarantine", node) })
}

// CountCrashes must be called before each sequence by a suite that uses StartCrashed.
func (c *Rig) CountCrashes(s sequence.Sequence) {
	before := c.crashes
	for _, step := range s.Steps {
		if step.Verb.Crashes() {
			c.crashes++
		}
	}
	c.mayStayFailed = c.crashes > max(before, 1)
}

// StartCrashed brings the failed groups online if the present sequence has crashed a resource, and
// that was not the cluster's first crash. The default policy may then wait for an hour.
func (c *Rig) StartCrashed(ctx context.Context) error {
	if !c.mayStayFailed {
		return nil
	}
	return c.eachFinding(ctx, health.GroupFailed, func(group string) error { return c.Ask("group", "online", group) })
}
