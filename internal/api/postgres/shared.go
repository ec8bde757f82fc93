package postgres

import (
	"slices"
	"strings"
)

// SharedFinding is a Finding with all the nodes that report it.
type SharedFinding struct {
	Finding
	Nodes []string
}

// MergeFindings adds the findings of a node to a list in which equal findings are one. The report
// may be nil.
func MergeFindings(list []SharedFinding, node string, r *Report) []SharedFinding {
	if r == nil {
		return list
	}
	for _, f := range r.Findings {
		if at := slices.IndexFunc(list, func(known SharedFinding) bool { return known.Finding == f }); at >= 0 {
			list[at].Nodes = append(list[at].Nodes, node)
		} else {
			list = append(list, SharedFinding{f, []string{node}})
		}
	}
	return list
}

// String returns the nodes, the detail and the advice as one line.
func (f SharedFinding) String() string {
	return strings.Join(f.Nodes, ", ") + ": " + strings.TrimSuffix(f.Detail+"; "+f.Advice, "; ")
}
