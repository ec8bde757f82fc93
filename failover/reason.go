package failover

import "strconv"

// maxDecisions limits the history in a group's record.
const maxDecisions = 16

func itoa(n uint32) string { return strconv.FormatUint(uint64(n), 10) }

func (s *State) reason(rule, considered string) Reason {
	return Reason{Rule: rule, Cause: s.cause, Considered: considered}
}

// text returns the reason as one line, or "" for the zero Reason.
func (r Reason) text() string {
	if r.Rule == "" {
		return ""
	}
	return r.Cause + "; " + r.Rule + suffix(0, r.Considered)
}

// WaitsFor returns why a group that is placed has not started, or "".
func (l *GroupLive) WaitsFor() string {
	switch {
	case l.Unmet != nil && (l.Start == nil || l.Start.Reason == ""):
		return l.Unmet.Reason
	case l.Start != nil:
		return l.Start.Reason
	case l.NoStart && l.State == GroupOffline: // a client may have brought its resources online
		return "its priority is 0, or its cold start settings keep it offline: it starts when a client brings it online"
	}
	return ""
}

// note adds a decision about a group to the history.
func (s *State) note(g, text string, why Reason) {
	s.out = append(s.out, Action{Kind: ActionNote, Group: g, Text: text, Reason: why})
}

// decide stores a decision in the group's record.
func (s *State) decide(g, what string, why Reason) {
	l := s.editGroup(g)
	l.Why = append([]Decision{{At: s.Now, What: what, Reason: why}}, l.Why[:min(len(l.Why), maxDecisions-1)]...)
}

func (s *State) reply(request string, code uint32, why Reason) {
	if request != "" {
		s.out = append(s.out, Action{Kind: ActionReply, Request: request, Code: code, Reason: why})
	}
}
