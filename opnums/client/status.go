package client

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"clusd/internal/api/reason"

	"clusd/opnums/win32"
)

// Status is a Win32 error code ([MS-ERREF] 2.2) that a method returned. Its message explains the
// code and suggests a next step.
type Status uint32

// The codes that this package checks for.
const (
	invalidFunction         = Status(win32.ErrInvalidFunction)
	accessDenied            = Status(win32.ErrAccessDenied)
	invalidData             = Status(win32.ErrInvalidData)
	invalidParameter        = Status(win32.ErrInvalidParameter)
	moreData                = Status(win32.ErrMoreData)
	noMoreItems             = Status(win32.ErrNoMoreItems)
	ioPending               = Status(win32.ErrIOPending)
	resourceOnline          = Status(win32.ErrResourceOnline)
	invalidState            = Status(win32.ErrInvalidState)
	resourceFailed          = Status(win32.ErrResourceFailed)
	clusterNodeDown         = Status(win32.ErrClusterNodeDown)
	networkHasDependents    = Status(win32.ErrClusterNetworkHasDependents)
	clusterNodeNotReady     = Status(win32.ErrClusterNodeNotReady)
	clusterNodeShuttingDown = Status(win32.ErrClusterNodeShuttingDown)
)

// These codes are not failures. Pending means that the request was accepted and is still running.
// Later means that the change is stored and takes effect at the next start.
const (
	Pending = ioPending
	Later   = Status(win32.ErrResourcePropertiesStored)
)

// Busy means that the server did nothing because it had too many concurrent requests.
const Busy = Status(win32.ErrBusy)

// Is makes errors.Is match a Status with the constants of package win32.
func (s Status) Is(target error) bool {
	code, ok := target.(win32.Status)
	return ok && code == win32.Status(s)
}

// Name returns the symbolic name of the code, or "Win32 error N" if the code is unknown.
func (s Status) Name() string { return win32.Status(s).Name() }

func (s Status) oneOf(codes ...win32.Status) bool { return slices.Contains(codes, win32.Status(s)) }

// NotFound reports whether s means that no key, value or object has the requested name.
func (s Status) NotFound() bool {
	return s.oneOf(win32.ErrFileNotFound, win32.ErrResourceNotFound, win32.ErrGroupNotFound, win32.ErrClusterNodeNotFound,
		win32.ErrClusterNetworkNotFound, win32.ErrClusterNetinterfaceNotFound, win32.ErrClusterResourceTypeNotFound, win32.ErrGroupsetNotFound)
}

// Gone reports whether err means that the object does not exist or was deleted while it was open.
func Gone(err error) bool {
	s, ok := statusOf(err)
	return ok && (s.NotFound() || s.oneOf(win32.ErrKeyDeleted, win32.ErrResourceNotAvailable, win32.ErrGroupNotAvailable,
		win32.ErrNetworkNotAvailable, win32.ErrNodeNotAvailable))
}

// Exists reports whether err means that the object or dependency already exists.
func Exists(err error) bool {
	s, ok := statusOf(err)
	return ok && s.oneOf(win32.ErrAlreadyExists, win32.ErrDependencyAlreadyExists, win32.ErrObjectAlreadyExists)
}

// Missing reports whether err means that the class has no object with the requested name.
func (k *Class) Missing(err error) bool { return errors.Is(err, k.fault) }

// Explained describes a code for users: its name, its meaning, and the next step.
type Explained struct {
	Code              Status
	Name, Means, Next string
}

// Explanations returns all known codes in ascending order.
func Explanations() []Explained {
	var list []Explained
	for _, code := range slices.Sorted(maps.Keys(explanations)) {
		e := explanations[code]
		list = append(list, Explained{Status(code), code.Name(), e.means, e.next})
	}
	return list
}

func (s Status) Error() string {
	e, ok := explanations[win32.Status(s)]
	if !ok {
		return s.Name() + ": run net helpmsg on Windows for its meaning"
	}
	return fmt.Sprintf("%s (%s, %d): %s", e.means, s.Name(), uint32(s), e.next)
}

// reworded is a Status with a message that is specific to one call.
type reworded struct {
	Status
	text string
}

func (w reworded) Error() string { return w.text }
func (w reworded) Unwrap() error { return w.Status }

// withReason returns the error for a status. rest is what follows the output of the call. If that is
// a reason, it replaces the guessed meaning and advice.
func withReason(s Status, rest []byte) error {
	why := reason.Parse(rest, win32.Status(s))
	if why == nil {
		return s
	}
	text := fmt.Sprintf("%s (%s, %d)", why.Text, s.Name(), uint32(s))
	if command := why.Next.Command(); command != "" {
		text += ": " + command
	}
	return reworded{s, text}
}

// unexplained reports whether err is the status s, and the server has sent no reason.
func unexplained(err error, s Status) bool {
	_, explained := errors.AsType[reworded](err)
	return errors.Is(err, s) && !explained
}

// reword replaces the message of err by a guess, if err is the status s without a reason.
func reword(err error, s Status, text string) error {
	if unexplained(err, s) {
		return reworded{s, text}
	}
	return err
}

// statusOf returns the Status in err's chain, if there is one.
func statusOf(err error) (s Status, ok bool) {
	return s, errors.As(err, &s)
}
