// Package clones describes clones as clients and the server exchange them. A clone runs an instance
// of one resource on each node. Package store keeps clones in the registry, and docs/clones.md
// explains them.
package clones

import (
	"fmt"
	"regexp"
)

// Limits on clones.
const (
	MaxClones   = 256
	MaxName     = 64
	MaxPromoted = 64
)

// The type of a primary role, and its private property that names the clone.
const (
	RoleType     = "OCF Promotion"
	RoleProperty = "Clone"
)

var validName = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9_.-]*$`)

// CheckName returns an error unless a clone may have the name. Agents put the name into shell
// commands and patterns without quoting it.
func CheckName(name string) error {
	if len(name) > MaxName || !validName.MatchString(name) {
		return fmt.Errorf(`the name of a clone has at most %d letters, digits, "_", "." and "-", and starts with a letter or digit`, MaxName)
	}
	return nil
}

// InstanceName returns the name of a clone's instance on a node, and of the instance's group.
func InstanceName(clone, node string) string { return clone + "-" + node }

// RoleName returns the default name of a clone's primary role, and of the role's group.
func RoleName(clone string) string { return clone + "-primary" }
