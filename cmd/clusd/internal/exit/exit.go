// Package exit defines the exit codes of clusd and the error type that carries one.
package exit

import (
	"errors"
	"fmt"
	"syscall"

	"clusd/clusdb"
)

// The exit codes.
const (
	OK       = iota
	Failure  // any error without a more specific code
	Usage    // wrong flags or arguments
	Config   // the configuration file is missing or wrong
	InUse    // the database is open in another process, or a port is taken
	Database // the database is missing, damaged or of another version
	Access   // missing permission, unusable accounts file or key
	Inactive // from clusd status --active
)

// Descriptions explains each exit code. The manual page and docs/reference/configuration.md use these texts.
var Descriptions = [...]string{
	OK:       "success, or stopped by SIGTERM or SIGINT",
	Failure:  "any other error, including a full or unreadable disk",
	Usage:    "invalid flags or arguments, or a crash, which a full disk can cause",
	Config:   "the configuration is missing or invalid, or does not match the machine or the database",
	InUse:    "another process is using the database or a port",
	Database: "the database is missing or damaged, or already exists where one was to be created",
	Access:   "no permission for a file or port, the accounts file or key is readable by others, the key is missing, or the node is not running",
	Inactive: "`clusd status --active`: the node runs, but is not active in its cluster",
}

// Error is an error that determines the exit code of the process.
type Error struct {
	code int
	err  error
}

func (f *Error) Error() string { return f.err.Error() }

func (f *Error) Unwrap() error { return f.err }

// Errorf returns an error, formatted as by fmt.Errorf, that makes the process exit with code.
func Errorf(code int, format string, args ...any) error {
	return &Error{code, fmt.Errorf(format, args...)}
}

// Code returns the exit code for err.
func Code(err error) int {
	f := (*Error)(nil)
	switch {
	case err == nil:
		return OK
	case errors.Is(err, clusdb.ErrNoSpace), errors.Is(err, syscall.ENOSPC):
		// A full disk is temporary, and most other codes keep systemd from restarting the service.
		return Failure
	case errors.As(err, &f):
		return f.code
	}
	return Failure
}
