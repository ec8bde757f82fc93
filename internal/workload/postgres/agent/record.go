package agent

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"clusd/internal/workload/candidacy"
	"clusd/internal/workload/postgres/rule"
	"clusd/internal/workload/postgres/task"
	"clusd/resmon/types"
)

const callTime = candidacy.CallTime

// look reads the record and the nodes.
func (s *supervisor) look(ctx context.Context) error {
	s.beat()
	ctx, cancel := context.WithTimeout(ctx, callTime)
	defer cancel()
	view, err := s.env.RecordKeeper().ViewClone(ctx, s.id)
	if err != nil {
		return fmt.Errorf("read the record of the database: %w", err)
	}
	r, err := rule.DecodeRecord(view.Record)
	if err != nil {
		return err
	}
	s.view = view
	s.takeRecord(r)
	s.voice.stored = s.peer(s.config.node).Attributes
	return nil
}

func (s *supervisor) takeRecord(r rule.Record) {
	s.decoded, s.record = r, nil
	if r.NamesData() {
		s.record = &r
	}
}

// store replaces the record that was read last. It repeats the write until it knows the outcome. If
// ctx ends first, the write may still arrive.
func (s *supervisor) store(ctx context.Context, next rule.Record) error {
	text := next.Encode()
	for {
		limited, cancel := context.WithTimeout(ctx, callTime)
		err := s.env.RecordKeeper().SwapRecord(limited, s.id, s.view.Record, text)
		if cancel(); err == nil {
			s.view.Record = text
			s.takeRecord(next)
			return nil
		}
		if task.Pause(ctx, task.QuickTick); errors.Is(err, types.ErrRecordChanged) || ctx.Err() != nil {
			return fmt.Errorf("store the record of the database: %w", err)
		}
	}
}

// peer returns the instance on a node. It is not Up if the node has none, or has no address.
func (s *supervisor) peer(node string) types.PeerView {
	for _, p := range s.view.Peers {
		if p.Node == node {
			p.Up = p.Up && len(p.Addresses) > 0
			return p
		}
	}
	return types.PeerView{Node: node, Name: strings.ToUpper(node)}
}

func (s *supervisor) isRecordedPrimary() bool {
	return s.record != nil && s.record.Primary == s.self.Member
}

func (s *supervisor) isRecordedStandby() bool {
	return s.record != nil && slices.Contains(s.record.Standbys, s.self.Member)
}

// primaryPeer returns the node of the recorded primary. ok says that it is another node, and has
// the role.
func (s *supervisor) primaryPeer() (p types.PeerView, ok bool) {
	if s.record == nil {
		return p, false
	}
	p = s.peer(s.record.Primary.Node)
	return p, p.Up && p.Role && p.Node != s.config.node
}

func slotOf(p types.PeerView) string { return fmt.Sprintf("clusd_%d", p.ID) }
