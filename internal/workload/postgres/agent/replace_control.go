package agent

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"clusd/internal/api/postgres"
	"clusd/internal/workload/postgres/pgdata"
)

// This file answers what the server asks each instance before it orders a replacement. The answers
// that take long are errands, which run beside the loop, one at a time.

// errandWait is how long a call waits for its errand before it answers that the errand is pending.
const errandWait = 3 * time.Second

type errand struct {
	token  string
	work   func(context.Context) (postgres.ReplaceFacts, error)
	done   chan struct{}
	answer postgres.ReplaceFacts // set before done is closed
}

// errands is what the controls, the task of errands and the loop tell each other.
type errands struct {
	mu    sync.Mutex // guards last
	last  *errand
	queue chan *errand // has room for one

	checker atomic.Pointer[string]      // the superuser as which pg_upgrade must log on now
	plan    atomic.Pointer[upgradePlan] // from the last check of an upgrade
}

func (s *supervisor) runErrands(ctx context.Context) {
	if err := s.dir.DiscardDisposable(); err != nil {
		s.log("failed to remove a scratch directory: %v", err)
	}
	for {
		select {
		case <-ctx.Done():
			return
		case e := <-s.errands.queue:
			e.answer = s.factsOrFault(e.work(ctx))
			close(e.done)
		}
	}
}

func (s *supervisor) factsOrFault(facts postgres.ReplaceFacts, err error) postgres.ReplaceFacts {
	if err != nil {
		return postgres.ReplaceFacts{Fault: s.latest.Load().withoutSecrets(err.Error())}
	}
	return facts
}

// answer begins an errand, or returns the result of the one with the same token.
func (q *errands) answer(token string, work func(context.Context) (postgres.ReplaceFacts, error)) postgres.ReplaceFacts {
	e := q.begin(token, work)
	select {
	case <-e.done:
		if e.token == token {
			return e.answer
		}
	case <-time.After(errandWait):
	}
	return postgres.ReplaceFacts{Pending: true}
}

// begin returns the errand with a token, or another that has yet to end.
func (q *errands) begin(token string, work func(context.Context) (postgres.ReplaceFacts, error)) *errand {
	q.mu.Lock()
	defer q.mu.Unlock()
	if last := q.last; last != nil && (last.token == token || !isClosed(last.done)) {
		return last
	}
	q.last = &errand{token: token, work: work, done: make(chan struct{})}
	q.queue <- q.last
	return q.last
}

func isClosed(done <-chan struct{}) bool {
	select {
	case <-done:
		return true
	default:
		return false
	}
}

// answerReplaceCall implements control.CallPostgreSQLReplace.
func (i *instance) answerReplaceCall(in []byte) ([]byte, uint32) {
	var req postgres.ReplaceRequest
	if json.Unmarshal(in, &req) != nil {
		return nil, statusBadParameter
	}
	facts := postgres.ReplaceFacts{Fault: "its instance is not online"}
	if s := i.current(); s != nil {
		facts = s.replaceFacts(req)
	}
	out, _ := json.Marshal(facts) //nolint:errchkjson // all fields can be encoded
	return out, 0
}

func (s *supervisor) replaceFacts(req postgres.ReplaceRequest) postgres.ReplaceFacts {
	if s.env.InMaintenance() {
		return postgres.ReplaceFacts{Fault: "its instance is in maintenance mode"}
	}
	switch req.Action {
	case postgres.RestoreInPlace, postgres.Recreate:
		room, _ := pgdata.NewDirectory(filepath.Dir(s.dir.Path()), s.dir.Owner()).Room() // the restore checks it again
		return postgres.ReplaceFacts{Room: room}
	case postgres.Upgrade:
		return s.errands.answer(req.Token, func(ctx context.Context) (postgres.ReplaceFacts, error) { return s.checkUpgrade(ctx, req) })
	case postgres.Undo:
		return s.errands.answer(req.Token, s.checkWayBack)
	case postgres.Discard:
		if req.Check {
			return s.listKept()
		}
		return s.errands.answer(req.Token, func(context.Context) (postgres.ReplaceFacts, error) {
			facts := s.listKept()
			return facts, s.dir.DiscardKept()
		})
	}
	return postgres.ReplaceFacts{Fault: fmt.Sprintf("this version of clusd lacks the action %q", req.Action)}
}

func (s *supervisor) listKept() (facts postgres.ReplaceFacts) {
	for _, kept := range s.dir.AllKept() {
		facts.Kept = append(facts.Kept, kept.Path())
	}
	return facts
}

func (s *supervisor) checkWayBack(ctx context.Context) (facts postgres.ReplaceFacts, err error) {
	now := s.situation.Load()
	if now.Record == nil || now.Record.Before == nil {
		return facts, errors.New("it knows of no replaced data")
	}
	with, err := pgdata.FindPrograms(s.dir.Owner(), now.config.bin, now.Record.Before.Major)
	if err != nil {
		return facts, err
	}
	if kept, _ := findWayBack(ctx, s.dir, now.Record.Before, with); kept.Path() != "" {
		facts.Kept = []string{kept.Path()}
	}
	return facts, nil
}
