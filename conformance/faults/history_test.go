package faults

import (
	"errors"
	"fmt"
	"hash/fnv"
	"slices"
	"strings"
	"time"

	"clusd/conformance/internal/rawrpc"
	"clusd/opnums/win32"
)

// kind is the type of an operation. A missing value counts as "".
type kind uint8

const (
	opWrite  kind = iota // SetValue, or a batch that sets all parts of a triple
	opRead               // QueryValue, or a read batch of all parts
	opRemove             // DeleteValue or DeleteKey, which set op.found, or a batch, which does not
	opCreate             // CreateKey, which sets op.found
	opAdd                // SetValue of a new name that is never removed
)

func (k kind) String() string { return [...]string{"write", "read", "remove", "create", "add"}[k] }

// keyExists is the model's value for a key that exists.
const keyExists = "key"

// outcome is the result of an operation as far as its client knows.
type outcome uint8

const (
	succeeded outcome = iota
	failed            // it was not applied and never will be
	unknown           // it may have been applied, or may be applied later
)

func (o outcome) String() string { return [...]string{"ok", "failed", "unknown"}[o] }

// op is one operation of a history. Times count from the start of the history.
type op struct {
	client, node int
	kind         kind
	object       string // the target; objects are independent
	part         string // the part that a read covers; "" means all
	value        string // the unique value written; keyExists for opCreate
	call, ret    time.Duration

	outcome    outcome
	err        error
	seen       []string // what a read saw, one for each part
	found      bool     // the value or key existed before the operation
	foundKnown bool     // found is valid
}

func (o *op) String() string {
	s := fmt.Sprintf("%12s %12s  client %-3d node %d  %-8s %-7s %-6s", o.call.Round(time.Microsecond),
		o.ret.Round(time.Microsecond), o.client, o.node+1, o.outcome, o.kind, o.object)
	switch {
	case o.value != "":
		s += " " + o.value
	case len(o.seen) > 0:
		s += " " + fmt.Sprintf("%q", o.seen)
	}
	if o.part != "" {
		s += " of part " + o.part
	}
	if o.foundKnown {
		s += fmt.Sprintf(" found=%t", o.found)
	}
	if o.err != nil {
		s += fmt.Sprintf(" (%v)", o.err)
	}
	return s
}

// setOutcome sets the outcome from the call's error. It returns an error if no fault explains the
// status.
//
// The server may return a refusal, such as "not ready" or "disk full", only if the write was not
// applied and never will be. The checker relies on that.
func (o *op) setOutcome(err error) error {
	var s win32.Status
	switch {
	case err == nil:
		o.outcome = succeeded
		return nil
	case !errors.As(err, &s):
		o.outcome, o.err = unknown, err
		return nil
	case s == win32.ErrFileNotFound && o.kind == opRemove:
		o.outcome, o.foundKnown, o.found = succeeded, true, false
		return nil
	case refusal(s):
		o.outcome, o.err = failed, err
		return nil
	}
	o.outcome, o.err = unknown, err
	return fmt.Errorf("%s of %s: unexpected %w", o.kind, o.object, err)
}

// refusal reports whether a status means that the node cannot serve the call now.
func refusal(s win32.Status) bool {
	return slices.Contains([]win32.Status{
		win32.ErrSharingPaused, win32.ErrDiskFull, win32.ErrBusy,
		win32.ErrClusterNodeDown, win32.ErrClusterNodeNotReady, win32.ErrClusterNodeShuttingDown,
	}, s)
}

// encode returns the data for a value. It repeats the value a varying number of times, so that
// sizes differ and corruption is detected.
func encode(value string) []byte {
	h := fnv.New32a()
	_, _ = h.Write([]byte(value)) // never fails
	times := 1 + int(h.Sum32()%rawrpc.MaxValue)/(2*(len(value)+1))
	return []byte(strings.Repeat(value+" ", times))
}

// decode reverses encode. For corrupt data it returns a value that no client writes.
func decode(data []byte) string {
	value, _, _ := strings.Cut(string(data), " ")
	if string(encode(value)) != string(data) {
		return fmt.Sprintf("damaged: %.80q", data)
	}
	return value
}
