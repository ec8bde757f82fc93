package opnums

import (
	"context"
	"errors"

	"clusd/clusdb"
	"clusd/msrpc"
	"clusd/opnums/admin"
	"clusd/opnums/win32"
)

// statusOf returns the Win32 code for a handler's error; see admin.StatusOf.
func statusOf(err error) (_ win32.Status, known bool) { return admin.StatusOf(err) }

// faultOf returns the fault to send instead of a response, if err needs one. A change with an
// unknown outcome must not get a status: a code that invites a retry could apply it twice. It gets
// the fault of a cancelled call, because Windows clients repeat a call after the unspecified fault
// ([MS-RPCE] 3.1.1.5.5, [MS-CMRP] 3.2.4.6).
func faultOf(err error) (msrpc.Fault, bool) {
	if err == nil {
		return 0, false
	}
	var f msrpc.Fault
	switch {
	case errors.As(err, &f):
		return f, true
	case errors.Is(err, context.Canceled), errors.Is(err, context.DeadlineExceeded), errors.Is(err, clusdb.ErrOutcomeUnknown):
		return msrpc.FaultCancel, true
	}
	return 0, false
}
