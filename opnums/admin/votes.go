package admin

import (
	"slices"

	"clusd/clusdb/quorum"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/internal/api/quorumsetup"
	"clusd/opnums/property"
	"clusd/opnums/proplist"
)

// SetVote allows or forbids a node to have a vote, and waits until the leader has moved the votes.
// The leader takes only steps that keep the majority, so the wait may end with a warning.
func (s *Session) SetVote(node Object, on bool) error {
	weight := uint32(0)
	if on {
		weight = 1
	}
	return s.SetProperties(node, property.Common, []proplist.Property{
		proplist.One(schema.ValNodeWeight, proplist.SyntaxDWord, registry.EncodeDWord(weight)),
	})
}

// Votes returns the votes as this node knows them.
func (s *Session) Votes() (quorum.Quorum, error) {
	if err := s.requireRead(); err != nil {
		return quorum.Quorum{}, err
	}
	return s.db.ObservedQuorum()
}

// PendingVotes describes the changes of votes that the leader has yet to make, or returns "".
func (s *Session) PendingVotes() (string, error) {
	if err := s.requireRead(); err != nil {
		return "", err
	}
	return s.db.PendingVotes(s.ctx)
}

// writesVoteSetting reports whether an update changes a value that decides who votes.
func writesVoteSetting(tx *registry.Tx) bool {
	return tx.WritesValue(schema.ValNodeWeight) || tx.WritesValue(schema.ValDynamicQuorum)
}

// awaitVotes waits until the votes have followed a change, because the caller may turn a machine or
// a store off next. The change is committed, so a timeout is only a warning.
func (s *Session) awaitVotes() {
	if s.InDryRun() {
		return
	}
	if err := s.db.AwaitVotes(s.ctx); err != nil && s.ctx.Err() == nil {
		warning := err.Error() + "; " + quorumsetup.PendingAdvice
		s.warnings = append(s.warnings, warning)
		s.log.Warn().Msg(warning)
	}
}

// VotesWithout predicts the votes after the removal of a node, or of quorum.WitnessNode.
func (s *Session) VotesWithout(node uint32) (quorum.Quorum, error) {
	q, err := s.Votes()
	return settledVotes(q, node, func(v *quorum.Vote) { v.Leaving = true }), err
}

// VotesWithWeight predicts the votes after SetVote.
func (s *Session) VotesWithWeight(node uint32, on bool) (quorum.Quorum, error) {
	q, err := s.Votes()
	return settledVotes(q, node, func(v *quorum.Vote) { v.Weight = on }), err
}

// MayStillVote reports whether a node or witness that was removed may still be part of the majority.
func (s *Session) MayStillVote(node uint32) bool {
	q, err := s.db.Quorum()
	return err != nil || slices.ContainsFunc(q.Votes, func(v quorum.Vote) bool { return v.Node == node && v.Votes })
}

// settledVotes changes one voter, and returns the votes at which the leader would arrive.
func settledVotes(now quorum.Quorum, node uint32, change func(*quorum.Vote)) quorum.Quorum {
	now.Votes = slices.Clone(now.Votes)
	for i := range now.Votes {
		if now.Votes[i].Node == node {
			change(&now.Votes[i])
		}
	}
	return now.Settled()
}
