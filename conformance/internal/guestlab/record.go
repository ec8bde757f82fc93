package guestlab

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"
)

// The rules that a guest can break.
var (
	ErrTwoCopies = errors.New("two copies have executed")
	ErrRepeated  = errors.New("a number has appeared twice, so the guest has continued from an old memory or disk")
	ErrGarbled   = errors.New("the output is not that of one counting guest")
)

// Run is the time in which one QEMU has executed a guest.
type Run struct {
	Node         string
	Booted       bool      // otherwise it has continued the previous run
	Began, Ended time.Time // of its output
	First, Last  uint64    // its numbers

	port int
}

func (r Run) String() string {
	how := "continued"
	if r.Booted {
		how = "booted"
	}
	const clock = "15:04:05.000"
	return fmt.Sprintf("%s %s %d-%d (%s-%s)", r.Node, how, r.First, r.Last, r.Began.Format(clock), r.Ended.Format(clock))
}

// record judges the output of all copies of a guest, in the order of time.
type record struct {
	runs    []Run
	boots   int
	numbers int
	err     error // the first broken rule

	line   []byte // a migration may interrupt a line
	last   uint64
	booted bool // no number has followed the last boot
}

// history describes the last runs.
func (r *record) history() string {
	return fmt.Sprint("its last runs: ", r.runs[max(0, len(r.runs)-4):])
}

func (r *record) add(o output) {
	if r.err != nil {
		return
	}
	// The kernel may give a later QEMU the port of an earlier one, so only the last runs count.
	recent := r.runs[max(0, len(r.runs)-2):]
	at := slices.IndexFunc(recent, func(run Run) bool { return run.Node == o.node && run.port == o.port })
	if at >= 0 && at < len(recent)-1 {
		r.err = fmt.Errorf("%w: the one on %s went on at %s, after its successor had begun", ErrTwoCopies, o.node, o.at.Format(time.StampMilli))
		return
	}
	if at < 0 {
		r.runs = append(r.runs, Run{Node: o.node, Began: o.at, port: o.port})
	}
	run := &r.runs[len(r.runs)-1]
	run.Ended = o.at
	if o.value != '\n' {
		r.line = append(r.line, o.value)
		return
	}
	line := string(r.line)
	r.line = nil
	// A boot begins with a line break. It ends what a killed copy has left of a line.
	if len(line) < numberDigits && at < 0 {
		return
	}
	r.err = r.addLine(run, line)
}

const numberDigits = 8

func (r *record) addLine(run *Run, line string) error {
	switch line {
	case "": // the guest was reset
		return nil
	case "B":
		r.boots++
		r.booted, run.Booted = true, true
		return nil
	}
	number, err := strconv.ParseUint(line, 16, 32)
	switch {
	case err != nil || len(line) != numberDigits:
		return fmt.Errorf("%w: %s sent %q after %d", ErrGarbled, run.Node, line, r.last)
	case number <= r.last:
		return fmt.Errorf("%w: %s sent %d after %d", ErrRepeated, run.Node, number, r.last)
	case number != r.last+1 && !r.booted: // a killed copy may have written a number without sending it
		return fmt.Errorf("%w: %s sent %d after %d, without a boot", ErrGarbled, run.Node, number, r.last)
	}
	if run.First == 0 {
		run.First = number
	}
	r.numbers++
	r.last, run.Last, r.booted = number, number, false
	return nil
}
