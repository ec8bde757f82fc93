// Package clones describes clones as clients and the server exchange them. A clone runs an instance
// of one resource on each node. Package clonestore keeps clones in the registry, and docs/guides/clones.md
// explains them.
package clones

import "clusd/internal/api/names"

// Limits on clones.
const (
	MaxClones   = 256
	MaxName     = names.MaxClone
	MaxPromoted = 64
)

// The type of a primary role, and its private property that names the clone.
const (
	RoleType     = "OCF Promotion"
	RoleProperty = "Clone"
)

// CheckName returns an error unless a clone may have the name.
func CheckName(name string) error { return names.CheckClone(name) }

// InstanceName returns the name of a clone's instance on a node, and of the instance's group.
func InstanceName(clone, node string) string { return clone + "-" + node }

// RoleName returns the default name of a clone's primary role, and of the role's group.
func RoleName(clone string) string { return clone + "-primary" }
