package bulk

// ClassClone is the class of a clone in Relations.
const ClassClone Class = "clone"

// MaxRelations limits each list of Relations.
const MaxRelations = 64

// Relations changes what a group or a clone needs on its own node. A nil list is not changed.
type Relations struct {
	Ref
	NeedsClones *[]string `json:"needsClones,omitempty"`
	// Follows names groups and roles. A name that both have means the role. A clone follows nothing.
	Follows *[]string `json:"follows,omitempty"`
	DryRun  bool      `json:"dryRun,omitempty"`
}
