package client

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"clusd/opnums/win32"
)

// Status is a Win32 error code ([MS-ERREF] 2.2), as methods return it.
type Status uint32

// The codes that this package or its callers branch on.
const (
	invalidFunction         = Status(win32.ErrInvalidFunction)
	accessDenied            = Status(win32.ErrAccessDenied)
	invalidData             = Status(win32.ErrInvalidData)
	invalidParameter        = Status(win32.ErrInvalidParameter)
	moreData                = Status(win32.ErrMoreData)
	noMoreItems             = Status(win32.ErrNoMoreItems)
	ioPending               = Status(win32.ErrIOPending)
	dependentExists         = Status(win32.ErrDependentResourceExists)
	resourceOnline          = Status(win32.ErrResourceOnline)
	invalidState            = Status(win32.ErrInvalidState)
	coreResource            = Status(win32.ErrCoreResource)
	resourceFailed          = Status(win32.ErrResourceFailed)
	clusterNodeDown         = Status(win32.ErrClusterNodeDown)
	networkHasDependents    = Status(win32.ErrClusterNetworkHasDependents)
	clusterNodeNotReady     = Status(win32.ErrClusterNodeNotReady)
	clusterNodeShuttingDown = Status(win32.ErrClusterNodeShuttingDown)
)

// These are no errors: the request was taken and is being carried out; what was set is stored, and
// used from the next start on.
const (
	Pending = ioPending
	Later   = Status(win32.ErrResourcePropertiesStored)
)

// Busy says that nothing was done, for too much was asked at once.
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
	s, ok := lastStatus(err)
	return ok && (s.NotFound() || s.oneOf(win32.ErrKeyDeleted, win32.ErrResourceNotAvailable, win32.ErrGroupNotAvailable,
		win32.ErrNetworkNotAvailable, win32.ErrNodeNotAvailable))
}

// Exists reports whether err means that the object or dependency already exists.
func Exists(err error) bool {
	s, ok := lastStatus(err)
	return ok && s.oneOf(win32.ErrAlreadyExists, win32.ErrDependencyAlreadyExists, win32.ErrObjectAlreadyExists)
}

// Missing tells whether an error says that there is no object of the class by its name.
func (k *Class) Missing(err error) bool { return errors.Is(err, k.fault) }

// Explained is one code for people: what it is called, what it means here, and what to do next.
type Explained struct {
	Code              Status
	Name, Means, Next string
}

// Explanations lists the codes that are known here, by number.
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
		return s.Name() + ": net helpmsg says on Windows what it means"
	}
	return fmt.Sprintf("%s (%s, %d): %s", e.means, s.Name(), uint32(s), e.next)
}

// worded is a status that means something of its own after one call.
type worded struct {
	Status
	text string
}

func (w worded) Error() string { return w.text }
func (w worded) Unwrap() error { return w.Status }

// inWords replaces what an error says if it is a status.
func inWords(err error, s Status, text string) error {
	if errors.Is(err, s) {
		return worded{s, text}
	}
	return err
}

// lastStatus is the status in an error, if there is one.
func lastStatus(err error) (s Status, ok bool) {
	return s, errors.As(err, &s)
}
