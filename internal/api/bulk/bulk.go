// Package bulk defines cluster control codes that only clusd has. They let clusctl read,
// validate and create thousands of objects in a few calls. Input and output are JSON. List and Check
// need read access, and Create needs full access.
package bulk

import "clusd/opnums/proplist"

// MaxObjects limits ListRequest.Groups, CheckRequest.Objects and CreateRequest.Objects.
const MaxObjects = 500

// ListRequest selects what a Listing describes.
type ListRequest struct {
	Groups []string `json:"groups,omitempty"` // names or IDs
	Sets   bool     `json:"sets,omitempty"`   // all group sets

	Relations bool `json:"relations,omitempty"` // asks for Listing.Relations
}

// Listing describes objects as they were at one moment. If the requested groups are large, it has
// only the first ones, and at least one.
type Listing struct {
	Groups []Group `json:"groups,omitempty"`
	Sets   []Set   `json:"sets,omitempty"`

	Relations bool `json:"relations,omitempty"` // every node can keep Relations
}

// Property is a writable property with its value.
type Property struct {
	Name    string          `json:"name"`
	Private bool            `json:"private,omitempty"`
	Syntax  proplist.Syntax `json:"syntax"`
	Data    []byte          `json:"data"`
}

// Group is a group with its resources. It refers to other objects by name.
type Group struct {
	ID              string      `json:"id"`
	Name            string      `json:"name"`
	Type            uint32      `json:"type"` // CLUSGROUP_TYPE
	Core            bool        `json:"core,omitempty"`
	State           uint32      `json:"state"`
	Status          uint64      `json:"status,omitempty"` // the property StatusInformation
	Owner           string      `json:"owner"`
	Stored          []Property  `json:"stored,omitempty"` // the properties that do not use their default
	Concealed       []Concealed `json:"concealed,omitempty"`
	PreferredOwners []string    `json:"preferredOwners,omitempty"`
	Providers       []string    `json:"providers,omitempty"` // the groups that start before it
	ProviderSet     string      `json:"providerSet,omitempty"`
	NeedsClones     []string    `json:"needsClones,omitempty"`
	Follows         []string    `json:"follows,omitempty"` // groups and roles
	Resources       []Resource  `json:"resources,omitempty"`
}

// Resource is a resource of a Group.
type Resource struct {
	ID             string      `json:"id"`
	Name           string      `json:"name"`
	Type           string      `json:"type"`
	State          uint32      `json:"state"`
	Wanted         bool        `json:"wanted,omitempty"` // the persistent state is online
	Stored         []Property  `json:"stored,omitempty"`
	Concealed      []Concealed `json:"concealed,omitempty"`
	PossibleOwners []string    `json:"possibleOwners"`
	Dependencies   string      `json:"dependencies,omitempty"` // an expression of resource IDs
	Checkpoints    []string    `json:"checkpoints,omitempty"`
}

// Set is a group set.
type Set struct {
	Name      string      `json:"name"`
	Stored    []Property  `json:"stored,omitempty"`
	Concealed []Concealed `json:"concealed,omitempty"`
	Groups    []string    `json:"groups,omitempty"`
	Providers []string    `json:"providers,omitempty"` // the sets that start before it
}

// Class is the kind of an object.
type Class string

// The classes that Check validates.
const (
	ClassGroup    Class = "group"
	ClassResource Class = "resource"
	ClassSet      Class = "group set"
)

// Ref names an object, which need not exist yet.
type Ref struct {
	Class Class  `json:"class"`
	Name  string `json:"name"`
}

// CheckRequest describes planned changes. Objects are validated one by one, so they may be spread
// over several requests. The other lists are validated as a whole.
type CheckRequest struct {
	Objects     []Object     `json:"objects,omitempty"`
	Checkpoints []Checkpoint `json:"checkpoints,omitempty"`
	StartOrder  []Order      `json:"startOrder,omitempty"`
	Relations   []Relations  `json:"relations,omitempty"` // Follows names only groups: for a role, its planned group
	Deletions   []string     `json:"deletions,omitempty"` // groups that no relation may name, nor their roles
	// Claims lists the resources that get another address, disk or other thing that only one may
	// have. ClaimsApart says that such a list covers Objects, which are otherwise checked for that
	// too. Claims may also list new clones, with their nodes as Owners.
	Claims      []Object `json:"claims,omitempty"`
	ClaimsApart bool     `json:"claimsApart,omitempty"`
	// Secrets lists resources and clones with values to compare with their secrets. The server
	// ignores it unless the caller has full access.
	Secrets []Object `json:"secrets,omitempty"`
	// Starts lists resources and clones that are to run, with their types and changed properties.
	// They must have all required properties. Older servers ignore it.
	Starts []Object `json:"starts,omitempty"`
}

// CreateRequest lists new objects, each group before its resources. The server creates all of them
// or none.
type CreateRequest struct {
	Objects []Object `json:"objects,omitempty"`
}

// Object is an object to create, or whose properties change.
type Object struct {
	Ref
	GroupType  uint32     `json:"groupType,omitempty"` // of a new group
	Type       string     `json:"type,omitempty"`      // of a new resource
	Group      string     `json:"group,omitempty"`     // of a new resource, and in Claims
	Owners     []string   `json:"owners,omitempty"`    // preferred ones of a group, possible ones of a resource
	Groups     []string   `json:"groups,omitempty"`    // of a new set
	Properties []Property `json:"properties,omitempty"`
	// Dependencies lists the providers of a new resource or set. It needs one of each inner list.
	Dependencies [][]string `json:"dependencies,omitempty"`
	// Spread puts a new group on the best node instead of the connected one. Older servers ignore it.
	Spread bool `json:"spread,omitempty"`
	// Restored says that a new resource comes from a backup. It may then have a unit that is refused
	// for other new resources.
	Restored bool `json:"restored,omitempty"`
}

// Checkpoint is a checkpoint to add to a resource, or to remove from it.
type Checkpoint struct {
	Resource string `json:"resource"`
	Path     string `json:"path"`
	Remove   bool   `json:"remove,omitempty"`
}

// Order is the planned place of a group or group set in the start order. It replaces the current
// one.
type Order struct {
	Ref
	Providers []Ref    `json:"providers,omitempty"`
	Groups    []string `json:"groups,omitempty"` // of a set
	Global    bool     `json:"global,omitempty"` // of a set
}

// Problem is the reason why the cluster would refuse a change of an object.
type Problem struct {
	Ref
	Reason   string `json:"reason"`
	ReadOnly bool   `json:"readOnly,omitempty"` // the change sets a read-only property
	// Release is set instead of Reason, and only for CheckRequest.Claims. The listed properties of
	// the resource must be reset before any are set, because another resource is to get what it has.
	Release bool `json:"release,omitempty"`
	// Unchanged is set instead of Reason, and only for CheckRequest.Secrets. It names a secret that
	// already has the given value.
	Unchanged string `json:"unchanged,omitempty"`
}
