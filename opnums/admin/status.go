package admin

import (
	"errors"

	"clusd/internal/api/reason"

	"clusd/clusdb"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/clusdb/sd"
	"clusd/opnums/proplist"
	"clusd/opnums/win32"
)

// refusef returns a refusal with a reason. Use reason.Step.Errorf if a command is the next step.
func refusef(status win32.Status, format string, args ...any) error {
	return reason.Errorf(status, format, args...)
}

// causeOf returns the reason of a refusal, or "" for another error.
func causeOf(err error) string {
	if why := reason.Of(err); why != nil {
		return why.Text
	}
	return ""
}

// nameTaken returns the refusal of a name that another object of the class has.
func nameTaken(code win32.Status, class schema.Class, name string) error {
	return refusef(code, "%s %q exists already: choose another name", nouns[class], name)
}

// statusTable maps the errors of other packages to Win32 codes. The first match wins.
var statusTable = []struct {
	err  error
	code win32.Status
}{
	{registry.ErrNotFound, win32.ErrFileNotFound},
	{registry.ErrKeyDeleted, win32.ErrKeyDeleted},
	{registry.ErrHasSubKeys, win32.ErrAccessDenied}, // [MS-CMRP] 3.1.4.2.36
	{registry.ErrNoMore, win32.ErrNoMoreItems},
	{registry.ErrInvalidName, win32.ErrInvalidName},
	{registry.ErrTooDeep, win32.ErrInvalidParameter},
	{registry.ErrTooLarge, win32.ErrNoSystemResources}, // as the Windows registry does
	{clusdb.ErrNotReady, win32.ErrClusterNodeNotReady},
	{clusdb.ErrClosed, win32.ErrClusterNodeShuttingDown},
	{registry.ErrConflict, win32.ErrBusy},
	{clusdb.ErrNoSpace, win32.ErrDiskFull},
	{registry.ErrNotLeader, win32.ErrClusterNodeNotReady}, // nothing was changed
	{registry.ErrRefused, win32.ErrInvalidState},
	{clusdb.ErrOldNodes, win32.ErrClusterIncompatibleVersions},
	{clusdb.ErrClocksDisagree, win32.ErrInvalidState},
	{clusdb.ErrReadOnly, win32.ErrNotSupported},
	{clusdb.ErrLastNode, win32.ErrCantEvictActiveNode},
	{clusdb.ErrQuorum, win32.ErrClusterNoQuorum},
	{sd.ErrDenied, win32.ErrAccessDenied},
	{sd.ErrInvalidOwner, win32.ErrInvalidOwner},
	{sd.ErrInvalid, win32.ErrInvalidSecurityDescr},
	{sd.ErrUnsupported, win32.ErrInvalidSecurityDescr},
	{sd.ErrTooLarge, win32.ErrInvalidSecurityDescr},
	{proplist.ErrInvalid, win32.ErrInvalidData},
}

// StatusOf returns the Win32 code for an operation's error. known is false for an internal error,
// which the caller should log.
func StatusOf(err error) (_ win32.Status, known bool) {
	if err == nil {
		return 0, true
	}
	var code win32.Status
	if errors.As(err, &code) {
		return code, true
	}
	for _, row := range statusTable {
		if errors.Is(err, row.err) {
			return row.code, true
		}
	}
	return win32.ErrGenFailure, false
}
