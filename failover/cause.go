package failover

import "fmt"

// describe returns the text of an event for Reason.Cause.
func (s *State) describe(e Event) string {
	switch e.Kind {
	case EventConfig:
		return "the configuration changed"
	case EventRequest:
		return s.describeRequest(e.Request)
	case EventResult:
		return fmt.Sprintf("action %d for %s: %s%s", e.Number, s.resourceName(e.Resource), e.Outcome, suffix(e.Code, e.Text))
	case EventHealth:
		return fmt.Sprintf("%s on %s: %s%s", s.resourceName(e.Resource), s.nodeName(e.Node), e.Outcome, suffix(e.Code, e.Text))
	case EventNodeUp:
		return "node " + s.nodeName(e.Node) + " came up"
	case EventNodeDown:
		if e.Clean {
			return "node " + s.nodeName(e.Node) + " left"
		}
		return "node " + s.nodeName(e.Node) + " went down"
	case EventLease:
		if e.OK {
			return "node " + s.nodeName(e.Node) + " renews its lease again"
		}
		return "node " + s.nodeName(e.Node) + " does not renew its lease"
	case EventStray, EventAbsent:
		return fmt.Sprintf("%s looked for %s%s", s.nodeName(e.Node), s.resourceName(e.Resource), suffix(0, e.Text))
	case EventResumed:
		return "the run lease of " + s.nodeName(e.Node) + " had ended, and was renewed"
	case EventChecked:
		return "node " + s.nodeName(e.Node) + " has checked its resources"
	case EventTick:
		return "time has passed"
	}
	return string(e.Kind)
}

func (s *State) describeRequest(r *Request) string {
	if r == nil {
		return "an empty request"
	}
	text := "request " + string(r.Kind)
	switch {
	case s.Config.Groups[r.Object] != nil:
		text += " " + s.groupName(r.Object)
	case s.Config.Resources[r.Object] != nil:
		text += " " + s.resourceName(r.Object)
	}
	if r.Node != NodeNone {
		text += " " + s.nodeName(r.Node)
	}
	if r.Who != "" {
		text += " by " + r.Who
	}
	return text
}

func suffix(code uint32, text string) string {
	switch {
	case text != "" && code != 0:
		return fmt.Sprintf(" (%s, code %d)", text, code)
	case text != "":
		return " (" + text + ")"
	case code != 0:
		return fmt.Sprintf(" (code %d)", code)
	}
	return ""
}
