package topology

import (
	"cmp"
	"slices"

	"clusd/internal/api/names"
	"clusd/internal/api/reason"
	"clusd/opnums/win32"
)

// Change is a list of edits that take effect together or not at all.
type Change struct {
	Rules   []RuleEdit   `json:"rules,omitempty"`
	Domains []DomainEdit `json:"domains,omitempty"`
	// OnlyDomains removes the sites, racks and chassis that Domains does not name, and takes the
	// nodes that it does not name out of their domains.
	OnlyDomains bool `json:"onlyDomains,omitempty"`
}

// Verb says what an edit does with its object.
type Verb string

// The verbs.
const (
	Create Verb = "create" // the object must not exist
	Update Verb = "update" // the object must exist
	Put    Verb = "put"    // create or update
	Delete Verb = "delete"
)

// check refuses a verb that does not fit whether its object exists.
func (v Verb) check(noun, name string, exists bool) error {
	switch {
	case !slices.Contains([]Verb{Create, Update, Put, Delete}, v):
		return reason.Errorf(win32.ErrInvalidParameter, "unknown verb %.40q", v)
	case v == Create && exists:
		return reason.Errorf(win32.ErrObjectAlreadyExists, "%s %q exists already", noun, name)
	case (v == Update || v == Delete) && !exists:
		return reason.Errorf(win32.ErrFileNotFound, "there is no %s %.100q", noun, name)
	}
	return nil
}

// RuleEdit changes one rule. Nil and zero fields leave their setting unchanged. A new rule is
// enabled and not soft.
type RuleEdit struct {
	Verb    Verb      `json:"verb"`
	Name    string    `json:"name"`
	Type    RuleType  `json:"type,omitempty"`
	Enabled *bool     `json:"enabled,omitempty"`
	Soft    *bool     `json:"soft,omitempty"`
	Groups  *[]string `json:"groups,omitempty"` // replaces the groups
	Add     []string  `json:"add,omitempty"`    // a group that is in the rule already is ignored
	Remove  []string  `json:"remove,omitempty"` // each group must be in the rule
}

// GroupFinder returns the name of the group with a name or ID, or "" if there is none.
type GroupFinder func(name string) string

// Apply returns the configuration after a change, and leaves c unchanged. New domains have no ID.
// An error is an [*Error].
func (c *Config) Apply(change *Change, find GroupFinder) (*Config, error) {
	if len(change.Rules)+len(change.Domains) > MaxEdits {
		return nil, reason.Errorf(win32.ErrInvalidParameter, "a change has at most %d edits", MaxEdits)
	}
	next := &Config{Rules: slices.Clone(c.Rules), Domains: slices.Clone(c.Domains)}
	for i := range change.Rules {
		if err := next.editRule(&change.Rules[i], find); err != nil {
			return nil, err
		}
	}
	if err := next.editDomains(change); err != nil {
		return nil, err
	}
	next.Sort()
	return next, nil
}

// Sort puts the rules and domains into their documented order.
func (c *Config) Sort() {
	slices.SortFunc(c.Rules, func(a, b Rule) int { return cmp.Compare(names.Fold(a.Name), names.Fold(b.Name)) })
	slices.SortStableFunc(c.Domains, func(a, b Domain) int {
		return cmp.Or(cmp.Compare(a.Type, b.Type), cmp.Compare(names.Fold(a.Name), names.Fold(b.Name)))
	})
}

// Rule returns the rule with a name, or nil.
func (c *Config) Rule(name string) *Rule {
	if i := slices.IndexFunc(c.Rules, func(r Rule) bool { return names.Equal(r.Name, name) }); i >= 0 {
		return &c.Rules[i]
	}
	return nil
}

func (c *Config) editRule(e *RuleEdit, find GroupFinder) error {
	const noun = "affinity rule"
	r := c.Rule(e.Name)
	if err := e.Verb.check(noun, e.Name, r != nil); err != nil {
		return err
	}
	switch {
	case e.Verb == Delete:
		c.Rules = slices.DeleteFunc(c.Rules, func(old Rule) bool { return names.Equal(old.Name, e.Name) })
		return nil
	case r == nil && len(c.Rules) >= MaxRules:
		return reason.Errorf(win32.ErrNoSystemResources, "a cluster has at most %d affinity rules", MaxRules)
	case r == nil:
		if err := checkName(noun, e.Name); err != nil {
			return err
		}
		c.Rules = append(c.Rules, Rule{Name: e.Name, Enabled: true})
		r = &c.Rules[len(c.Rules)-1]
	}
	if r.Type = cmp.Or(e.Type, r.Type); !r.Type.valid() {
		return reason.Errorf(win32.ErrInvalidParameter, "affinity rule %q needs one of the types %v", r.Name, RuleTypes())
	}
	r.Enabled, r.Soft = *cmp.Or(e.Enabled, &r.Enabled), *cmp.Or(e.Soft, &r.Soft)
	return r.editGroups(e, find)
}

func (r *Rule) editGroups(e *RuleEdit, find GroupFinder) error {
	groups, add := append([]string{}, r.Groups...), e.Add
	if e.Groups != nil {
		groups, add = groups[:0], slices.Concat(*e.Groups, add)
	}
	for _, name := range e.Remove {
		i := slices.Index(groups, find(name))
		if i < 0 {
			return reason.Errorf(win32.ErrGroupNotFound, "affinity rule %q has no group %.100q", r.Name, name)
		}
		groups = slices.Delete(groups, i, i+1)
	}
	for _, name := range add {
		switch g := find(name); {
		case g == "":
			return reason.Errorf(win32.ErrGroupNotFound, "there is no group %.100q", name)
		case slices.Contains(groups, g):
		case len(groups) >= MaxRuleGroups:
			return reason.Errorf(win32.ErrNoSystemResources, "an affinity rule has at most %d groups", MaxRuleGroups)
		default:
			groups = append(groups, g)
		}
	}
	r.Groups = groups
	return nil
}
