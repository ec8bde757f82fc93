package clusdb

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"

	"github.com/rs/zerolog"

	"clusd/clusdb/internal/raftlog"
	"clusd/internal/host/machine"
)

// ConfirmMachine ends the refusal of the replica in dir as copied, outdated or restored. It reports
// whether Open would refuse it.
//
// The replica then counts as restored from a snapshot, so that the cluster replaces it and revokes
// the original. That needs a quorum of the other members, and without one nothing is changed.
//
// With latest the replica keeps its raft ID instead, and needs no other member. The operator must
// know that the original has not run since the copy or snapshot, and never runs again.
// Errors: ErrInUse, ErrOriginalRuns, and those of RestoredError.AskQuorum.
func ConfirmMachine(ctx context.Context, dir string, here machine.Traits, latest bool) (wasRefused bool, err error) {
	lock, pid, err := lockDir(dir)
	if err == nil { // a waiting node opens the replica as soon as the record is written, and not before
		err = unlockDir(lock, pid)
	}
	if err != nil {
		return false, err
	}
	evidence, errEvidence := CopyEvidence(dir, here)
	marked, errMark := hasFrozenMark(dir)
	if err = errors.Join(errEvidence, errMark); err != nil || evidence == "" && !marked {
		return false, err
	}
	if err = refuseBesideOriginal(ctx, dir); err != nil {
		return true, err
	}
	if latest {
		err = removeFrozenMark(dir)
	} else {
		err = markForReplacement(ctx, dir)
	}
	if err != nil {
		return true, err
	}
	return true, BindMachine(dir, here)
}

// refuseBesideOriginal returns ErrOriginalRuns if the replica's identity answers at its recorded
// address.
func refuseBesideOriginal(ctx context.Context, dir string) error {
	record, err := readMachineRecord(dir)
	if err != nil {
		return err
	}
	id, err := raftlog.ReadID(filepath.Join(dir, logDir))
	if err != nil {
		return err
	}
	if record.Address != "" && answersAs(ctx, nil, record.Address, id) {
		return fmt.Errorf("%w at %s", ErrOriginalRuns, record.Address)
	}
	return ctx.Err() // an interrupted call has shown nothing
}

// markForReplacement marks the replica as restored, if a quorum answers that can replace it. The
// only member of a cluster is its own quorum.
func markForReplacement(ctx context.Context, dir string) error {
	others, err := otherMembers(dir)
	if err == nil && others != nil {
		err = others.AskQuorum(ctx, dir)
	}
	if err != nil {
		return err
	}
	return writeFrozenMark(dir, 0)
}

// errInspected ends an Open that has only read the replica.
var errInspected = errors.New("the replica was only inspected")

// otherMembers returns the refusal that the replica in dir gets if it is marked, or nil if it is
// the only member. It does not start raft.
func otherMembers(dir string) (others *RestoredError, err error) {
	in := defaultInternals()
	in.inspect = func(db *DB) (failed error) {
		if !db.isOnlyMember() {
			others, failed = db.restoredError()
		}
		return failed
	}
	if _, err = open(Options{Dir: dir, Logger: zerolog.Nop()}, in); errors.Is(err, errInspected) {
		err = nil
	}
	return others, err
}
