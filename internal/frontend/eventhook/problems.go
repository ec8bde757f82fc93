package eventhook

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"clusd/clusdb/registry"
	"clusd/internal/api/health"
	"clusd/internal/cluster/incidents"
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
	judge    Judge
	cluster  debouncer // while this node leads
	narrator *narrator // likewise
	dropped  bool      // this leader has no receivers, and has deleted the ledger
	own      debouncer
	ownOpen  announced
}

// WatchProblems makes events of the problems that judge finds. Call it once, before Stop.
func (s *Service) WatchProblems(judge Judge) {
	w := s.newProblemWatch(judge)
	s.wg.Go(func() { s.repeat(problemInterval, w.check) })
}

func (s *Service) newProblemWatch(judge Judge) *problemWatch {
	return &problemWatch{Service: s, judge: judge, cluster: debouncer{}, narrator: newNarrator(), own: debouncer{}, ownOpen: announced{}}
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
		e = w.ownEvent(w.ownOpen.apply(e))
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
		w.narrator = newNarrator()
		w.dropped = false
	}
	listeners := len(w.allSenders())
	if !leads && (listeners == 0 || w.cfg.DB.HasLeader()) {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(w.ctx, problemTimeout)
	defer cancel()
	if listeners == 0 {
		w.dropped = w.dropped || w.dropLedger(ctx) == nil
		return nil, nil
	}
	w.dropped = false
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

// dropLedger deletes the ledger of a cluster without receivers, so that a later one gets no old
// incidents.
func (w *problemWatch) dropLedger(ctx context.Context) error {
	var stored []byte
	err := w.cfg.DB.Local(func(tx *registry.Tx) (failed error) {
		stored, failed = tx.Hidden(ledgerRecord)
		return failed
	})
	if err != nil || stored == nil {
		return err
	}
	return w.cfg.DB.Commit(ctx, registry.Who{}, func(tx *registry.Tx) error { return tx.SetHidden(ledgerRecord, nil) })
}

// announce commits the events that are due together with the records of what has been announced. So
// no leader repeats or omits one, also after a restart of the whole cluster.
func (w *problemWatch) announce(ctx context.Context, problems []health.Problem) error {
	var (
		before     announcements
		l          *ledger
		feed       incidents.Feed
		unreadable error // the incidents; the problems are announced without them
	)
	now := w.cfg.DB.Now()
	err := w.cfg.DB.Local(func(tx *registry.Tx) (failed error) {
		if before, failed = readAnnouncements(tx); failed == nil {
			l, feed, unreadable = readLedger(tx, before.ledger, w.listeningSince(), now)
		}
		return failed
	})
	if err != nil {
		return err
	}
	open, err := before.open()
	if err != nil {
		return err
	}
	due := w.cluster.step(open, problems)
	after := before
	if unreadable == nil {
		due = w.narrator.step(l, feed, open, problems, due)
		l.Open.date(due, now)
		after.ledger, err = json.Marshal(l)
	} else {
		for i := range due {
			due[i] = open.apply(due[i])
		}
	}
	if err != nil || due == nil && after.equal(before) {
		return errors.Join(unreadable, err)
	}
	open.date(due, now)
	if after.problems, err = json.Marshal(open); err != nil {
		return err
	}
	err = w.cfg.DB.Commit(ctx, registry.Who{}, func(tx *registry.Tx) error { return writeEvents(tx, due, before, after) })
	return errors.Join(unreadable, err)
}

// date gives the events that have just begun their time.
func (open announced) date(events []Event, now time.Time) {
	for i := range events {
		if e, isOpen := open[events[i].Key]; isOpen {
			e.Time = now
			open[e.Key] = e
		}
	}
}

// announcements holds the two hidden records of what has been announced.
type announcements struct{ problems, ledger []byte }

func readAnnouncements(tx *registry.Tx) (announcements, error) {
	problems, errProblems := tx.Hidden(registry.HiddenProblems)
	told, errLedger := tx.Hidden(ledgerRecord)
	return announcements{slices.Clone(problems), slices.Clone(told)}, errors.Join(errProblems, errLedger)
}

func (a announcements) equal(other announcements) bool {
	return bytes.Equal(a.problems, other.problems) && bytes.Equal(a.ledger, other.ledger)
}

func (a announcements) open() (announced, error) {
	open := announced{}
	if a.problems == nil {
		return open, nil
	}
	err := json.Unmarshal(a.problems, &open)
	return open, err
}

// writeEvents does nothing if another leader has announced something meanwhile.
func writeEvents(tx *registry.Tx, events []Event, before, after announcements) error {
	stored, err := readAnnouncements(tx)
	if err != nil || !stored.equal(before) {
		return err
	}
	for i := range events {
		data, failed := json.Marshal(&events[i])
		if failed != nil {
			return failed
		}
		if err = tx.SetVolatile(problemRecord+strconv.Itoa(i), data); err != nil {
			return err
		}
	}
	return errors.Join(tx.SetHidden(registry.HiddenProblems, after.problems), tx.SetHidden(ledgerRecord, after.ledger))
}

// ofProblem returns the event in a record of writeEvents, or nil.
func ofProblem(data []byte) *Event {
	var e Event
	if json.Unmarshal(data, &e) != nil {
		return nil
	}
	return &e
}
