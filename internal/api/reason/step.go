package reason

import "strings"

// Step is an operation that an administrator can do next. The zero Step means none. A client ignores
// an action that it does not know.
type Step struct {
	Action Action `json:"action"`
	Class  string `json:"class,omitempty"` // as clusctl names it: group, resource, node, type and so on
	Name   string `json:"name,omitempty"`  // of the object
}

// Action is a kind of step.
type Action string

// The actions.
const (
	Online       Action = "online"       // bring a group or resource online
	Offline      Action = "offline"      // take a group or resource offline
	Move         Action = "move"         // move a group to another node
	Why          Action = "why"          // ask for the reasons of a group's state
	Unlock       Action = "unlock"       // clear LockedFromMoving of a group
	DeleteAll    Action = "delete-all"   // delete a group with its resources
	Dependencies Action = "dependencies" // review the dependencies of a resource
	Owners       Action = "owners"       // review the possible owners of a resource
	Properties   Action = "properties"   // list the properties of an object, with their types
	Resume       Action = "resume"       // resume a node
	CancelDrain  Action = "cancel-drain" // stop the drain of a node
	Start        Action = "start"        // start clusd on a node
	Grant        Action = "grant"        // give access to the account whose SID is the name
	Witness      Action = "witness"      // choose the store of the witness
	Timing       Action = "timing"       // choose a profile of the cluster's timing
)

// Group returns the step that applies a to a group.
func (a Action) Group(name string) Step { return Step{a, "group", name} }

// Resource returns the step that applies a to a resource.
func (a Action) Resource(name string) Step { return Step{a, "resource", name} }

// Node returns the step that applies a to a node.
func (a Action) Node(name string) Step { return Step{a, "node", name} }

// Cluster returns the step that applies a to the cluster.
func (a Action) Cluster() Step { return Step{a, "cluster", ""} }

// commands holds the command line of each action.
var commands = map[Action]string{
	Online:       "clusctl CLASS online NAME",
	Offline:      "clusctl CLASS offline NAME",
	Move:         "clusctl group move NAME",
	Why:          "clusctl why NAME",
	Unlock:       "clusctl group set NAME LockedFromMoving=0",
	DeleteAll:    "clusctl group rm --resources NAME",
	Dependencies: "clusctl dep show NAME",
	Owners:       "clusctl resource owners NAME",
	Properties:   "clusctl CLASS set --list NAME",
	Resume:       "clusctl node resume NAME",
	CancelDrain:  "clusctl node cancel-drain NAME",
	Start:        "systemctl restart clusd # on NAME",
	Grant:        "clusctl cluster access grant NAME",
	Witness:      "clusctl quorum witness --help",
	Timing:       "clusctl cluster timing",
}

// Command returns the step as a command line, or "" if there is none.
func (s Step) Command() string {
	name := ""
	if s.Name != "" {
		name = " " + ShellQuote(s.Name)
	}
	if strings.HasPrefix(s.Name, "-") {
		name = " --" + name
	}
	return strings.NewReplacer("CLASS", ShellQuote(s.Class), " NAME", name).Replace(commands[s.Action])
}

// ShellQuote quotes s as one shell word.
func ShellQuote(s string) string {
	plain := func(r rune) bool {
		return r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9' || strings.ContainsRune("-_.:/", r)
	}
	if s != "" && strings.IndexFunc(s, func(r rune) bool { return !plain(r) }) < 0 {
		return s
	}
	return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'"
}
