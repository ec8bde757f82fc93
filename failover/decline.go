package failover

import (
	"slices"
	"time"

	"clusd/internal/api/reason"
)

// A type that keeps a record decides by itself which instance has the data. The planner follows its
// scores, and takes a refusal for no failure. DESIGN.md has the proof.

// keepsRecord reports whether the type of a clone keeps a record.
func (s *State) keepsRecord(name string) bool {
	c := s.Config.Clones[name]
	return c != nil && c.KeepsRecord
}

// setObjections replaces the objections of a node's instances.
func (s *State) setObjections(n uint32, objections map[string]string) {
	for name, c := range s.Config.Clones {
		text := objections[name]
		if !c.KeepsRecord {
			text = ""
		}
		if s.cloneLive(name).Objections[n] == text {
			continue
		}
		l := s.editClone(name)
		if delete(l.Objections, n); text != "" {
			if l.Objections == nil {
				l.Objections = map[uint32]string{}
			}
			l.Objections[n] = text
		}
	}
}

// noteWithdrawal marks the role on a node whose instance has just lost its score. The score may be
// back before the role reports.
func (s *State) noteWithdrawal(name string, n uint32) {
	if r := s.roleOn(name, s.instanceOn(name, n)); r != "" && s.keepsRecord(name) && s.score(name, n) < 0 {
		s.editResource(r).Clone.Withdrawn = true
	}
}

// decline handles the failure of a role whose instance has withdrawn its score, and reports whether
// it did. The role is terminated, and then starts wherever an instance has a score.
func (s *State) decline(r, text string) bool {
	c, l := s.Config.Resources[r], s.Live.Resources[r]
	if c == nil || !c.Role || l.Clone == nil || !s.keepsRecord(l.Clone.Clone) || l.State == ResourceFailed || s.unmanaged(r) ||
		!l.Clone.Withdrawn && s.score(l.Clone.Clone, s.nodeOf(r)) >= 0 {
		return false
	}
	l = s.dropOp(r)
	l.Bounce, l.Force = true, true
	s.note(l.Group, s.resourceName(r)+": declined on "+s.nodeName(s.nodeOf(r)), Reason{
		Rule:  "the instance has withdrawn its score, so the primary is chosen again and no failure is counted",
		Cause: or(s.cloneLive(l.Clone.Clone).Objections[s.nodeOf(r)], text),
	})
	return true
}

// recordRetryPeriod limits RetryPeriodOnFailure for the members of such a clone, in milliseconds.
const recordRetryPeriod = 10_000

// recoveryConfig returns the settings by which a failed resource recovers. The members of a clone
// with a record keep trying, because the one that has failed may be the only one with the data.
func (s *State) recoveryConfig(c *ResourceConfig) *ResourceConfig {
	if !s.keepsRecord(c.Clone) || c.RetryPeriodOnFailure == Infinite {
		return c
	}
	eager := *c
	eager.RepeatRetry, eager.RetryPeriodOnFailure = true, min(c.RetryPeriodOnFailure, recordRetryPeriod)
	return &eager
}

// awaitsDemotion reports whether the stop of a replica waits for a role that is stopping too. The
// replica then has everything that the primary has written.
func (s *State) awaitsDemotion(r string) bool {
	l := s.Live.Resources[r]
	if l.Clone.Instance != "" || !s.keepsRecord(l.Clone.Clone) || !s.online(r) || l.Force {
		return false
	}
	return slices.ContainsFunc(s.cloneLive(l.Clone.Clone).Roles, func(role string) bool {
		c, live := s.Config.Resources[role], s.Live.Resources[role]
		orderly := s.online(role) && !live.Force || s.doing(role, ActionOffline, *live.At)
		return c != nil && orderly && !s.Live.Nodes[live.At.Node].Suspect && s.stuck(c.Group) == "" && s.mustStop(c.Group, s.wants(c.Group))[role]
	})
}

// forceText says how to name the primary of a clone whose running instances all lack a score. It
// returns "" in any other case, and while the wait may end by itself.
func (s *State) forceText(r string) string {
	name := s.Config.Resources[r].Clone
	if !s.needsChoice(name) || slices.ContainsFunc(s.index.nodes, func(n uint32) bool { return s.unfit(r, n) == "" }) {
		return ""
	}
	return s.promotionAdvice(name, "an")
}

// nextOfAdvice calls add with each time at which promotionAdvice changes.
func (s *State) nextOfAdvice(add func(time.Duration)) {
	for _, n := range s.index.nodes {
		if s.up(n) {
			continue
		}
		for name, c := range s.Config.Clones {
			if c.PromotedMax > 0 && len(s.cloneLive(name).Roles) == 0 {
				add(rebootEnd(s.Live.Nodes[n], s.Live.Cluster))
			}
		}
	}
}

// promotionAdvice says how to force a promotion. While a node may only be rebooting, it says that
// instead.
func (s *State) promotionAdvice(name, article string) string {
	for _, n := range s.index.nodes {
		if s.instanceOn(name, n) != "" && !s.up(n) && MayReboot(s.Live.Nodes[n], s.Live.Cluster, s.Now) {
			return "; " + s.nodeName(n) + " may only be rebooting"
		}
	}
	command := "clusctl clone promote " + reason.ShellQuote(s.Config.Clones[name].Name) + " NODE"
	return "; to name " + article + " instance, and lose the writes that it lacks: " + command
}
