package main

import (
	"context"
	"slices"
	"time"
)

// state is where a job stands in a run.
type state int

const (
	waiting state = iota // for its needs
	ready                // for its turn
	running
	passed
	passedEarlier // on the same inputs
	failed
	interrupted
	notRun   // a job that it needs has failed, or the run has ended early
	leftOver // it is due, but this run is only a slice or a list
)

// outcome is what a run knows about a job.
type outcome struct {
	*job
	state state
	result
	earlier []string // failures of earlier runs on the same inputs
	output  string   // what to print about the result
}

// worker does for the scheduler all that touches the machine.
type worker interface {
	// recall looks up the job's record once its needs are met, and reports whether it need not run.
	recall(o *outcome) bool
	// run runs the job, and fills in its result. It is called for several jobs at once.
	run(ctx context.Context, o *outcome)
	// report prints the result of a job that has run.
	report(o *outcome)
}

// scheduler runs jobs side by side, in their order as far as they fit.
type scheduler struct {
	worker   worker
	capacity float64       // the number of cores that the jobs outside lanes may use
	slice    time.Duration // if not 0, it starts only the jobs that should end within this time
	listOnly bool          // it runs only the preparations

	outcomes []*outcome
	byJob    map[*job]*outcome
	pace     pace
	sliceEnd time.Time // counted from the start of the first job that is no preparation
}

// run runs the jobs, of which each must follow its needs in the list.
func (s *scheduler) run(ctx context.Context, jobs []*job) []*outcome {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	s.byJob = map[*job]*outcome{}
	for _, j := range jobs {
		s.byJob[j] = &outcome{job: j}
		s.outcomes = append(s.outcomes, s.byJob[j])
	}
	done := make(chan *outcome)
	for active := 0; ; active-- {
		for _, o := range s.outcomes {
			if s.advance(ctx, o) {
				o.state = running
				active++
				go func() {
					s.worker.run(ctx, o)
					done <- o
				}()
			}
		}
		if active == 0 {
			return s.outcomes
		}
		o := <-done
		switch {
		case !o.failed():
			o.state = passed
			s.pace.observe(o)
		case ctx.Err() != nil: // the interruption itself makes tests fail
			o.state = interrupted
			o.tally, o.output = tally{}, ""
		default:
			o.state = failed
		}
		s.worker.report(o)
		if o.state == failed && o.gate {
			cancel()
		}
	}
}

// advance updates the state of a job that has not started, and reports whether it should start now.
func (s *scheduler) advance(ctx context.Context, o *outcome) bool {
	switch {
	case o.state != waiting && o.state != ready:
		return false
	case ctx.Err() != nil || s.anyNeed(o, failed, interrupted, notRun):
		o.state = notRun
	case s.anyNeed(o, leftOver):
		o.state = leftOver
	case s.anyNeed(o, waiting, ready, running):
		return false
	case o.state == waiting && !o.prepares && s.worker.recall(o):
		o.state = passedEarlier
	case s.listOnly && !o.prepares || s.exceedsSlice(o):
		o.state = leftOver
	default:
		o.state = ready
	}
	if o.state != ready || !s.fits(o) {
		return false
	}
	if s.slice > 0 && s.sliceEnd.IsZero() && !o.prepares {
		s.sliceEnd = time.Now().Add(s.slice)
	}
	return true
}

func (s *scheduler) anyNeed(o *outcome, states ...state) bool {
	return slices.ContainsFunc(o.needs, func(need *job) bool { return slices.Contains(states, s.byJob[need].state) })
}

// exceedsSlice reports whether a job would end after the slice. The first job of a slice never does,
// so one that is longer than the slice runs when its last pass has become the oldest.
func (s *scheduler) exceedsSlice(o *outcome) bool {
	return !s.sliceEnd.IsZero() && time.Until(s.sliceEnd).Seconds() < o.cost.seconds
}

// fits reports whether a job has room beside the running ones. Alone, every job has.
func (s *scheduler) fits(o *outcome) bool {
	slowness := s.pace.slowness()
	used := 0.0
	for _, other := range s.outcomes {
		if other.state == running && other.lane == o.lane {
			used += other.load(slowness)
		}
	}
	return used == 0 || o.lane == byCost && used+o.load(slowness) <= s.capacity
}
