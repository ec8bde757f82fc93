package agent

import (
	"context"
	"errors"
	"iter"
	"time"
)

// This file runs the agent's code as coroutines, so that the seed alone decides the order of events.
// The clock is that of synctest. It moves only when a process wakes.

// process is a resource host. It implements the agent's machine, files and environment, and can be
// interrupted before each call of them.
type process struct {
	instanceEnv // nil: the agent calls only the methods that process has
	n           *node

	resume func() (struct{}, bool)
	stop   func()
	yield  func(struct{}) bool // nil if the process runs without interruptions

	nextCommand string // the name of the command before which it is interrupted

	// idle reports that the process would find nothing to do if its pause ended. It may be nil.
	idle     func() bool
	paused   bool
	troubled bool          // the present pause follows an error
	settled  bool          // idle has found that the process does not wait for the clock
	nap      time.Duration // how long the next pause lasts at least
}

// minNap ends the supervisor's rest, and permits its next connection. The odd nanosecond keeps a
// process from waking at the very deadline of a context, where the order would be random.
const minNap = connectInterval + time.Nanosecond

// errKilled unwinds the stack of a process that was killed.
var errKilled = errors.New("the process was killed")

func (n *node) spawn(main func(*process)) *process {
	p := &process{n: n}
	p.resume, p.stop = iter.Pull(func(yield func(struct{}) bool) {
		defer func() {
			if cause := recover(); cause != nil && cause != any(errKilled) {
				panic(cause)
			}
		}()
		p.yield = yield
		main(p)
	})
	return p
}

// proceed runs the process until its next interruption. p may be nil.
func (p *process) proceed() {
	if p == nil || p.paused && p.idle != nil && p.idle() {
		return
	}
	p.resume()
}

// kill ends the process at the call at which it waits. p may be nil.
func (p *process) kill() {
	if p != nil {
		p.stop()
	}
}

// interrupt lets other events and faults happen.
func (p *process) interrupt() {
	if p.yield != nil && !p.yield(struct{}{}) {
		panic(errKilled)
	}
}

// mayInterrupt precedes the frequent calls. Without it, a supervisor would be so slow that the kernel
// had nearly always settled before its next step.
func (p *process) mayInterrupt() {
	if p.n.w.oneIn(6) {
		p.interrupt()
	}
}

func (p *process) pause(ctx context.Context, d time.Duration) {
	begun := time.Now()
	p.paused, p.settled = true, false
	p.troubled = d > tick
	p.interrupt()
	p.paused = false
	if left := max(d, minNap, p.nap) - time.Since(begun); left > 0 {
		linux{}.pause(ctx, left)
	}
}

func (p *process) run() runDirectory { return runDirectory{p, p} }
