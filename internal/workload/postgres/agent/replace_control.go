package agent

import (
	"context"
	"encoding/json"
	"fmt"
	"path/filepath"
	"slices"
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

const ownArchiveNote = "the new data names its WAL as the present data does, so it would overwrite or block your own archive: " +
	"first point archive_command at a new one"

// answerReplaceCall implements control.CallPostgreSQLReplace.
func (i *instance) answerReplaceCall(ctx context.Context, in []byte) ([]byte, uint32) {
	var req postgres.ReplaceRequest
	if json.Unmarshal(in, &req) != nil {
		return nil, statusBadParameter
	}
	facts := postgres.ReplaceFacts{Fault: "its instance is not online"}
	if s := i.current(); s != nil {
		facts = s.replaceFacts(ctx, req)
		facts.KnowsStates = true
		facts.Room, _ = pgdata.NewDirectory(filepath.Dir(s.dir.Path()), s.dir.Owner()).Room() // 0 is unknown
		if s.backups.HasOwnArchive() && req.Action != postgres.Discard && req.Action != postgres.ListKept {
			facts.Notes = append(slices.Clip(facts.Notes), ownArchiveNote)
		}
	}
	out, _ := json.Marshal(facts) //nolint:errchkjson // all fields can be encoded
	return out, 0
}

func (s *supervisor) replaceFacts(ctx context.Context, req postgres.ReplaceRequest) postgres.ReplaceFacts {
	earlier := shelfOf(s.dir, s.situation.Load())
	if req.Action != postgres.ListKept && s.env.InMaintenance() {
		return postgres.ReplaceFacts{Fault: "its instance is in maintenance mode"}
	}
	switch req.Action { //nolint:exhaustive // the others ask no instance
	case postgres.ListKept:
		return postgres.ReplaceFacts{Directories: earlier.list(ctx, false)}
	case postgres.RestoreInPlace, postgres.Recreate:
		return postgres.ReplaceFacts{}
	case postgres.Upgrade:
		return s.errands.answer(req.Token, func(ctx context.Context) (postgres.ReplaceFacts, error) { return s.checkUpgrade(ctx, req) })
	case postgres.Undo:
		return s.errands.answer(req.Token, earlier.checkWayBack)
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

func (h shelf) checkWayBack(ctx context.Context) (postgres.ReplaceFacts, error) {
	facts := postgres.ReplaceFacts{Directories: h.list(ctx, true)}
	for _, d := range facts.Directories { // a server of release 0.5.0 reads only Kept
		if before := h.record.Before; d.Complete && before != nil && d.State == postgres.StateID(before.Epoch) {
			facts.Kept = []string{d.Path}
		}
	}
	return facts, nil
}
