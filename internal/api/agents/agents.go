// Package agents says how far clusd supports each OCF agent that has a promoted role or that calls
// Pacemaker's commands. Such an agent relies on what the cluster does around it. The server, the
// import and the manual share this table.
package agents

import (
	"fmt"
	"strings"
)

// Status says whether an agent may be used.
type Status string

// The statuses. An agent without a role and without a row has none, and needs none.
const (
	Tested   Status = "tested"   // tests run it with the real service
	Untested Status = "untested" // it may be used, with a warning
	Refused  Status = "refused"  // no new resource or clone may use it
)

// Agent is a row of the table.
type Agent struct {
	Type   string // ocf:PROVIDER:NAME
	Status Status
	// Note is a clause. For a refused agent, it gives the reason and the alternative. For the
	// others, it says what was tested or what to take care of.
	Note string
	// PacemakerOnly marks a refused agent that serves Pacemaker itself. No release has run it, so
	// its type has no possible owners. Stored resources of other refused agents keep running.
	PacemakerOnly bool
	// PromoteByScore is set if the agent compares the data of all instances before it gives a score.
	// It is the default of the clone's property of that name.
	PromoteByScore bool
	// Attaches is set if the agent only steers a server that runs without it. Its monitor reports
	// that server, also before start and after stop.
	Attaches bool
	// OutlivesLease is set if the guardian cannot end the promoted role, because the kernel or a
	// foreign process holds it. After the loss of its node, the role waits for the power-off.
	OutlivesLease bool

	// The functions in habits.go describe these.
	crashProne                          *Server
	replicasStopFirst, comparesReplicas bool
}

// IsAgent reports whether a resource type is an OCF agent.
func IsAgent(typeName string) bool {
	const prefix = "ocf:"
	return len(typeName) > len(prefix) && strings.EqualFold(typeName[:len(prefix)], prefix)
}

// Find returns the row of a resource type, or a zero Agent. Names are case-insensitive.
func Find(typeName string) Agent {
	for _, a := range table {
		if strings.EqualFold(a.Type, typeName) {
			return a
		}
	}
	return Agent{}
}

// Refusal returns a sentence that says why no new resource or clone may have the type, or "".
func Refusal(typeName string) string {
	switch a := Find(typeName); {
	case a.PacemakerOnly:
		return fmt.Sprintf("%s works with Pacemaker only: %s", a.Type, a.Note)
	case a.Status == Refused:
		return fmt.Sprintf("the agent %s is refused: %s", a.Type, a.Note)
	}
	return ""
}

// Warning returns a sentence for the user of an untested agent, or "". promotable says whether it
// is used in a promotable clone, where an agent without a row is untested too.
func Warning(typeName string, promotable bool) string {
	a := Find(typeName)
	unknown := a.Status == "" && promotable && IsAgent(typeName)
	if a.Status != Untested && !unknown {
		return ""
	}
	return fmt.Sprintf("the agent %s has not been tested with its real service in clusd: try its failovers before you rely on it", typeName)
}
