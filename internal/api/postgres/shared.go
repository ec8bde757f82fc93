package postgres

import "slices"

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
