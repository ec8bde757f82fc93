package location

import "strings"

// Flaw is a setting of a store, or of a node's access to it, that puts the witness at risk. A flaw
// never takes the vote of a witness.
type Flaw struct {
	Cause  string `json:"cause"`
	Remedy string `json:"remedy"`

	// Serious flaws count as problems of the cluster. A store that has one cannot become the witness.
	Serious bool `json:"serious,omitempty"`

	Nodes []string `json:"nodes,omitempty"` // that have found it; empty for a flaw of the credentials
}

// Finding returns the cause, after the nodes that have found it.
func (f Flaw) Finding() string {
	if len(f.Nodes) == 0 {
		return f.Cause
	}
	return strings.Join(f.Nodes, ", ") + ": " + f.Cause
}

// String returns the finding and its remedy.
func (f Flaw) String() string { return f.Finding() + "; " + f.Remedy }
