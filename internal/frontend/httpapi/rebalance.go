package httpapi

import (
	"cmp"
	"fmt"
	"time"

	"clusd/clusdb/schema"
	"clusd/internal/api/balance"
	"clusd/internal/api/health"
	"clusd/opnums/admin"
)

func planRebalance(c *call) (any, error) { return c.PlanRebalance() }

// rebalance begins all moves of a new plan. If the client waits, it makes them one at a time.
func rebalance(c *call) (any, error) {
	var plan *balance.Plan
	err := c.holding(c.s.questions, func() (failed error) {
		plan, failed = c.PlanRebalance()
		return failed
	})
	if err != nil {
		return nil, err
	}
	r := &rebalancing{c: c, moves: plan.Moves}
	for r.begun < len(r.moves) && (c.wait == 0 || r.begun == 0) {
		if err = r.beginNext(); err != nil {
			return nil, err
		}
	}
	return c.await(plan, r.advance)
}

// rebalancing is the progress of a plan.
type rebalancing struct {
	c       *call
	moves   []balance.Move
	begun   int
	awaited []func() (admin.Progress, error) // the groups of the last move that have yet to arrive
}

func (r *rebalancing) beginNext() error {
	m := &r.moves[r.begun]
	stopped := func(err error) error {
		return about(err, "the rebalance has stopped at move %d of %d", r.begun+1, len(r.moves))
	}
	var awaited []func() (admin.Progress, error)
	for _, name := range m.Groups() {
		g, err := r.c.find(schema.ClassGroup, name)
		if err != nil {
			return stopped(err)
		}
		probe, err := r.c.withGuests(guestsOf(g), r.c.follow(g, health.GoalSettled))
		if err != nil {
			return stopped(err)
		}
		awaited = append(awaited, probe)
	}
	if err := r.c.Rebalance(m); err != nil {
		return stopped(err)
	}
	r.begun, r.awaited = r.begun+1, awaited
	return nil
}

// advance is a probe for await. It begins the next move when the last one has succeeded.
func (r *rebalancing) advance() (admin.Progress, error) {
	left := fmt.Sprintf("%d of %d moves were not begun", len(r.moves)-r.begun, len(r.moves))
	for ; len(r.awaited) > 0; r.awaited = r.awaited[1:] {
		p, err := r.awaited[0]()
		if to := r.moves[r.begun-1].To; p.Result == health.Reached && (p.Node != to || p.State == "Offline") {
			p.Result, p.Cause = health.Failed, "it did not stay online on "+to
		}
		if err != nil || p.Result != health.Reached {
			p.Cause = cmp.Or(p.Cause, "its move has not ended") + "; " + left
			return p, err
		}
	}
	if r.begun == len(r.moves) {
		return admin.Progress{Result: health.Reached}, nil
	}
	if time.Now().After(r.c.deadline) {
		return admin.Progress{Result: health.Pending, Subject: "the cluster", State: "uneven", Cause: left}, nil
	}
	if err := r.beginNext(); err != nil {
		return admin.Progress{}, err
	}
	return r.advance()
}
