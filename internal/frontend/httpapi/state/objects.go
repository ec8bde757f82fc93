package state

import "clusd/internal/api/migration"

// The types below are the schemas of the same names in openapi.yaml.

// Cluster is the cluster itself.
type Cluster struct {
	Name        string `json:"name"`
	Description string `json:"description"`
	Node        string `json:"node"`
	Maintenance bool   `json:"maintenance"`
}

// Group is a group of resources.
type Group struct {
	ID                string   `json:"id"`
	Name              string   `json:"name"`
	Description       string   `json:"description"`
	State             string   `json:"state"`
	Owner             string   `json:"owner"`
	Core              bool     `json:"core"`
	Priority          uint32   `json:"priority"`
	Wanted            bool     `json:"wanted"`
	Maintenance       bool     `json:"maintenance"`
	PreferredOwners   []string `json:"preferredOwners"`
	DependsOn         []string `json:"dependsOn,omitempty"`
	DependsOnSet      string   `json:"dependsOnSet,omitempty"`
	NeedsClones       []string `json:"needsClones,omitempty"`
	Follows           []string `json:"follows,omitempty"`
	NeedsAttributes   []string `json:"needsAttributes,omitempty"`
	PrefersAttributes []string `json:"prefersAttributes,omitempty"`
	Resources         []string `json:"resources"`
	Revision          uint64   `json:"revision"`

	migration.Status
}

// Resource is a resource.
type Resource struct {
	ID             string     `json:"id"`
	Name           string     `json:"name"`
	Description    string     `json:"description"`
	Type           string     `json:"type"`
	Group          string     `json:"group"`
	GroupID        string     `json:"groupId"`
	State          string     `json:"state"`
	Wanted         bool       `json:"wanted"`
	Status         string     `json:"status,omitempty"`
	Saved          bool       `json:"saved,omitempty"`
	Clone          string     `json:"clone,omitempty"`
	Maintenance    bool       `json:"maintenance"`
	Dependencies   [][]string `json:"dependencies"`
	PossibleOwners []string   `json:"possibleOwners"`
	Revision       uint64     `json:"revision"`
}

// ResourceType is a resource type.
type ResourceType struct {
	ID          string   `json:"id"`
	Name        string   `json:"name"`
	DisplayName string   `json:"displayName"`
	Description string   `json:"description"`
	Available   bool     `json:"available"`
	Nodes       []string `json:"nodes,omitempty"`
}

// Node is a node.
type Node struct {
	ID          string `json:"id"`
	Name        string `json:"name"`
	Description string `json:"description"`
	State       string `json:"state"`
	Drain       string `json:"drain"`
	Quarantined bool   `json:"quarantined"`
	DownSince   string `json:"downSince,omitempty"`
	DownReason  string `json:"downReason,omitempty"`

	Attributes       map[string]string `json:"attributes,omitempty"`
	RebootAttributes map[string]string `json:"rebootAttributes,omitempty"`
}

// Network is a network.
type Network struct {
	ID          string   `json:"id"`
	Name        string   `json:"name"`
	Description string   `json:"description"`
	State       string   `json:"state"`
	Role        string   `json:"role"`
	Subnets     []string `json:"subnets"`
	Metric      uint64   `json:"metric"`
}

// Interface connects a node to a network.
type Interface struct {
	ID      string `json:"id"`
	Name    string `json:"name"`
	State   string `json:"state"`
	Node    string `json:"node"`
	Network string `json:"network"`
	Adapter string `json:"adapter"`
	Address string `json:"address"`
}
