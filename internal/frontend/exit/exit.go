// Package exit attaches clusctl's exit codes to errors.
package exit

import (
	"context"
	"errors"
	"fmt"
	"net"

	"clusd/opnums/client"
)

// The exit codes. docs/reference/clusctl.md explains them to users.
const (
	Failure   = 1 // any error without a code of its own
	Usage     = 2 // invalid flags or arguments
	Refused   = 3 // the account lacks permission
	NotFound  = 4 // no object has that name
	NoServer  = 5 // no node could be reached
	Unhealthy = 6 // status, validate or windows check found a problem, or a diff found a difference
	Timeout   = 7 // --wait timed out
)

type codedError struct {
	code int
	err  error
}

func (e *codedError) Error() string { return e.err.Error() }
func (e *codedError) Unwrap() error { return e.err }

// With attaches an exit code to err.
func With(code int, err error) error { return &codedError{code, err} }

// Errorf formats an error with an exit code.
func Errorf(code int, format string, args ...any) error {
	return With(code, fmt.Errorf(format, args...))
}

// Usagef formats an error with the exit code Usage.
func Usagef(format string, args ...any) error { return Errorf(Usage, format, args...) }

// Code returns the exit code for err: 0 for nil, and Failure if no code is attached.
func Code(err error) int {
	if err == nil {
		return 0
	}
	if e := (*codedError)(nil); errors.As(err, &e) {
		return e.code
	}
	return Failure
}

// Classify attaches the matching exit code to an error of the client. If ctx has ended, it reports
// that instead of err.
func Classify(ctx context.Context, err error) error {
	var s client.Status
	var coded *codedError
	var opErr *net.OpError
	switch {
	case err == nil, errors.As(err, &coded):
		return err
	case ctx.Err() != nil:
		return Errorf(Failure, "%w; the cluster continues with requests that it has received", context.Cause(ctx))
	case client.Refused(err):
		return With(Refused, err)
	case errors.As(err, &s) && s.NotFound():
		return With(NotFound, err)
	case errors.As(err, &opErr), errors.Is(err, context.DeadlineExceeded), client.Unready(err):
		return With(NoServer, err)
	}
	return err
}
