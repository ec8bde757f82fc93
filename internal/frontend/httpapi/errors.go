package httpapi

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync"

	"clusd/internal/api/reason"

	"clusd/clusdb"
	"clusd/internal/frontend/httpapi/cookie"
	"clusd/opnums/admin"
	"clusd/opnums/client"
	"clusd/opnums/win32"
)

// apiError is the schema Error.
type apiError struct {
	Message     string      `json:"message"`
	Code        uint32      `json:"code"`
	Name        string      `json:"name"`
	Explanation string      `json:"explanation"`
	Next        reason.Step `json:"next,omitzero"`
	NoQuorum    bool        `json:"noQuorum,omitempty"`
	Unreachable []string    `json:"unreachable,omitempty"`
	Wait        string      `json:"wait,omitempty"`
	State       string      `json:"state,omitempty"`
	Node        string      `json:"node,omitempty"`

	status int
}

func (e *apiError) Error() string { return e.Message }

// meanings holds the meaning of each Win32 code.
var meanings = sync.OnceValue(func() map[win32.Status]string {
	byCode := make(map[win32.Status]string)
	for _, e := range client.Explanations() {
		byCode[win32.Status(e.Code)] = e.Means
	}
	return byCode
})

// newError returns an error that the API has found itself.
func newError(status int, code win32.Status, format string, args ...any) *apiError {
	return &apiError{
		Message: fmt.Sprintf(format, args...), Code: uint32(code), Name: code.Name(), Explanation: ownExplanations[status], status: status,
	}
}

// invalid returns the error for bad input.
func invalid(format string, args ...any) error {
	return newError(http.StatusBadRequest, win32.ErrInvalidParameter, format, args...)
}

// about prefixes an error with its subject. It returns nil for nil.
func about(err error, format string, args ...any) error {
	return reason.About(fmt.Sprintf(format, args...), err)
}

// refusal returns the error for a refusal of the cluster. If that has no reason, the meaning of its
// code stands in.
func refusal(err error) *apiError {
	code, _ := admin.StatusOf(err)
	text, means := strings.ReplaceAll(err.Error(), "\n", ": "), cmp.Or(meanings()[code], code.Name())
	e := newError(httpStatus(code), code, "%s", strings.Replace(text, code.Error(), means, 1))
	e.Explanation = means + ": " + cmp.Or(nextSteps[code], seeReference)
	if why := reason.Of(err); why != nil {
		e.Explanation, e.Next = e.Message, why.Next
		if request := requestFor(why.Next); request != "" {
			e.Explanation += ": " + request
		}
	}
	return e
}

// translate converts an error to the one that the client gets. It returns nil for nil.
func (c *call) translate(err error) *apiError {
	if err == nil {
		return nil
	}
	if e, ok := errors.AsType[*apiError](err); ok {
		withSubject := *e
		withSubject.Message = err.Error()
		return &withSubject
	}
	code, known := admin.StatusOf(err)
	switch {
	case errors.Is(err, cookie.ErrEnded):
		return unauthorized("the session has ended: log in again")
	case errors.Is(err, context.Canceled), errors.Is(err, context.DeadlineExceeded), errors.Is(err, clusdb.ErrOutcomeUnknown):
		// Not 503, which invites a retry that could apply a change twice.
		return newError(http.StatusGatewayTimeout, win32.ErrTimeout, "the request was interrupted, and a change may or may not have been made")
	case code == win32.ErrSharingPaused && c.s.cfg.DB.State() != clusdb.StateReadWrite:
		return refusal(win32.ErrClusterNodeNotReady)
	case !known:
		c.s.log.Error().Err(err).Str("method", c.route.name).Msg("method failed")
		return newError(http.StatusInternalServerError, code, "the request failed: see the log of %s", c.s.cfg.Cluster.NodeName())
	}
	return refusal(err)
}

func httpStatus(code win32.Status) int {
	switch code { //nolint:exhaustive // the cluster refuses with many codes
	case win32.ErrAccessDenied:
		return http.StatusForbidden
	case win32.ErrInvalidParameter, win32.ErrInvalidData, win32.ErrInvalidName:
		return http.StatusBadRequest
	case win32.ErrClusterNodeNotReady, win32.ErrClusterNodeShuttingDown, win32.ErrBusy:
		return http.StatusServiceUnavailable
	}
	if client.Status(code).NotFound() {
		return http.StatusNotFound
	}
	return http.StatusConflict
}

func (e *apiError) json() []byte {
	encoded, _ := json.Marshal(e) // strings and numbers cannot fail
	return encoded
}

func writeError(w http.ResponseWriter, e *apiError) {
	w.Header().Set("Content-Type", "application/json")
	write(w, e.status, append(e.json(), '\n'))
}
