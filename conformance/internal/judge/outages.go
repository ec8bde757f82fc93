package judge

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"clusd/internal/api/health"
	"clusd/internal/testkit/sequence"
)

// LastingOutage is the time after the last repair within which every client must have an answer.
const LastingOutage = time.Minute

const (
	// silentOutage is the time without an answer after which the status must give a reason.
	silentOutage = 15 * time.Second
	// startTime is how long the status may be well again before the client has its answer.
	startTime = 5 * time.Second
)

// AwaitServed returns an error unless each service answers within the limit. Meanwhile it calls
// administer, if that is not nil, for the cases in which clusd is meant to wait for an
// administrator.
func (j *Judge) AwaitServed(ctx context.Context, limit time.Duration, administer func() error) (err error) {
	began := time.Now()
	for called := began; sleep(ctx, 50*time.Millisecond); {
		j.mu.Lock()
		_, waiting := j.servedAfter(began)
		j.mu.Unlock()
		switch {
		case len(waiting) == 0:
			return nil
		case time.Since(began) > limit:
			err = errors.Join(fmt.Errorf("lasting outage: no answer from %s for %s after the last fault", strings.Join(waiting, ", "), limit), err)
			for node, problems := range j.cluster.Problems(ctx) {
				err = errors.Join(err, fmt.Errorf("the status on %s has the problems %q", node, health.Lines(problems)))
			}
			return err
		case administer != nil && time.Since(called) > 2*time.Second:
			err, called = administer(), time.Now()
		}
	}
	return ctx.Err()
}

// watchStatus reads the status while a service does not answer, and records silent outages.
func (j *Judge) watchStatus(ctx context.Context) {
	for sleep(ctx, time.Second) {
		asked := time.Now()
		overdue := func(r *record) bool { return asked.Sub(r.lastAnswer()) >= silentOutage-startTime }
		j.mu.Lock()
		needed := slices.ContainsFunc(j.services, overdue)
		j.mu.Unlock()
		if !needed {
			continue
		}
		reports := j.cluster.Problems(ctx)
		j.mu.Lock()
		for _, r := range j.services {
			if overdue(r) && r.silent == nil {
				r.silent = j.checkStatus(r, reports, asked)
			}
		}
		j.mu.Unlock()
	}
}

func (r *record) lastAnswer() time.Time { return r.answers[len(r.answers)-1] }

// checkStatus returns an error if some node has given no reason for an outage for startTime. A new
// fault gets its own time to be noticed. j.mu is held.
func (j *Judge) checkStatus(r *record, reports map[string][]health.Problem, asked time.Time) error {
	excused := slices.ContainsFunc(j.faults, func(f fault) bool {
		return f.Verb == sequence.Offline && f.Group == r.Number && f.to.IsZero() || f.Verb != stall && asked.Sub(f.from) < startTime
	})
	for node, problems := range reports {
		if excused || slices.ContainsFunc(problems, func(p health.Problem) bool { return j.explains(p, r) }) {
			continue
		}
		if r.unnamed.IsZero() {
			r.unnamed = asked
		}
		if asked.Sub(r.unnamed) < startTime {
			return nil
		}
		return fmt.Errorf("silent outage: %s has not answered since %s, and at %s the status on %s has the problems %q",
			r.Group, clock(r.lastAnswer()), clock(asked), node, health.Lines(problems))
	}
	r.unnamed = time.Time{}
	return nil
}

// explains reports whether a problem names a service, or a node or network that a fault has hit.
// j.mu is held.
func (j *Judge) explains(p health.Problem, r *record) bool {
	return slices.ContainsFunc(append([]health.Effect{{Kind: p.Kind, Object: p.Object}}, p.Explains...), func(e health.Effect) bool {
		switch {
		case e.Kind == health.NoQuorum, e.Object.Name == r.Group, r.Clone != "" && e.Object.Name == r.Clone:
			return true
		case e.Kind == health.NodeQuarantined: // it keeps no group down
			return false
		}
		return slices.ContainsFunc(j.faults, func(f fault) bool {
			if e.Object.Class == health.ClassNode {
				return slices.Contains(f.Nodes, j.cluster.Number(e.Object.Name)) || f.Verb.OfNetwork()
			}
			return f.Verb.OfNetwork() && (e.Object.Class == health.ClassNetwork || e.Object.Class == health.ClassInterface)
		})
	})
}
