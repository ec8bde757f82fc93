// Package reason carries the cause of a refusal and the next step together with its Win32 code. The
// text of a reason names no tool. The step is data, which each tool words as its own command or
// request.
package reason

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"clusd/opnums/win32"
)

// Error is a refusal. It wraps its Status.
type Error struct {
	Status win32.Status `json:"status"`
	Text   string       `json:"text,omitempty"` // the object, the cause and what to do
	Next   Step         `json:"next,omitzero"`

	cause error
}

// Error returns the text.
func (e *Error) Error() string { return e.Text }

// Unwrap returns the status, and the errors that the text was made from.
func (e *Error) Unwrap() []error {
	if e.cause == nil {
		return []error{e.Status}
	}
	return []error{e.Status, e.cause}
}

// Errorf returns a refusal for which no single command is the next step. It formats as fmt.Errorf.
func Errorf(status win32.Status, format string, args ...any) error {
	return Step{}.Errorf(status, format, args...)
}

// Errorf returns a refusal whose next step is s. It formats as fmt.Errorf.
func (s Step) Errorf(status win32.Status, format string, args ...any) error {
	cause := fmt.Errorf(format, args...)
	return &Error{status, cause.Error(), s, cause}
}

// Of returns the refusal in err, with the text of all of err. It returns nil if err has only a code.
func Of(err error) *Error {
	e, ok := errors.AsType[*Error](err)
	if first, _ := errors.AsType[win32.Status](err); !ok || first != e.Status {
		return nil
	}
	return &Error{Status: e.Status, Text: err.Error(), Next: e.Next}
}

// About puts a subject such as `group "Web"` before err, unless its message starts with that.
func About(subject string, err error) error {
	if err == nil || strings.HasPrefix(err.Error(), subject+" ") {
		return err
	}
	return fmt.Errorf("%s: %w", subject, err)
}

// Wanted is the object UUID of a ClusAPI request whose client wants reasons. clusd then appends the
// reason of a refusal to the output of that call. Other servers ignore the UUID, because an object
// without a registered type gets the default manager of its interface.
const Wanted = "6f1c7d52-3b0e-4a9d-8c47-5e2a91d0b6f3"

// Append appends the refusal to the output stub of a call.
func (e *Error) Append(stub []byte) []byte {
	encoded, _ := json.Marshal(e) // strings and numbers cannot fail
	return append(stub, encoded...)
}

// Parse reads what follows the output of a call that has returned status. It returns nil unless that
// is a reason for this status.
func Parse(rest []byte, status win32.Status) *Error {
	var e Error
	if len(rest) == 0 || json.Unmarshal(rest, &e) != nil || e.Status != status || e.Text == "" {
		return nil
	}
	return &e
}
