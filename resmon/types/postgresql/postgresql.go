// Package postgresql exports the resource type PostgreSQL, which internal/workload/postgres/agent
// implements.
package postgresql

import (
	"clusd/internal/api/postgres"
	"clusd/internal/workload/postgres/agent"
	"clusd/resmon/types"
)

// Kind returns the type.
func Kind() types.Kind { return agent.Kind() }

// Survey reports whether this node could run an instance of a new clone. It changes nothing.
func Survey(clone, node string, p types.Properties) postgres.Survey {
	return agent.Survey(clone, node, p)
}
