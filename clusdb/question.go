package clusdb

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"clusd/clusdb/lease"
	"clusd/clusdb/pb"
	"clusd/clusdb/registry"
)

// Limits on questions between nodes.
const (
	maxQuestions   = 16              // that a node answers at once
	answerTimeout  = 2 * time.Second // for the OnAsked function
	transitTimeout = time.Second     // for the question and the answer to travel
)

// ErrNoAnswer reports that a node did not answer AskNode.
var ErrNoAnswer = errors.New("the node does not answer")

// questions is the state of AskNode and OnAsked.
type questions struct {
	handler   atomic.Pointer[func(context.Context, []byte) ([]byte, error)]
	answering atomic.Int32
	waiting   sync.Map // chan *pb.Exchange, by awaitedAnswer
}

type awaitedAnswer struct{ from, id uint64 }

// OnAsked registers the function that answers AskNode on this node. Calls are concurrent, and must
// return when their context ends. An answer may have at most 1 MiB.
func (db *DB) OnAsked(f func(ctx context.Context, question []byte) (answer []byte, err error)) {
	db.questions.handler.Store(&f)
}

// AskNode passes a question to the OnAsked function of a node, and returns the answer. Both travel
// over the encrypted connection between the two nodes, and neither is written to the raft log. The
// question is not repeated: if it or its answer is lost, the error is ErrNoAnswer. Asking another
// node fails with ErrOldNodes until all nodes have been upgraded.
func (db *DB) AskNode(ctx context.Context, node uint32, question []byte) ([]byte, error) {
	return db.askNode(ctx, node, &pb.Exchange{Data: question})
}

// answerLimit returns the time within which a question must be answered.
func answerLimit(question *pb.Exchange) time.Duration {
	if question.Witness {
		return witnessTestTimeout
	}
	if question.Rotation {
		return rotationOrderTimeout
	}
	return answerTimeout
}

func (db *DB) askNode(ctx context.Context, node uint32, question *pb.Exchange) ([]byte, error) {
	if node == db.NodeID() {
		return db.answerQuestion(ctx, question)
	}
	if !db.AllKnow(registry.MaintenanceVersion) {
		return nil, ErrOldNodes
	}
	key := awaitedAnswer{db.members.Load().ReplicaOf(lease.NodeID(node)), rand.Uint64()} //nolint:gosec // no secret
	question.Id = key.id
	answered := make(chan *pb.Exchange, 1)
	db.questions.waiting.Store(key, answered)
	defer db.questions.waiting.Delete(key)
	if key.from == 0 || !db.sendFrame(key.from, false, &pb.Frame{Question: question}) {
		return nil, ErrNoAnswer
	}
	select {
	case a := <-answered:
		if a.Error != "" {
			return nil, errors.New(a.Error)
		}
		return a.Data, nil
	case <-time.After(answerLimit(question) + transitTimeout):
		return nil, ErrNoAnswer
	case <-ctx.Done():
		return nil, ctx.Err()
	case <-db.done:
		return nil, ErrClosed
	}
}

// answerQuestion calls the OnAsked function, tests a witness store, or follows a key rotation.
func (db *DB) answerQuestion(ctx context.Context, question *pb.Exchange) ([]byte, error) {
	defer db.questions.answering.Add(-1)
	if db.questions.answering.Add(1) > maxQuestions {
		return nil, fmt.Errorf("the node is answering %d other questions", maxQuestions)
	}
	ctx, cancel := context.WithTimeout(ctx, answerLimit(question))
	defer cancel()
	if question.Rotation {
		return nil, db.followRotation(ctx, question.Data)
	}
	if question.Inspect {
		return db.witness.answerInspection(ctx, question.Data)
	}
	if question.Witness {
		return db.witness.testStore(ctx, question.Data)
	}
	handler := db.questions.handler.Load()
	if handler == nil {
		return nil, errors.New("the node is starting")
	}
	answer, err := (*handler)(ctx, question.Data)
	if len(answer) > maxFrame {
		return nil, fmt.Errorf("the answer has %d bytes, and the limit is %d", len(answer), maxFrame)
	}
	return answer, err
}

// receiveExchange handles the question or answer in a frame. It does not block.
func (db *DB) receiveExchange(from uint64, f *pb.Frame) {
	if a := f.Answer; a != nil {
		if answered, ok := db.questions.waiting.LoadAndDelete(awaitedAnswer{from, a.Id}); ok {
			answered.(chan *pb.Exchange) <- a
		}
	}
	if f.Question == nil {
		return
	}
	if p := db.members.Load().Find(from); p == nil || p.Witness { // a witness holds no data, and may read none
		return
	}
	if f.Question.Rotation && from != db.node.leader.Load() {
		return
	}
	go func() {
		a := &pb.Exchange{Id: f.Question.Id}
		var err error
		if a.Data, err = db.answerQuestion(db.ctx, f.Question); err != nil {
			a.Data, a.Error = nil, strings.ToValidUTF8(err.Error(), "?")
		}
		db.sendFrame(from, false, &pb.Frame{Answer: a})
	}()
}
