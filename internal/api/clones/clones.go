package clones

import (
	"slices"
	"strings"

	"clusd/internal/api/bulk"
	"clusd/internal/api/drbd"
	"clusd/internal/api/postgres"
)

// Clone is the configuration and the state of a clone. It refers to other objects by name.
type Clone struct {
	Name            string           `json:"name"`
	Type            string           `json:"type"`
	Promotable      bool             `json:"promotable"`
	PromotedMax     uint32           `json:"promotedMax"`
	Notify          bool             `json:"notify"`
	Nodes           []string         `json:"nodes"`                     // empty: all
	NeedsClones     []string         `json:"needsClones,omitempty"`     // each instance needs their instances on its node
	NeedsAttributes []string         `json:"needsAttributes,omitempty"` // conditions that the node of an instance must meet
	Wanted          bool             `json:"wanted"`                    // the persistent state is online
	Stored          []bulk.Property  `json:"stored,omitempty"`          // the properties of every instance
	Concealed       []bulk.Concealed `json:"concealed,omitempty"`       // those whose values the caller does not get

	// PromoteByScore lets an instance that was away be promoted. An older server leaves it out.
	PromoteByScore *bool  `json:"promoteByScore,omitempty"`
	LastPrimary    string `json:"lastPrimary,omitempty"` // the node that was promoted last, if that is known

	State     string     `json:"state"`    // as for a group
	Promoted  []string   `json:"promoted"` // the nodes whose role is online
	Instances []Instance `json:"instances"`
	Roles     []Member   `json:"roles"`
}

// Member is an instance or a role.
type Member struct {
	Node     string `json:"node"`
	Resource string `json:"resource"`
	Group    string `json:"group"`
	State    string `json:"state"` // as for a resource
	Wanted   bool   `json:"wanted"`
	Reason   string `json:"reason,omitempty"`  // why it has failed, or does not start
	Retries  bool   `json:"retries,omitempty"` // it has failed, and restarts soon

	Unserved string `json:"unserved,omitempty"` // why it does not serve, although it is online
	Overdue  bool   `json:"overdue,omitempty"`  // it has had its time for that
}

// Instance is the instance of a clone on one node.
type Instance struct {
	Member
	Available  bool              `json:"available"` // its node is up, not paused, and has the type
	Promoted   bool              `json:"promoted"`
	Behind     bool              `json:"behind,omitempty"` // it may lack data, so it would not follow a lost primary
	Score      *int32            `json:"score,omitempty"`
	Attributes map[string]string `json:"attributes,omitempty"` // those of its node that contain the clone's name
	// Database is what an online instance of the type PostgreSQL says of itself.
	Database *postgres.Report `json:"database,omitempty"`
	// Copy is what an online instance of the type Replicated Disk says of itself.
	Copy *drbd.Report `json:"copy,omitempty"`
	// SettingsPending says that its server has yet to try a changed setting or access rule.
	SettingsPending bool `json:"settingsPending,omitempty"`
}

// Broken reports whether the instance is online, but its database or its copy does not work.
func (i *Instance) Broken() bool {
	return i.Database != nil && i.Database.State == postgres.Broken || i.copyIs(drbd.Broken)
}

// ReportSummary describes the database or the copy of an online instance in a few words.
func (i *Instance) ReportSummary() string {
	switch {
	case i.Database != nil:
		return i.Database.Summary()
	case i.Copy != nil:
		return i.Copy.Summary()
	}
	return "starting"
}

// The states of a clone and of its members.
const (
	Online         = "Online"
	Offline        = "Offline"
	Failed         = "Failed"
	PartialOnline  = "PartialOnline"
	Pending        = "Pending"
	OnlinePending  = "OnlinePending"
	OfflinePending = "OfflinePending"
)

// Members returns the instances and the roles.
func (c *Clone) Members() []Member {
	var list []Member
	for i := range c.Instances {
		list = append(list, c.Instances[i].Member)
	}
	return append(list, c.Roles...)
}

// Summarize derives the state of a clone from its members. It is Online if every available node
// runs its instance, no instance is broken and, in a promotable clone, there is a primary.
func (c *Clone) Summarize() string {
	has := func(states ...string) bool {
		return slices.ContainsFunc(c.Members(), func(m Member) bool { return slices.Contains(states, m.State) })
	}
	missing := slices.ContainsFunc(c.Instances, func(i Instance) bool { return i.Available && i.State != Online || i.Broken() })
	switch {
	case has(OnlinePending, OfflinePending):
		return Pending
	case !has(Online) && has(Failed):
		return Failed
	case !has(Online):
		return Offline
	case missing || has(Failed) || c.Promotable && len(c.Promoted) == 0:
		return PartialOnline
	}
	return Online
}

// InstanceOn returns the instance on the node of a name, or nil.
func (c *Clone) InstanceOn(node string) *Instance {
	for i := range c.Instances {
		if strings.EqualFold(c.Instances[i].Node, node) {
			return &c.Instances[i]
		}
	}
	return nil
}

// Find returns the clone of a name in a list, or nil.
func Find(list []Clone, name string) *Clone {
	if at := slices.IndexFunc(list, func(c Clone) bool { return strings.EqualFold(c.Name, name) }); at >= 0 {
		return &list[at]
	}
	return nil
}

// Verb says what a Change does.
type Verb string

// The verbs.
const (
	Create      Verb = "create"
	Update      Verb = "update"
	BringOnline Verb = "online"
	TakeOffline Verb = "offline"
	Promote     Verb = "promote" // names the primary, whatever data it has
	Delete      Verb = "delete"  // the clone must be stopped
)

// Change creates, changes or deletes one clone.
type Change struct {
	Verb   Verb   `json:"verb"`
	Name   string `json:"name"`
	DryRun bool   `json:"dryRun,omitempty"`
	// InstancesOnly leaves the group of the primary role to the caller: it is not created, brought
	// online or taken offline.
	InstancesOnly bool `json:"instancesOnly,omitempty"`

	// For Create.
	Type        string `json:"type,omitempty"`
	PromotedMax uint32 `json:"promotedMax,omitempty"` // 0: not promotable
	Restored    bool   `json:"restored,omitempty"`    // as in bulk.Object

	Node string `json:"node,omitempty"` // for Promote

	// Force lets an Update of Nodes delete the instance with the only current copy of the data.
	// It also leaves the nodes that are down out of the proof of a repository.
	Force bool `json:"force,omitempty"`

	// For Create and Update. A nil field is not changed.
	Notify     *bool           `json:"notify,omitempty"`
	Nodes      *[]string       `json:"nodes,omitempty"`
	Properties []bulk.Property `json:"properties,omitempty"`

	NeedsClones     *[]string `json:"needsClones,omitempty"`
	NeedsAttributes *[]string `json:"needsAttributes,omitempty"`
	PromoteByScore  *bool     `json:"promoteByScore,omitempty"`
}
