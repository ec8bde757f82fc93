// Package topology defines a cluster's affinity rules and fault domains, the changes to them, and
// the XML form of fault domains. Server and client share it, so both validate a change in the same
// way. Names ignore case.
package topology

import (
	"fmt"
	"strings"
	"unicode/utf8"

	"clusd/internal/api/reason"

	"clusd/internal/api/names"
	"clusd/internal/text/usertext"
	"clusd/opnums/win32"
)

// Limits of a configuration and of a change.
const (
	MaxRules      = 512
	MaxRuleGroups = 64  // groups in one rule
	MaxDomains    = 256 // sites, racks and chassis
	MaxText       = 1024
	MaxEdits      = 2048    // edits in one change
	MaxBytes      = 4 << 20 // of a change in JSON, or of an XML document
)

// Config is the affinity rules and fault domains of a cluster.
type Config struct {
	Rules   []Rule   `json:"rules"`   // sorted by name
	Domains []Domain `json:"domains"` // sorted by type, then name; includes every node
}

// Rule is an affinity rule.
type Rule struct {
	Name    string   `json:"name"`
	Type    RuleType `json:"type"`
	Enabled bool     `json:"enabled"`
	Soft    bool     `json:"soft"`
	Groups  []string `json:"groups"` // names
	// Violated reports that the groups are not placed as the rule demands. It is not stored.
	Violated bool `json:"violated"`
}

// Domain is a fault domain.
type Domain struct {
	ID          string     `json:"id"`
	Name        string     `json:"name"`
	Type        DomainType `json:"type"`
	Parent      string     `json:"parent"` // name of a domain of a lower Type, or empty
	Description string     `json:"description"`
	Location    string     `json:"location"`
}

// RuleType says where a rule wants its groups (CLUS_AFFINITY_RULE_TYPE).
type RuleType uint32

// The types of rules.
const (
	SameFaultDomain RuleType = iota + 1
	SameNode
	DifferentFaultDomain
	DifferentNode
)

// RuleTypes returns the names of the rule types, in the order of their numbers.
func RuleTypes() []string {
	return []string{"SameFaultDomain", "SameNode", "DifferentFaultDomain", "DifferentNode"}
}

func (t RuleType) valid() bool { return t >= SameFaultDomain && t <= DifferentNode }

func (t RuleType) String() string {
	if !t.valid() {
		return fmt.Sprint(uint32(t))
	}
	return RuleTypes()[t-1]
}

// ParseRuleType returns the rule type with the given name.
func ParseRuleType(name string) (RuleType, error) {
	n, err := parseType(name, RuleTypes())
	return RuleType(n), err
}

// DomainType is the level of a fault domain ([MS-CMRP] 2.2.2.28). A domain contains only domains of
// higher types.
type DomainType uint32

// The types of fault domains.
const (
	Site    DomainType = 1000
	Rack    DomainType = 2000
	Chassis DomainType = 3000
	Node    DomainType = 4000
)

// DomainTypes returns the names of the domain types, outermost first.
func DomainTypes() []string { return []string{"Site", "Rack", "Chassis", "Node"} }

// Contains reports whether t is a site, rack or chassis.
func (t DomainType) Contains() bool { return t == Site || t == Rack || t == Chassis }

func (t DomainType) String() string {
	if !t.Contains() && t != Node {
		return fmt.Sprint(uint32(t))
	}
	return DomainTypes()[t/Site-1]
}

// ParseDomainType returns the domain type with the given name.
func ParseDomainType(name string) (DomainType, error) {
	n, err := parseType(name, DomainTypes())
	return DomainType(n) * Site, err
}

// parseType returns the position of name in names, from 1.
func parseType(name string, names []string) (uint32, error) {
	for i, known := range names {
		if strings.EqualFold(name, known) {
			return uint32(i + 1), nil
		}
	}
	return 0, reason.Errorf(win32.ErrInvalidParameter, "unknown type %.40q; allowed: %s", name, strings.Join(names, ", "))
}

// printable reports whether text has at most limit characters, all of which XML and terminals take.
func printable(text string, limit int) bool {
	return utf8.ValidString(text) && utf8.RuneCountInString(text) <= limit &&
		!strings.ContainsFunc(text, func(r rune) bool { return usertext.Unsafe(r) || r == 0xFFFE || r == 0xFFFF })
}

func checkName(noun, name string) error {
	if err := names.CheckTopology(name); err != nil {
		return reason.Errorf(win32.ErrInvalidName, "invalid %s name %s: %v", noun, names.Quote(name), err)
	}
	return nil
}
