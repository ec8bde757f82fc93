package agent

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"clusd/internal/workload/candidacy"
	"clusd/internal/workload/postgres/rule"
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
	var r *rule.Record
	if view.Record != "" {
		if err = json.Unmarshal([]byte(view.Record), &r); err != nil {
			return fmt.Errorf("decode the record of the database: %w", err)
		}
	}
	s.view, s.record = view, r
	s.voice.stored = s.peer(s.config.node).Attributes
	return nil
}

// store replaces the record that was read last. It repeats the write until it knows the outcome. If
// ctx ends first, the write may still arrive.
func (s *supervisor) store(ctx context.Context, next rule.Record) error {
	text, err := json.Marshal(next)
	if err != nil {
		return err
	}
	for {
		limited, cancel := context.WithTimeout(ctx, callTime)
		err = s.env.RecordKeeper().SwapRecord(limited, s.id, s.view.Record, string(text))
		if cancel(); err == nil {
			s.view.Record, s.record = string(text), &next
			return nil
		}
		if pause(ctx, quickTick); errors.Is(err, types.ErrRecordChanged) || ctx.Err() != nil {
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
