package health

import "slices"

// Interruption says which outages a problem is about. It is zero for most problems.
type Interruption struct {
	Node         string   // the name of a node that is Down
	Applications []string // the IDs of those that it keeps from serving
}

// interrupts reports whether a finding of this kind can mean that an application does not serve.
func (k Kind) interrupts() bool {
	return k.refusesClients() || slices.Contains([]Kind{
		GroupFailed, GroupOffline, GroupUnreachable, RepeatedFailures, CannotStop, MayRunElsewhere, noCommits,
	}, k)
}

// ProblemsOf returns the problems of Assess, each with its Interruption.
func ProblemsOf(s Snapshot) (problems []Problem) {
	a := assess(s)
	findings := a.findingsByObject()
	for i := range s.Applications {
		id := s.Applications[i].ID
		for _, c := range s.Applications[i].concerns(findings) {
			ids := &c.problem.Interruption.Applications
			if c.kind.interrupts() && (len(*ids) == 0 || (*ids)[len(*ids)-1] != id) {
				*ids = append(*ids, id)
			}
		}
	}
	for _, p := range a.found {
		for _, e := range append([]Effect{{p.Kind, p.Object}}, p.Explains...) {
			if e.Kind == NodeDown {
				p.Interruption.Node = e.Object.Name
			}
		}
		if p.Severity != Note {
			problems = append(problems, *p)
		}
	}
	return problems
}
