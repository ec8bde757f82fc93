package admin

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover"
	"clusd/failover/engine"
	"clusd/failover/query"
	"clusd/internal/api/control"
	"clusd/internal/api/health"
	"clusd/internal/api/output"
	"clusd/internal/api/reason"
)

// Progress is what has become of a request that the cluster has accepted.
type Progress struct {
	Result      health.Result
	Subject     string // such as `group "Web"`
	State, Node string
	Cause       string      // why it has failed, or what it waits for
	Next        reason.Step // how to learn more
	Busy        bool        // the cluster is working on the object
	Confirming  bool        // the state is the outcome if it lasts for health.ConfirmTime
}

// Observer follows a group or resource over several calls of Session.Observe.
type Observer struct {
	Object   Named
	Goal     health.Goal
	Deadline time.Time // a failure is not final if the cluster retries before this time

	last  observation
	since time.Time // when last was first seen
}

// observation is what must stay the same while an outcome is confirmed. The sequence number reveals
// a restart between two observations.
type observation struct {
	state    string
	sequence uint32
	busy     bool
}

// Observe judges the present state of the observer's object.
func (s *Session) Observe(w *Observer) (Progress, error) {
	o := w.Object
	p := Progress{
		Subject: fmt.Sprintf("%s %q", nouns[o.Class], o.Name),
		Next:    reason.Step{Action: reason.Why, Class: nouns[o.Class], Name: o.Name},
	}
	group, sequence, err := s.locate(o.Object, &p)
	if err != nil {
		return p, err
	}
	if p.Busy = !health.Steady(p.State); p.Busy {
		return p, nil
	}
	var why engine.Answer
	err = s.askInto(query.Question{Kind: control.AskWhy, Group: group}, &why)
	if errors.Is(err, engine.ErrQuestion) { // the leader has not planned the group yet
		return p, nil
	}
	if err != nil {
		return p, err
	}
	p.Busy, p.Cause = why.Detail.Busy, trouble(&why)
	// The answer is of no use if the state has changed since it was read.
	if _, again, failed := s.StateSequence(o.Object); failed != nil || again != sequence {
		return p, failed
	}
	if p.Busy && w.Goal == health.GoalSettled { // it stays online until its dependents have stopped
		w.last = observation{}
		return p, nil
	}
	busy := p.State != "Online" && (p.Busy || retriesWithin(&why, time.Until(w.Deadline)))
	if now := (observation{p.State, sequence, busy}); now != w.last {
		w.last, w.since = now, time.Now()
	}
	seen := health.Progress{Goal: w.Goal, State: p.State, Busy: busy, Lasted: time.Since(w.since)}
	p.Result = health.Outcome(seen)
	seen.Lasted = health.Final
	p.Confirming = health.Outcome(seen) != p.Result
	return p, nil
}

// locate stores the state and node of a group or resource in p. It returns the ID of the group and
// the sequence number of the state.
func (s *Session) locate(o Object, p *Progress) (group string, sequence uint32, err error) {
	err = s.readEntry(o, func(tx *registry.Tx, e *entry) (failed error) {
		g := e
		if o.Class == schema.ClassResource {
			if g, failed = s.groupOf(tx, e); failed != nil {
				return failed
			}
		}
		if p.State, failed = s.stateName(tx, o.Class, e); failed != nil {
			return failed
		}
		if sequence, failed = s.sequence(tx, o.Class, e); failed != nil {
			return failed
		}
		n, failed := s.owner(tx, g)
		group, p.Node = g.id, n.Name
		return failed
	})
	return group, sequence, err
}

// askInto sends a question to the engine and decodes the answer.
func (s *Session) askInto(question, answer any) error {
	data, err := json.Marshal(question)
	if err != nil {
		return err
	}
	if data, err = s.question(data); err != nil {
		return err
	}
	return json.Unmarshal(data, answer)
}

func retriesWithin(why *engine.Answer, limit time.Duration) bool {
	for _, f := range why.Failed {
		if 0 < f.Again && f.Again <= limit {
			return true
		}
	}
	return false
}

// trouble says in one line what keeps a group from starting or stopping, or returns "".
func trouble(why *engine.Answer) string {
	const maxCauses = 5
	if len(why.Detail.Members) == 0 {
		return "it has no resources"
	}
	var causes []string
	for _, m := range why.Detail.Members {
		switch {
		case m.Blocked != "":
			causes = append(causes, fmt.Sprintf("resource %q cannot be stopped: %s", m.Name, m.Blocked))
		case m.State == failover.ResourceFailed && m.Failure != nil:
			cause, _ := output.Split(m.Failure.Cause)
			causes = append(causes, fmt.Sprintf("resource %q failed: %s", m.Name, cause))
		}
	}
	if why.Waits != "" {
		causes = slices.Insert(causes, 0, why.Waits)
	}
	return strings.Join(causes[:min(len(causes), maxCauses)], "; ")
}

// ObserveDrain judges the drain of a node.
func (s *Session) ObserveDrain(node Named) (Progress, error) {
	p := Progress{Subject: fmt.Sprintf("node %q", node.Name), State: "Paused", Result: health.Failed, Next: reason.Why.Node(node.Name)}
	err := s.read(func(tx *registry.Tx) error {
		n, err := s.node(tx, node.Object)
		if err != nil {
			return err
		}
		state, err := s.nodeState(tx, n)
		if err != nil {
			return err
		}
		live, err := s.engine.ViewNode(tx, n.ID)
		switch {
		case err != nil:
			return err
		case state == NodeUp:
			p.State, p.Cause = "Up", "it was resumed during the drain"
		case state != NodePaused || live == nil:
			p.State, p.Cause = "Down", "it went down during the drain"
		case live.Drain == failover.DrainInProgress:
			p.State, p.Result = "Draining", health.Pending
		case live.Drain == failover.DrainCompleted:
			p.Result = health.Reached
		default:
			p.Cause = "the drain has failed or was cancelled"
		}
		return nil
	}, node.Object)
	return p, err
}
