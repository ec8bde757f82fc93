// Package judge judges a sequence of faults by what clients outside the cluster see. It reports a
// silent outage, a needless restart and a lasting outage: see docs/contributing/testing.md.
package judge

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"clusd/internal/api/health"
	"clusd/internal/testkit/sequence"
)

// Service is an application that a client asks at its floating address.
type Service struct {
	Group       string
	Number      int    // of the group in the steps of a sequence; 0 if no step names it
	Clone       string // the clone whose primary it is, if any
	Suspendable bool

	// Client asks the service repeatedly until ctx is done, and reports each answer.
	Client func(ctx context.Context, answered func(Answer))
}

// Answer says which process has answered a client.
type Answer struct {
	Process string // changes with each start of the application
	Node    int    // 0 if unknown
}

// Cluster is a cluster whose status the judge can read.
type Cluster interface {
	// Problems returns the problems in the status of each node that has quorum and answers.
	Problems(ctx context.Context) map[string][]health.Problem
	// Number returns the number of the node with a name, or 0.
	Number(name string) int
}

// Judge follows one sequence. It is safe for concurrent use.
type Judge struct {
	shape   sequence.Shape
	cluster Cluster
	stop    context.CancelFunc
	wg      sync.WaitGroup

	mu       sync.Mutex // guards what follows, and the records
	services []*record
	faults   []fault
	returns  []time.Time // at which a repair of the network ended the last fault
}

// record is what the judge knows of a service.
type record struct {
	Service
	answers  []time.Time
	last     Answer
	restarts []restart
	unnamed  time.Time // since when the status has not explained the outage; zero if it does
	silent   error     // the first silent outage
}

// Start starts the clients, and returns when each has had an answer. The caller must call End
// unless Start fails.
func Start(ctx context.Context, shape sequence.Shape, c Cluster, services []Service) (*Judge, error) {
	j := &Judge{shape: shape, cluster: c}
	ctx, j.stop = context.WithCancel(ctx)
	for _, s := range services {
		r := &record{Service: s}
		j.services = append(j.services, r)
		j.wg.Go(func() { s.Client(ctx, func(a Answer) { j.answered(r, a) }) })
	}
	j.wg.Go(func() { j.watchMachine(ctx) })
	if err := j.AwaitServed(ctx, LastingOutage, nil); err != nil {
		return nil, errors.Join(fmt.Errorf("before the first step: %w", err), j.End())
	}
	j.wg.Go(func() { j.watchStatus(ctx) })
	return j, nil
}

func (j *Judge) answered(r *record, a Answer) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if len(r.answers) > 0 && a != r.last {
		r.restarts = append(r.restarts, restart{time.Now(), r.last.Node})
	}
	r.answers, r.last, r.unnamed = append(r.answers, time.Now()), a, time.Time{}
}

// End stops the clients, and returns the silent outages and the needless restarts.
func (j *Judge) End() (err error) {
	j.stop()
	j.wg.Wait()
	j.mu.Lock()
	defer j.mu.Unlock()
	for _, r := range j.services {
		err = errors.Join(err, r.silent, j.checkRestarts(r))
	}
	return err
}

// String gives the longest outage, and how soon all clients were served after each return of the
// network.
func (j *Judge) String() string {
	j.mu.Lock()
	defer j.mu.Unlock()
	var longest time.Duration
	restarts := 0
	for _, r := range j.services {
		restarts += len(r.restarts)
		for i := 1; i < len(r.answers); i++ {
			longest = max(longest, r.answers[i].Sub(r.answers[i-1]))
		}
	}
	text := fmt.Sprintf("the clients saw %d restarts, and waited at most %.1f s", restarts, longest.Seconds())
	for _, at := range j.returns {
		served, waiting := j.servedAfter(at)
		disturbed := slices.ContainsFunc(j.faults, func(f fault) bool { return f.Verb != stall && f.from.After(at) && f.from.Before(served) })
		if len(waiting) == 0 && !disturbed {
			text += fmt.Sprintf("; served %.1f s after the network's return", served.Sub(at).Seconds())
		}
	}
	return text
}

// servedAfter returns when the last service gave its first answer after t, and the groups that have
// given none. j.mu is held.
func (j *Judge) servedAfter(t time.Time) (served time.Time, waiting []string) {
	for _, r := range j.services {
		switch i, _ := slices.BinarySearchFunc(r.answers, t, time.Time.Compare); {
		case i == len(r.answers):
			waiting = append(waiting, r.Group)
		case r.answers[i].After(served):
			served = r.answers[i]
		}
	}
	return served, waiting
}

// sleep reports whether d has passed before ctx was done.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(d):
		return true
	}
}

func clock(t time.Time) string { return t.Format("15:04:05.000") }
