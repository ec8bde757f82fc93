package postgresql

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"clusd/internal/api/postgres"
	"clusd/resmon/types"
)

// This file gathers what the rule needs to know before a promotion.

// catchUpTime is how long a promotion waits for WAL from another standby that does not arrive.
const catchUpTime = 10 * time.Second

// objection is the error of a promotion that the rule does not allow yet.
type objection string

func (o objection) Error() string { return string(o) }

// qualify returns when the rule allows the promotion. If another standby has more WAL, it streams
// that first, so that the planner's choice of a node stands.
func (s *supervisor) qualify(ctx context.Context) error {
	if s.isRecordedPrimary() {
		return s.requalify(ctx, s.voice.last.score == lastScore || s.view.Named == s.config.node)
	}
	var reached postgres.LSN
	for began, deadline := time.Now(), time.Now().Add(catchUpTime); ; pause(ctx, types.Pause(time.Since(began))) {
		s.beat()
		p, err := s.ask(ctx)
		v := postgres.Verdict{Awaited: []postgres.Member{s.self.Member}}
		if err == nil {
			v = s.judge(ctx, p)
		}
		switch {
		case v.Promote:
			return nil
		case v.Awaited != nil && s.worthWaiting(v.Awaited) && time.Now().Before(deadline) && ctx.Err() == nil:
			continue
		case v.Awaited != nil:
			return objection(s.awaitedText(v.Awaited))
		case p.position > reached:
			reached, deadline = p.position, time.Now().Add(catchUpTime)
		case time.Now().After(deadline):
			return fmt.Errorf("it lacks WAL that %s has, and cannot receive it", s.peer(v.Source.Node).Name)
		}
		s.replication = replication{upstream: s.connectionString(s.peer(v.Source.Node), streamPatience)}
		if err = s.configure(false); err != nil {
			return err
		}
	}
}

// worthWaiting reports whether a forced promotion should give the awaited members a moment, in
// which they may make it an ordinary one.
func (s *supervisor) worthWaiting(awaited []postgres.Member) bool {
	return s.view.Named == s.config.node && s.isRecordedStandby() &&
		!slices.ContainsFunc(awaited, func(m postgres.Member) bool { return !s.peer(m.Node).Up })
}

// requalify checks the recorded primary, which the rule always allows. Its promotion empties the
// set, so it leaves the role to the standbys if it may fail, unless it is the last resort. It also
// does so if it has lost WAL, as a disk from a snapshot has.
func (s *supervisor) requalify(ctx context.Context, lastResort bool) error {
	if len(s.record.Standbys) == 0 {
		return nil
	}
	own, err := s.awaitPosition(ctx)
	if err = cmp.Or(err, s.checkSpace()); err != nil && !lastResort {
		return err
	}
	for m, p := range s.probeAll(ctx, s.record.Standbys) {
		if own != 0 && p.replayed > own {
			return fmt.Errorf("it has lost WAL that %s has", s.peer(m.Node).Name)
		}
	}
	return ctx.Err()
}

// awaitPosition returns the end of the local WAL, once the server has read it.
func (s *supervisor) awaitPosition(ctx context.Context) (postgres.LSN, error) {
	for began := time.Now(); time.Since(began) < blindTime && ctx.Err() == nil; pause(ctx, types.Pause(time.Since(began))) {
		if err := errors.Join(s.noteEnd(ctx), s.ensureServer()); err != nil {
			return 0, err
		}
		if p, err := s.ask(ctx); err == nil && p.position != 0 {
			return p.position, nil
		}
	}
	return 0, errors.New("its server is still recovering")
}

// judge applies the rule. It asks the other servers only if their positions matter.
func (s *supervisor) judge(ctx context.Context, own probe) postgres.Verdict {
	positions := map[postgres.Member]postgres.LSN{}
	if own.position != 0 {
		positions[s.self.Member] = own.position
	}
	if v := postgres.Judge(*s.record, s.self.Member, positions); v.Promote || !s.isRecordedStandby() {
		return v
	}
	others := slices.Clone(s.record.Standbys)
	if s.record.Final != 0 {
		others = append(others, s.record.Primary)
	}
	for m, p := range s.probeAll(ctx, others) {
		if p.position != 0 {
			positions[m] = p.position
		}
	}
	return postgres.Judge(*s.record, s.self.Member, positions)
}

// probeAll returns the answers of the members on other nodes that are up.
func (s *supervisor) probeAll(ctx context.Context, members []postgres.Member) map[postgres.Member]probe {
	answers := map[postgres.Member]probe{}
	var mu sync.Mutex
	var wg sync.WaitGroup
	for _, m := range members {
		if peer := s.peer(m.Node); peer.Up && m.Node != s.config.node {
			wg.Go(func() {
				c := s.sessionOn(peer)
				defer c.close()
				if p, err := c.probe(ctx); err == nil && p.id == m.ID {
					mu.Lock()
					defer mu.Unlock()
					answers[m] = p
				}
			})
		}
	}
	wg.Wait()
	return answers
}

// awaitedText says for which nodes this instance waits.
func (s *supervisor) awaitedText(awaited []postgres.Member) string {
	last := s.peer(s.record.Primary.Node).Name
	var others []string
	for _, m := range awaited {
		if m != s.self.Member && m != s.record.Primary {
			others = append(others, s.peer(m.Node).Name)
		}
	}
	switch {
	case others != nil:
		return fmt.Sprintf("it may lack commits, so it waits for %s or for the last primary, %s", strings.Join(others, " and "), last)
	case slices.Contains(awaited, s.self.Member):
		return "its server does not know yet where its WAL ends"
	}
	return "it may lack commits, so it waits for the last primary, " + last
}
