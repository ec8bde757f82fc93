// Package all lists the workloads.
package all

import (
	"strings"

	"clusd/internal/workload"
	"clusd/internal/workload/drbd"
	"clusd/internal/workload/postgres"
)

// Workloads has one entry for each type that keeps a record.
var Workloads = []workload.Workload{postgres.Workload{}, drbd.Workload{}}

// Find returns the workload of a resource type in any letter case, or nil.
func Find(typeName string) workload.Workload {
	for _, w := range Workloads {
		if strings.EqualFold(w.Type(), typeName) {
			return w
		}
	}
	return nil
}
