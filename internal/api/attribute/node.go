package attribute

import (
	"fmt"
	"maps"
	"strings"
)

// Limits on attributes and conditions.
const (
	MaxPerNode    = 1024 // attributes of one lifetime
	MaxConditions = 64   // in one list

	maxNameBytes  = 255
	maxValueBytes = 4096
)

// The private properties of a group that hold its conditions. A clone's key has the first one too.
const (
	NeedsProperty   = "NeedsAttributes"
	PrefersProperty = "PrefersAttributes"
)

// Lifetime says how long a node keeps an attribute.
type Lifetime string

// The lifetimes, named as in Pacemaker.
const (
	Reboot  Lifetime = "reboot"  // until the node goes down
	Forever Lifetime = "forever" // until the node is evicted
)

// Node holds the attributes of a node by their names in lower case.
type Node struct {
	Name    string            `json:"name"`
	Reboot  map[string]string `json:"reboot,omitempty"`
	Forever map[string]string `json:"forever,omitempty"`
}

// Effective returns the values that conditions and promotions use. As in Pacemaker, a Reboot
// attribute hides a Forever one of the same name.
func (n *Node) Effective() map[string]string {
	all := make(map[string]string, len(n.Forever)+len(n.Reboot))
	maps.Copy(all, n.Forever)
	maps.Copy(all, n.Reboot)
	return all
}

// Changes reports whether a change gives an attribute of the node another value in its lifetime.
func (n *Node) Changes(c *Change, name string) bool {
	old, had := n.Forever[name]
	if c.Lifetime == Reboot {
		old, had = n.Reboot[name]
	}
	value, named := c.Values[name]
	return named && (had != (value != nil) || had && old != *value)
}

// Change sets and deletes attributes of one node and lifetime, all or none.
type Change struct {
	Node     string             `json:"node"`
	Lifetime Lifetime           `json:"lifetime"`
	Values   map[string]*string `json:"values"` // nil deletes
	DryRun   bool               `json:"dryRun,omitempty"`
}

// Result is the reply to a Change.
type Result struct {
	Warnings []string `json:"warnings,omitempty"`
}

// Validate returns an error if an attribute cannot be stored. value is nil for a deletion.
func Validate(name string, value *string) error {
	switch {
	case name == "" || len(name) > maxNameBytes || !storable(name):
		return fmt.Errorf("the name of an attribute is 1 to %d bytes of UTF-8", maxNameBytes)
	case value != nil && (len(*value) > maxValueBytes || !storable(*value)):
		return fmt.Errorf("the value of attribute %s must be at most %d bytes of UTF-8", name, maxValueBytes)
	}
	return nil
}

func storable(text string) bool {
	return strings.ToValidUTF8(text, "") == text && !strings.Contains(text, "\x00")
}

// ValidateName returns an error unless a condition can read an attribute that is stored under name.
func ValidateName(name string) error {
	c, err := Parse(name)
	if err != nil || len(c) != 1 || c[0] != (Test{Name: strings.ToLower(name)}) || c[0].Name == NodeName {
		return fmt.Errorf("invalid attribute name %q: use no spaces, none of = ! < >, and no leading #", name)
	}
	return Validate(name, nil)
}

// ValidateConditions returns an error if a list has too many conditions, or an invalid one.
func ValidateConditions(list []string) error {
	if len(list) > MaxConditions {
		return fmt.Errorf("%d conditions are too many: give at most %d", len(list), MaxConditions)
	}
	for _, text := range list {
		if _, err := Parse(text); err != nil {
			return err
		}
	}
	return nil
}

// Reads reports whether one of some conditions reads an attribute. It skips invalid ones.
func Reads(conditions []string, name string) bool {
	for _, text := range conditions {
		c, _ := Parse(text)
		for _, t := range c {
			if strings.EqualFold(t.Name, name) {
				return true
			}
		}
	}
	return false
}
