package failover

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// whyText prints a group's latest decisions, newest first, and what each member waits for.
func whyText(s *State, group string) string {
	g, l := s.Config.Groups[group], s.Live.Groups[group]
	if g == nil || l == nil {
		return "there is no such group\n"
	}
	if s.index == nil {
		s.index = newIndex(&s.Config)
	}
	var b strings.Builder
	fmt.Fprintf(&b, "group %s is %s", g.Name, groupStateName(l.State))
	if l.Owner != NodeNone {
		fmt.Fprintf(&b, " on %s", s.nodeName(l.Owner))
	}
	b.WriteByte('\n')
	if l.Start != nil && l.Start.Reason != "" {
		fmt.Fprintf(&b, "  it does not start yet: %s\n", l.Start.Reason)
	}
	if l.NoStart {
		b.WriteString("  it does not start by itself: Priority 0 or a cold start setting; bring it online\n")
	}
	for _, d := range l.Why {
		writeDecision(&b, "  ", &d)
	}
	for _, id := range s.members(group) {
		r := s.Live.Resources[id]
		fmt.Fprintf(&b, "  resource %s is %s", s.resourceName(id), resourceStateName(r.State))
		if r.RestartAt > s.Now && r.State == ResourceFailed {
			fmt.Fprintf(&b, ", is tried again in %v", r.RestartAt-s.Now)
		}
		if r.Recovery != "" {
			fmt.Fprintf(&b, ", %s", r.Recovery)
		}
		if r.Blocked != "" {
			fmt.Fprintf(&b, ", cannot be stopped: %s", r.Blocked)
		}
		b.WriteByte('\n')
		if r.Why != nil {
			writeDecision(&b, "    ", r.Why)
		}
	}
	return b.String()
}

func writeDecision(b *strings.Builder, indent string, d *Decision) {
	fmt.Fprintf(b, "%s%s at %v: %s; %s", indent, d.What, d.At.Round(time.Millisecond), d.Reason.Cause, d.Reason.Rule)
	if d.Reason.Considered != "" {
		fmt.Fprintf(b, " [%s]", d.Reason.Considered)
	}
	b.WriteByte('\n')
}

func resourceStateName(state uint32) string {
	switch state {
	case ResourceInitializing:
		return "Initializing"
	case ResourceOnline:
		return "Online"
	case ResourceOffline:
		return "Offline"
	case ResourceFailed:
		return "Failed"
	case ResourceOnlinePending:
		return "OnlinePending"
	case ResourceOfflinePending:
		return "OfflinePending"
	}
	return "state " + itoa(state)
}

func groupStateName(state uint32) string {
	switch state {
	case GroupOnline:
		return "Online"
	case GroupOffline:
		return "Offline"
	case GroupFailed:
		return "Failed"
	case GroupPartialOnline:
		return "PartialOnline"
	case GroupPending:
		return "Pending"
	}
	return "state " + itoa(state)
}

// words formats a forecast as text.
func (f *Forecast) words(s *State) string {
	var b strings.Builder
	for _, a := range f.Actions {
		if a.Kind == ActionMoved || a.Kind == ActionNote && a.Event == "" {
			fmt.Fprintf(&b, "%s; %s", a.Reason.Cause, a.Reason.Rule)
			if a.Reason.Considered != "" {
				fmt.Fprintf(&b, " [%s]", a.Reason.Considered)
			}
			b.WriteByte('\n')
		}
	}
	changed := slices.Sorted(maps.Keys(f.States))
	changed = slices.Compact(slices.Sorted(slices.Values(slices.AppendSeq(changed, maps.Keys(f.Moves)))))
	slices.SortStableFunc(changed, func(g, h string) int { return cmp.Compare(s.groupName(g), s.groupName(h)) })
	for _, g := range changed {
		l := s.Live.Groups[g]
		if l == nil {
			l = &GroupLive{State: GroupOffline}
		}
		owner, state := l.Owner, l.State
		if m, ok := f.Moves[g]; ok {
			owner = m[1]
		}
		if to, ok := f.States[g]; ok {
			state = to
		}
		fmt.Fprintf(&b, "group %s: %s on %s -> %s on %s\n", s.groupName(g), groupStateName(l.State), s.nodeName(l.Owner), groupStateName(state), s.nodeName(owner))
		if state != GroupOnline {
			fmt.Fprintf(&b, "  outage=%v: %s\n", f.Effects[g].Outage, f.Effects[g].NotOnline)
		}
	}
	for _, g := range f.Summary.Groups {
		if g.Guests != "" {
			fmt.Fprintf(&b, "guests of %s (%s): %s\n", g.Name, g.Migration, g.Guests)
		}
	}
	if len(changed) == 0 {
		b.WriteString("no group would change\n")
	}
	if !f.Settled {
		b.WriteString("it would not come to rest within an hour\n")
	}
	return b.String()
}
