package failover

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"clusd/internal/api/reason"
)

// A primary may prepare a planned move while its group still serves clients, and may refuse it.
// DESIGN.md says why that delays no emergency.

const (
	// prepareTime limits a preparation. The move then goes on without an answer.
	prepareTime = 2 * time.Minute
	// refusalTime is how long an affinity rule does not repeat a move that was refused.
	refusalTime = 10 * time.Minute
	// handOverTime is how long after a prepared move a start counts as a part of it.
	handOverTime = 10 * time.Second
)

// Preparation is the first phase of a planned move, in which no member stops.
type Preparation struct {
	Number uint64        `json:"number"` // an answer repeats it
	Until  time.Duration `json:"until"`
	Forced bool          `json:"forced,omitempty"` // the move cannot be refused
}

// setAnswers replaces the answers of a node's instances to preparations.
func (s *State) setAnswers(n uint32, answers map[string]string) {
	for name := range s.Config.Clones {
		if s.cloneLive(name).Answers[n] == answers[name] {
			continue
		}
		l := s.editClone(name)
		delete(l.Answers, n)
		if answers[name] != "" {
			if l.Answers == nil {
				l.Answers = map[uint32]string{}
			}
			l.Answers[n] = answers[name]
		}
	}
}

// answers returns the last answer of each running primary of a group that prepares moves.
func (s *State) answers(g string) (list []string) {
	for _, r := range s.members(g) {
		run := s.Live.Resources[r].Clone
		if run == nil || run.Instance == "" || !s.keepsRecord(run.Clone) {
			continue
		}
		if answer := s.cloneLive(run.Clone).Answers[s.nodeOf(r)]; answer != "" {
			list = append(list, answer)
		}
	}
	return list
}

// prepares reports whether the move of a group is being prepared.
func (l *GroupLive) prepares() bool { return l.Move != nil && l.Move.Preparation != nil }

// followsPreparation reports whether a group follows one whose move is being prepared.
func (s *State) followsPreparation(g string) bool {
	return s.hasNeeds(g) && slices.ContainsFunc(s.candidates(), func(leader string) bool {
		return s.Live.Groups[leader].prepares() && slices.Contains(s.followers(leader), g)
	})
}

// beginPreparation adds a preparation to a move that has just begun, if it is planned and a primary
// wants one.
func (s *State) beginPreparation(g string, m *Move) {
	m.Preparation, m.Prepared = nil, false
	if !m.Kind.planned() || s.answers(g) == nil || !s.targetFit(g, m) || !s.undisturbed(g, m) {
		return
	}
	s.prepare(g, m, Preparation{
		Until:  s.Now + prepareTime,
		Forced: m.Kind == MoveEvict || m.Kind == MoveLeave || m.Flags&MoveIgnoreLock != 0,
	})
}

// prepare gives a preparation a new number, so that no earlier answer counts for it.
func (s *State) prepare(g string, m *Move, p Preparation) {
	c := s.editCluster()
	c.Number++
	p.Number = c.Number
	m.Preparation = &p
	s.decide(g, "prepares the move to "+s.nodeName(m.To), s.reason("the move is planned, so the group serves clients until its primary is ready", ""))
}

func (s *State) targetFit(g string, m *Move) bool {
	return s.active(m.To) && s.available(m.To) && s.groupUnfit(g, m.To) == ""
}

// undisturbed reports whether a group serves its clients, and only its move would stop a member.
func (s *State) undisturbed(g string, m *Move) bool {
	owner := s.Live.Groups[g].Owner
	if !s.up(owner) || s.Live.Nodes[owner].Suspect || s.roleOf(g) == "" || s.hasReach(g, owner, cutOff) {
		return false
	}
	if s.groupLink(g, owner).state != LinkUp && s.groupLink(g, m.To).state == LinkUp {
		return false
	}
	return !slices.ContainsFunc(s.members(g), s.disturbed)
}

// disturbed reports whether a member starts, or has another reason to stop than a move.
func (s *State) disturbed(r string) bool {
	l := s.Live.Resources[r]
	switch {
	case l.At == nil:
		return false
	case l.Op != nil || l.State != ResourceOnline || l.Force || l.Bounce || s.anchorRule(r) != "":
		return true
	case s.demoteRule(r) == "":
		return false
	}
	// The instance on a node that leaves is about to stop, but it waits for its role.
	v := s.Live.Nodes[l.At.Node].Vacate
	leaves := v != nil && v.Kind != MoveDrain
	return !leaves || !s.online(l.Clone.Instance) || s.score(l.Clone.Clone, l.At.Node) < 0
}

// planPreparation ends the preparation of a move when the primaries have answered, when its time is
// over, or when anything else happens to the group.
func (s *State) planPreparation(g string) {
	l := s.Live.Groups[g]
	if !l.prepares() {
		return
	}
	m := l.Move
	ready, refusal := s.verdict(g, m.Preparation)
	switch {
	case !s.undisturbed(g, m):
		s.editGroup(g).Move.Preparation = nil
	case !s.targetFit(g, m):
		s.replaceTarget(g, m)
	case refusal != "" && !m.Preparation.Forced:
		why := Reason{Cause: refusal, Rule: "the primary refuses the move to " + s.nodeName(m.To)}
		why.Considered = "to move anyway: clusctl group move " + reason.ShellQuote(s.groupName(g)) + " " + reason.ShellQuote(s.nodeName(m.To)) + " --force"
		s.editGroup(g).MoveRefused = s.Now
		s.decide(g, "stays on "+s.nodeName(l.Owner), why)
		s.stay(g, why)
	case ready:
		s.editGroup(g).Move.Preparation = nil
		m.Prepared = true
	case s.Now >= m.Preparation.Until:
		s.editGroup(g).Move.Preparation = nil
		s.note(g, "move not prepared", s.reason("the primary has not answered in time, so the move goes on", ""))
	}
}

// verdict reports whether all primaries of a group have answered a preparation, and the reason of
// one that refuses.
func (s *State) verdict(g string, p *Preparation) (answered bool, refusal string) {
	answered = true
	for _, answer := range s.answers(g) {
		number, text, _ := strings.Cut(answer, " ")
		if number != strconv.FormatUint(p.Number, 10) {
			answered = false
		} else if text != "" {
			refusal = text
		}
	}
	return answered, refusal
}

// replaceTarget handles a target that has become unfit during a preparation. Nothing has stopped
// yet, so the group stays if it can and no other node will do.
func (s *State) replaceTarget(g string, m *Move) {
	s.editGroup(g)
	c := s.choiceOf(g, m)
	c.run = true
	to, considered := s.choose(c)
	switch {
	case to != NodeNone && !m.Named:
		m.To, m.Reason.Considered = to, considered
		s.prepare(g, m, *m.Preparation)
	case m.Kind == MoveEvict || m.Kind == MoveLeave:
		m.Preparation = nil
	default:
		s.stay(g, s.reason("the target of the move can no longer take the group", s.nodeName(m.To)+": "+s.excluded(c, m.To)))
	}
}

// noteHandOver records whether a group arrives by a prepared move from a node that is still up. That
// node has then stopped all members itself.
func (s *State) noteHandOver(l *GroupLive, m *Move) {
	l.HandedOver = 0
	if m.Prepared && s.up(m.From) {
		l.HandedOver = s.Now
	}
}

// handedOver reports whether a group has just arrived by such a move.
func (s *State) handedOver(g string) bool {
	l := s.Live.Groups[g]
	return l != nil && l.HandedOver != 0 && s.Now < l.HandedOver+handOverTime
}
