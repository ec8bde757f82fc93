package agent

import (
	"context"
	"errors"
	"maps"
	"sync"
	"time"

	"clusd/internal/api/postgres"
	"clusd/internal/workload/postgres/pgclient"
	"clusd/internal/workload/postgres/pgwal"
	"clusd/internal/workload/postgres/rule"
	"clusd/internal/workload/postgres/task"
)

// This file exchanges the positions of the members. Each publishes its own in its report when a
// term has ended, so a failover needs no logon and no running server on another node.

// shortcutTime limits a query for a position that its member has not published yet.
const shortcutTime = 500 * time.Millisecond

// positions is what a member knows about one term.
type positions struct {
	of        postgres.Position // names the member and the term
	own       *postgres.Position
	published map[rule.Member]postgres.Point // also by members that have gone since
	cleared   bool                           // the member may follow the primary
}

// known returns what the member knows about the term of the record.
func (s *supervisor) known() *positions {
	of := postgres.Position{Member: s.self.ID}
	if s.record != nil {
		of.Epoch, of.Term = s.record.Epoch, s.record.Term
	}
	if s.positions.of != of || s.positions.published == nil {
		s.positions = positions{of: of, published: map[rule.Member]postgres.Point{}}
	}
	return &s.positions
}

// publishedPositions returns the positions that other members have published for this term.
func (s *supervisor) publishedPositions() map[rule.Member]postgres.Point {
	k := s.known()
	for _, peer := range s.view.Peers {
		p := task.ReportOf(peer, s.config.clone).Position
		if p != nil && p.Epoch == k.of.Epoch && p.Term == k.of.Term && peer.Node != s.config.node {
			k.published[rule.Member{Node: peer.Node, ID: p.Member}] = p.Point
		}
	}
	return maps.Clone(k.published)
}

// termEnded reports whether the recorded primary can acknowledge no more commits in this term. One
// that keeps the role says so by publishing its position.
func (s *supervisor) termEnded() bool {
	if s.isRecordedPrimary() {
		return s.server == nil || !s.server.promoted
	}
	return !s.peer(s.record.Primary.Node).Role || len(s.publishedPositions()) > 0
}

// notePosition reads the member's position once a term has ended. The next report has it.
func (s *supervisor) notePosition(ctx context.Context) {
	if s.record != nil && s.self.ID != "" && s.self.Epoch == s.record.Epoch && s.known().own == nil && s.termEnded() {
		_, _ = s.readPosition(ctx) // the member is silent, and the next tick tries again
	}
}

// readPosition reads the member's position anew. The term has ended.
func (s *supervisor) readPosition(ctx context.Context) (postgres.Point, error) {
	k := s.known()
	end, err := s.readWAL(ctx)
	if errors.Is(err, pgwal.ErrNoWAL) && s.server != nil { // a later PostgreSQL may have another format
		if p, failed := s.ask(ctx); failed == nil && p.Position != 0 && p.Position == p.Replayed {
			end.Point, err = postgres.Point{LSN: p.Position}, nil
		}
	}
	if k.own = nil; err == nil {
		k.own = new(k.of)
		k.own.Point = end.Point
	}
	return end.Point, err
}

func (s *supervisor) readWAL(ctx context.Context) (pgwal.End, error) {
	s.beat()
	control, err := pgwal.ReadControlFile(s.dir.Owner(), s.programs, s.dir.Path())
	if err != nil {
		return pgwal.End{}, err
	}
	var replayed postgres.LSN
	if s.server != nil {
		replayed = s.server.replayed
	}
	return pgwal.ReadEnd(ctx, s.dir, control, replayed)
}

// gatherPositions returns the positions that are known now. It asks the servers of the members
// that have published none. That saves a tick, and release 0.3.0 publishes none.
func (s *supervisor) gatherPositions(ctx context.Context) map[rule.Member]postgres.Point {
	all := s.publishedPositions()
	if !s.peer(s.record.Primary.Node).Up { // its position counts only as that of a source
		delete(all, s.record.Primary)
	}
	if own := s.known().own; own != nil {
		all[s.self.Member] = own.Point
	}
	own := all[s.self.Member].LSN
	if !s.isRecordedPrimary() && !s.isRecordedStandby() || s.record.Final != 0 && own >= s.record.Final {
		return all
	}
	silent := s.record.Silent(all)
	if _, known := all[s.record.Primary]; !known && s.record.Final != 0 {
		silent = append(silent, s.record.Primary)
	}
	for m, p := range s.probeAll(ctx, silent) {
		// What a server has received may end inside a record.
		if p.Position != 0 && (p.Position == p.Replayed || p.Starved) {
			all[m] = postgres.Point{LSN: p.Replayed}
		}
	}
	return all
}

// probeAll returns the answers of the members on other nodes that are up.
func (s *supervisor) probeAll(ctx context.Context, members []rule.Member) map[rule.Member]pgclient.Probe {
	ctx, cancel := context.WithTimeout(ctx, shortcutTime)
	defer cancel()
	answers := map[rule.Member]pgclient.Probe{}
	var mu sync.Mutex
	var wg sync.WaitGroup
	for _, m := range members {
		if peer := s.peer(m.Node); peer.Up && m.Node != s.config.node {
			wg.Go(func() {
				c := s.sessionOn(peer)
				defer c.Close()
				if p, err := c.Probe(ctx); err == nil && p.ID == m.ID {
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
