package clustersim

import (
	"context"
	"errors"
	"time"

	"clusd/resmon"
	"clusd/resmon/types"
)

// This file models the agent of the promotable clone. It behaves like Pacemaker's Stateful.

// rolePoll is the interval at which a role checks its instance.
const rolePoll = 5 * time.Second

// crm_attribute repeats a failed call of an action that starts or promotes.
const (
	commandRetryTime  = 10 * time.Second
	commandRetryPause = 100 * time.Millisecond
)

// instanceToPromote returns the instance of a role, or nil for any other resource.
func (s *slot) instanceToPromote(r resmon.Resource) (*program, error) {
	if r.Type != types.PromotionType {
		return nil, nil
	}
	if r.Clone != nil && r.Clone.Instance != nil && s.m.programs[r.Clone.Instance.ID] != nil {
		return s.m.programs[r.Clone.Instance.ID], nil
	}
	return nil, &types.Failure{Retry: types.RetryElsewhere, Err: errors.New("no instance of the clone is online on this node")}
}

// setScore sets the promotion score as an instance or a role starts or stops.
func (s *slot) setScore(ctx context.Context, p *program, starts bool) {
	if p.Clone == nil {
		return
	}
	var score *string
	switch role := p.instance != nil; {
	case role && starts:
		score = new("10")
	case role || starts:
		score = new("5")
	}
	cluster, attribute := s.mon.cluster, types.Attribute{Lifetime: types.Reboot, Name: types.ScorePrefix + p.Clone.Name}
	ended := func() bool { return ctx.Err() != nil || s.m.programs[s.id] != p }
	for began := time.Now(); ; {
		var err error
		s.m.w.unlocked(func() { err = cluster.SetAttribute(ctx, s.id, attribute, score) })
		if err == nil || !starts || time.Since(began) > commandRetryTime {
			return // agents ignore the result
		}
		s.m.w.sleep(commandRetryPause)
		if !s.mon.awaitActive(func() bool { return ended() || !p.frozen }) || ended() {
			return
		}
	}
}

// demote ends a role in the ordinary way, which leaves its instance running.
func (s *slot) demote(p *program) {
	if p.instance != nil {
		p.instance.promoted, p.instance = s.m.w.mutant == NoDemotion, &program{}
	}
}

// pollRole fails a role some time after its instance has ended.
func (s *slot) pollRole(role *program) {
	ended := func() bool { return s.mon.p.dead || s.m.programs[s.id] != role }
	s.m.await(func() bool { return ended() || !role.frozen && s.m.programs[role.instance.ID] != role.instance })
	if !s.m.awaitFor(s.m.w.upTo(rolePoll), ended) {
		s.fail("the instance is no longer promoted")
	}
}
