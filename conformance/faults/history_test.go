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

// kind says what an operation does. A value that is not there counts as "".
type kind uint8

const (
	opWrite  kind = iota // SetValue, or a batch that sets all parts of a triple
	opRead               // QueryValue, or a read batch of all parts
	opRemove             // DeleteValue or DeleteKey, which tell whether there was something, or a batch, which does not
	opCreate             // CreateKey, which tells whether there was a key
	opAdd                // SetValue of a new name, which nobody removes
)

func (k kind) String() string { return [...]string{"write", "read", "remove", "create", "add"}[k] }

// outcome is what a client knows of an operation.
type outcome uint8

const (
	succeeded outcome = iota
	failed            // it has not happened and will not
	unknown           // it has happened, will happen, or will not
)

func (o outcome) String() string { return [...]string{"ok", "failed", "unknown"}[o] }

// op is one operation of a history. Times count from the start of the history.
type op struct {
	client, node int
	kind         kind
	object       string // what it is about; objects have nothing to do with each other
	part         string // that a read is of; "": all
	value        string // that it writes or adds, different from all others; keyIsThere if it creates
	call, ret    time.Duration

	outcome outcome
	err     error
	seen    []string // what a read saw, one for each part
	found   bool     // there was something to remove, or there was a key
	told    bool     // found is known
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
	if o.told {
		s += fmt.Sprintf(" found=%t", o.found)
	}
	if o.err != nil {
		s += fmt.Sprintf(" (%v)", o.err)
	}
	return s
}

// settle sets the outcome by the error of the call. Its own error is one that no fault explains.
//
// The server says that it is not ready, that its disk is full and so on only when the change
// has not happened and will not: the check takes it at its word.
func (o *op) settle(err error) error {
	var s win32.Status
	switch {
	case err == nil:
		o.outcome = succeeded
		return nil
	case !errors.As(err, &s):
		o.outcome, o.err = unknown, err
		return nil
	case s == win32.ErrFileNotFound && o.kind == opRemove:
		o.outcome, o.told, o.found = succeeded, true, false
		return nil
	case refusal(s):
		o.outcome, o.err = failed, err
		return nil
	}
	o.outcome, o.err = unknown, err
	return fmt.Errorf("%s of %s: unexpected %w", o.kind, o.object, err)
}

// refusal tells whether a status says that the node does not do its work now.
func refusal(s win32.Status) bool {
	return slices.Contains([]win32.Status{
		win32.ErrSharingPaused, win32.ErrDiskFull, win32.ErrBusy,
		win32.ErrClusterNodeDown, win32.ErrClusterNodeNotReady, win32.ErrClusterNodeShuttingDown,
	}, s)
}

// encode gives the data that stand for a value: its name, and more of it, so
// that sizes differ and damage shows.
func encode(value string) []byte {
	h := fnv.New32a()
	_, _ = h.Write([]byte(value)) // never fails
	times := 1 + int(h.Sum32()%rawrpc.MaxValue)/(2*(len(value)+1))
	return []byte(strings.Repeat(value+" ", times))
}

// decode undoes encode. Data that encode does not make are a value that nobody wrote.
func decode(data []byte) string {
	value, _, _ := strings.Cut(string(data), " ")
	if string(encode(value)) != string(data) {
		return fmt.Sprintf("damaged: %.80q", data)
	}
	return value
}
