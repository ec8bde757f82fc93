package proxy

import (
	"errors"
	"io/fs"
	"strings"
	"time"

	"clusd/internal/witness"
)

// Condition is what one replica knows about a store. Nodes exchange the numbers.
type Condition uint32

// The conditions.
const (
	Untested   Condition = iota
	Working              // the replica has written and read it in time
	Failing              // it is unreachable, full or too slow
	Damaged              // it is reachable, but does not hold this witness
	RolledBack           // it has lost records; the replica never asks it again
	Unshared             // it works, but does not show what another replica has written
)

// Bad reports whether the store should have no vote.
func (c Condition) Bad() bool { return c >= Failing }

// Health is one replica's view of a store.
type Health struct {
	Condition Condition
	Error     string        // why the condition is bad
	Latency   time.Duration // of the last operation that succeeded
}

// streak is the number of consecutive results that turn a good store bad, or a bad one good.
const streak = 3

// judge derives a store's health from the results of requests.
type judge struct {
	Health
	failures, successes int // consecutive
}

// steady reports whether the store works, and the last request has not failed.
func (j *judge) steady() bool { return j.Condition == Working && j.failures == 0 }

// failed records a request that failed or was too slow.
func (j *judge) failed(err error) {
	j.failures, j.successes = j.failures+1, 0
	switch {
	case j.Condition == RolledBack:
		return
	case errors.Is(err, witness.ErrWentBack):
		j.Condition = RolledBack
	case j.failures < streak && !errors.Is(err, witness.ErrLogon):
		return
	case lacksWitness(err):
		j.Condition = Damaged
	default:
		j.Condition = Failing
	}
	j.Error = Describe(err)
}

// lacksWitness reports whether an error means that the store is reachable, but does not hold the
// witness.
func lacksWitness(err error) bool {
	return errors.Is(err, witness.ErrDamaged) || errors.Is(err, witness.ErrUnformatted) || errors.Is(err, witness.ErrReplaced) || errors.Is(err, fs.ErrNotExist)
}

// succeeded records a request that was answered in time, by a client whose last write succeeded.
func (j *judge) succeeded() {
	j.failures, j.successes = 0, j.successes+1
	if j.Condition == Untested || j.Condition != RolledBack && j.successes >= streak {
		j.Condition, j.Error = Working, ""
	}
}

// maxErrorBytes limits the text of an error that is sent to other nodes.
const maxErrorBytes = 400

// Describe returns an error as one short line. A store's errors may quote its server.
func Describe(err error) string {
	text := err.Error()
	text = strings.ToValidUTF8(text[:min(len(text), maxErrorBytes)], "?")
	return strings.Map(func(r rune) rune {
		if r < ' ' || r >= 0x7f && r < 0xa0 {
			return ' '
		}
		return r
	}, text)
}
