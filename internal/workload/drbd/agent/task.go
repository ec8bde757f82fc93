package agent

import (
	"context"
	"time"
)

// This file runs long work beside the supervisor, which a frozen primary needs at any moment.

// minRetryDelay is the first pause after work has failed.
const minRetryDelay = 10 * time.Second

// backoff spaces out attempts that keep failing.
type backoff struct {
	delay time.Duration
	until time.Time
}

// fail doubles the pause, within limits.
func (b *backoff) fail(least, most time.Duration) {
	b.delay = min(max(2*b.delay, least), most)
	b.until = time.Now().Add(b.delay)
}

func (b *backoff) pauses() bool { return time.Now().Before(b.until) }

// job is work that has been started.
type job interface {
	poll() (ended bool, err error)
	cancel()
}

// goroutine is the job of the real machine.
type goroutine struct {
	result chan error
	stop   context.CancelFunc
}

func (linux) start(work func(context.Context) error) job {
	ctx, stop := context.WithCancel(context.Background())
	g := goroutine{make(chan error, 1), stop}
	go func() {
		defer stop()
		g.result <- work(ctx)
	}()
	return g
}

func (g goroutine) cancel() { g.stop() }

func (g goroutine) poll() (bool, error) {
	select {
	case err := <-g.result:
		return true, err
	default:
		return false, nil
	}
}

// task is work that is repeated, with growing pauses, until it succeeds.
type task struct {
	backoff
	running job // or nil
	done    bool
	err     error // of the last attempt that has ended
}

// advance starts an attempt if one is due, or takes its result. It does not wait.
func (t *task) advance(m machine, longestPause time.Duration, work func(context.Context) error) {
	if t.running == nil {
		if !t.done && !t.pauses() {
			t.running = m.start(work)
		}
		return
	}
	ended, err := t.running.poll()
	if !ended {
		return
	}
	t.running, t.err = nil, err
	t.done = err == nil
	if err != nil {
		t.fail(minRetryDelay, longestPause)
	}
}

// reset cancels the work, and forgets its result.
func (t *task) reset() {
	if t.running != nil {
		t.running.cancel()
	}
	*t = task{}
}
