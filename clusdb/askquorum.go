package clusdb

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"clusd/clusdb/internal/raftlog"
	"clusd/clusdb/pb"
	"clusd/clusdb/peer"
)

// ErrNoQuorumAnswers means that no other member has shown that it is part of a quorum.
var ErrNoQuorumAnswers = errors.New("no quorum of the other nodes answers")

const (
	quorumQuestion = "quorum" // the request of the call

	quorumCallTimeout = 3 * time.Second  // for one call
	quorumPatience    = 10 * time.Second // for members that run, and may be forming a quorum
)

// AskQuorum returns nil if another member serves, so that it can replace the replica in dir. It
// does not open that replica. Errors: ErrNoQuorumAnswers, which also matches ErrNeedsToken if
// members refuse the replica's identity.
func (e *RestoredError) AskQuorum(ctx context.Context, dir string) error {
	id, err := raftlog.ReadID(filepath.Join(dir, logDir))
	if err != nil {
		return err
	}
	cred, err := loadCredentials(dir)
	if err != nil {
		return err
	}
	busy := func(err error) bool { return errors.Is(err, peer.ErrBusy) }
	for end := time.Now().Add(quorumPatience); ; {
		answers := make([]error, len(e.Peers))
		var wg sync.WaitGroup
		for i, addr := range e.Peers {
			wg.Go(func() { answers[i] = askWhetherServing(ctx, cred, id, addr) })
		}
		wg.Wait()
		switch undecided := slices.ContainsFunc(answers, busy); {
		case slices.Contains(answers, nil):
			return nil
		case ctx.Err() != nil:
			return ctx.Err()
		case !undecided && slices.ContainsFunc(answers, rejectsIdentity):
			return fmt.Errorf("%w: %w", ErrNoQuorumAnswers, ErrNeedsToken)
		case !undecided, time.Now().After(end):
			return ErrNoQuorumAnswers
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(replacementPause):
		}
	}
}

// askWhetherServing returns nil if the member at addr serves. A member of an earlier release does
// not know the question, but gives a token only if it serves. That token expires unused.
func askWhetherServing(ctx context.Context, cred *peer.Credentials, id *pb.LogID, addr string) error {
	ctx, cancel := context.WithTimeout(ctx, quorumCallTimeout)
	defer cancel()
	_, err := callMember(ctx, cred, id, addr, quorumQuestion)
	if err != nil && !errors.Is(err, peer.ErrBusy) && !rejectsIdentity(err) {
		_, err = callMember(ctx, cred, id, addr, tokenQuestion)
	}
	return err
}

// callMember sends a question to handleCall, under the identity of a replica that is not open.
func callMember(ctx context.Context, cred *peer.Credentials, id *pb.LogID, addr, question string) ([]byte, error) {
	request, err := proto.Marshal(&pb.Frame{Question: &pb.Exchange{Data: []byte(question)}})
	if err != nil {
		return nil, err
	}
	return peer.Call(ctx, cred, logEpoch(id), addr, request)
}

// rejectsIdentity reports whether a member has refused the caller for good.
func rejectsIdentity(err error) bool {
	return errors.Is(err, peer.ErrRevoked) || errors.Is(err, peer.ErrOtherEpoch) || errors.Is(err, peer.ErrCertificate)
}

// refuseUnlessServing answers quorumQuestion.
func (db *DB) refuseUnlessServing(ctx context.Context) error {
	if db.Current(ctx) != nil {
		return refused(peer.ErrBusy, "the node at this address is not active")
	}
	return nil
}
