package admin

import (
	"cmp"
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
	"clusd/internal/api/migration"
	"clusd/internal/api/output"
	"clusd/internal/api/progress"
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
	Move     progress.Move

	judge progress.Observer
}

// Observe judges the present state of the observer's object.
func (s *Session) Observe(w *Observer) (Progress, error) {
	o := w.Object
	source := &observed{Session: s, object: o.Object}
	w.judge.Goal, w.judge.Deadline, w.judge.Move = w.Goal, w.Deadline, w.Move
	r, err := w.judge.Observe(source, time.Now())
	missedTarget := r.Result == health.Failed && r.Cause != "" && !r.Unserved
	if err == nil && missedTarget {
		r.Cause, err = s.explainStay(source.group, r)
	}
	r.Cause = cmp.Or(r.Cause, source.trouble)
	return newProgress(r, reason.Step{Action: reason.Why, Class: nouns[o.Class], Name: o.Name}), err
}

// explainStay returns the cause of a failed move, which may be the group's last migration.
func (s *Session) explainStay(group string, r progress.Report) (string, error) {
	list, err := s.Migrations(migration.Query{Group: group, From: r.Node})
	if len(list) == 0 || !list[0].Last.Failed() {
		return r.Cause, err
	}
	return "it " + list[0].Last.Verdict(), nil
}

// newProgress describes the object that next names.
func newProgress(r progress.Report, next reason.Step) Progress {
	return Progress{r.Result, fmt.Sprintf("%s %q", next.Class, next.Name), r.State, r.Node, r.Cause, next, r.Busy, r.Confirming}
}

// observed reads the facts about a group or resource from the database. It is a progress.Source.
type observed struct {
	*Session
	object  Object
	id      string // set by Position
	group   string // likewise
	trouble string // set by Work
}

func (s *observed) Work() (work progress.Work, err error) {
	var why engine.Answer
	err = s.askInto(query.Question{Kind: control.AskWhy, Group: s.group}, &why)
	if errors.Is(err, engine.ErrQuestion) { // the leader has not planned the group yet
		return progress.Work{Busy: true}, nil
	}
	if err != nil {
		return work, err
	}
	s.trouble = trouble(&why)
	work.Busy, work.Unserved = why.Detail.Busy, why.Detail.UnservedOf(s.id)
	for _, f := range why.Failed {
		work.Retries = append(work.Retries, f.Again)
	}
	return work, nil
}

func (s *observed) Position() (p progress.Position, err error) {
	o := s.object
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
		if p.Sequence, failed = s.sequence(tx, o.Class, e); failed != nil {
			return failed
		}
		n, failed := s.owner(tx, g)
		s.id, s.group = e.id, g.id
		p.Node = n.Name
		return failed
	})
	return p, err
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

// ObserveDrain judges whether a node's groups have left it. FollowDrain also awaits their start.
func (s *Session) ObserveDrain(node Named) (Progress, error) {
	r, err := s.drainReport(node)
	return newProgress(r, reason.Why.Node(node.Name)), err
}

func (s *Session) drainReport(node Named) (progress.Report, error) {
	var r progress.Report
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
		r = progress.Drain(map[uint32]string{NodeUp: "Up", NodePaused: "Paused"}[state], cmp.Or(live, &failover.NodeLive{}).Drain)
		return err
	}, node.Object)
	return r, err
}
