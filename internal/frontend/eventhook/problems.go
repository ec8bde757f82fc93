package eventhook

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"time"

	"clusd/clusdb/registry"
	"clusd/internal/api/health"
	"clusd/internal/host/condition"
)

const (
	problemInterval = 5 * time.Second
	problemTimeout  = 15 * time.Second // of one check

	// problemRecord begins the names of the volatile records that carry the events of one check to
	// all nodes.
	problemRecord = `eventhook\problem\`
)

var problemTask = condition.Spec{Kind: health.AlertsFailing, Text: "problems cannot be announced", Times: checksToBegin}

// Judge returns the problems of the cluster, or those that a node without quorum knows.
type Judge func(context.Context) ([]health.Problem, error)

// problemWatch announces the problems of status.
type problemWatch struct {
	*Service
	judge   Judge
	cluster debouncer // while this node leads
	own     debouncer
	ownOpen announced
}

// WatchProblems makes events of the problems that judge finds. Call it once, before Stop.
func (s *Service) WatchProblems(judge Judge) {
	w := s.newProblemWatch(judge)
	s.wg.Go(func() { s.repeat(problemInterval, w.check) })
}

func (s *Service) newProblemWatch(judge Judge) *problemWatch {
	return &problemWatch{Service: s, judge: judge, cluster: debouncer{}, own: debouncer{}, ownOpen: announced{}}
}

func (w *problemWatch) check() {
	own, err := w.look()
	w.cfg.DB.Conditions().Report(problemTask, err)
	if err != nil {
		own = []health.Problem{{
			Kind: health.AlertsFailing, Severity: health.Critical, Text: problemTask.Text + " on " + w.cfg.Node,
			Detail: err.Error(), Advice: health.Advice{Text: "run clusd status there"},
		}}
	}
	for i := range own { // each node begins and ends its own
		own[i].Object = health.Object{Class: health.ClassNode, Name: w.cfg.Node}
	}
	for _, e := range w.own.step(w.ownOpen, own) {
		w.ownOpen.apply(e)
		e = w.ownEvent(e)
		for _, to := range w.allSenders() {
			to.enqueue(e)
		}
	}
}

// look announces the cluster's problems if this node leads. Without a leader it returns the problem
// that the node must announce by itself.
func (w *problemWatch) look() (own []health.Problem, err error) {
	_, leads := w.cfg.DB.Leads()
	if !leads {
		clear(w.cluster)
	}
	if len(w.allSenders()) == 0 || !leads && w.cfg.DB.HasLeader() {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(w.ctx, problemTimeout)
	defer cancel()
	problems, err := w.judge(ctx)
	if err != nil {
		return nil, fmt.Errorf("check the cluster: %w", err)
	}
	if at := slices.IndexFunc(problems, func(p health.Problem) bool { return p.Kind == health.NoQuorum }); at >= 0 {
		return problems[at : at+1], nil
	}
	if !leads {
		return nil, nil
	}
	return nil, w.announce(ctx, problems)
}

// announce commits the events that are due together with the list of announced problems. So no
// leader repeats or omits one, also after a restart of the whole cluster.
func (w *problemWatch) announce(ctx context.Context, problems []health.Problem) error {
	var due []Event
	err := w.cfg.DB.Local(func(tx *registry.Tx) error {
		open, failed := readAnnounced(tx)
		due = w.cluster.step(open, problems)
		return failed
	})
	if err != nil || due == nil {
		return err
	}
	return w.cfg.DB.Commit(ctx, registry.Who{}, func(tx *registry.Tx) error { return writeEvents(tx, due, w.cfg.DB.Now()) })
}

func readAnnounced(tx *registry.Tx) (announced, error) {
	open := announced{}
	data, err := tx.Hidden(registry.HiddenProblems)
	if err != nil || data == nil {
		return open, err
	}
	err = json.Unmarshal(data, &open)
	return open, err
}

func writeEvents(tx *registry.Tx, events []Event, now time.Time) error {
	open, err := readAnnounced(tx)
	if err != nil {
		return err
	}
	for i, e := range events {
		e.Time = now
		open.apply(e)
		data, failed := json.Marshal(e)
		if failed != nil {
			return failed
		}
		if err = tx.SetVolatile(problemRecord+strconv.Itoa(i), data); err != nil {
			return err
		}
	}
	data, err := json.Marshal(open)
	if err != nil {
		return err
	}
	return tx.SetHidden(registry.HiddenProblems, data)
}

// ofProblem returns the event in a record of writeEvents, or nil.
func ofProblem(data []byte) *Event {
	var e Event
	if json.Unmarshal(data, &e) != nil {
		return nil
	}
	return &e
}
