package update

import (
	"context"
	"errors"
	"fmt"
	"time"

	"clusd/internal/frontend/exit"
	"clusd/internal/frontend/ops"
	"clusd/opnums/client"
)

const (
	pollInterval   = 250 * time.Millisecond
	reportInterval = 5 * time.Second // minimum time between two reasons for waiting
)

// fatalError is an error that waiting does not cure.
type fatalError struct{ error }

func (e fatalError) Unwrap() error { return e.error }

func fatalf(format string, args ...any) error { return fatalError{fmt.Errorf(format, args...)} }

// retry calls attempt until it succeeds, fails for good, or the limit has passed. It reports the
// other errors as progress. They include lost connections, because nodes are restarting.
func (u *Update) retry(ctx context.Context, task string, limit time.Duration, attempt func() error) error {
	began := time.Now()
	reported, reportedAt := "", began
	for ctx.Err() == nil {
		asked := time.Now()
		err := attempt()
		_, fatal := errors.AsType[fatalError](err)
		if _, migrates := errors.AsType[migratingError](err); migrates && u.AwaitGuests {
			began = time.Now()
		}
		switch {
		case err == nil, fatal, client.Refused(err):
			return err
		case time.Since(began) >= limit:
			return exit.Errorf(exit.Timeout, "%s: timed out after %v: %w", task, limit, err)
		}
		if line := "waiting: " + err.Error(); line != reported && time.Since(reportedAt) >= reportInterval {
			reported, reportedAt = line, time.Now()
			u.Progress(line)
		}
		// The status of a large cluster is expensive, so slow answers are requested less often.
		ops.Sleep(ctx, min(max(pollInterval, time.Since(asked)), time.Second))
	}
	return exit.Errorf(exit.Failure, "%s: %w", task, context.Cause(ctx))
}

// await is like retry, but stops when this run no longer owns the record.
func (u *Update) await(ctx context.Context, task string, limit time.Duration, attempt func() error) error {
	return u.retry(ctx, task, limit, func() error {
		stored, err := u.Cluster.Record(ctx)
		if err != nil {
			return err
		}
		if !u.owns(stored) {
			return fatalError{errTaken}
		}
		return attempt()
	})
}
