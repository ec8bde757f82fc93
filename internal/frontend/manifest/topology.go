package manifest

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"clusd/internal/api/topology"
	"clusd/internal/frontend/ops"
	"clusd/internal/text/yamltext"
	"clusd/opnums/client"
)

// This file has the affinity rules and fault domains of a manifest.

const (
	ruleNoun   = "affinity rule"
	domainNoun = "fault domain"
)

type ruleSpec struct {
	object
	Type    string   `json:"type,omitempty"`
	Enabled *bool    `json:"enabled,omitempty"`
	Soft    *bool    `json:"soft,omitempty"`
	Groups  []string `json:"groups,omitempty"`
}

type domainSpec struct {
	object
	Type        string  `json:"type,omitempty"`
	Parent      *string `json:"parent,omitempty"`
	Description *string `json:"description,omitempty"`
	Location    *string `json:"location,omitempty"`
}

func ruleFields() []field[ruleSpec] {
	return []field[ruleSpec]{
		{"name", "required", func(d *decoder, f yamltext.Field, r *ruleSpec) { r.Name = d.text(f) }},
		{"type", strings.Join(topology.RuleTypes(), ", "), func(d *decoder, f yamltext.Field, r *ruleSpec) { r.Type = d.choice(f, topology.RuleTypes()...) }},
		{"enabled", "true or false", func(d *decoder, f yamltext.Field, r *ruleSpec) {
			r.Enabled = new(d.choice(f, "true", "false") == "true")
		}},
		{"soft", "true makes it only a preference", func(d *decoder, f yamltext.Field, r *ruleSpec) { r.Soft = new(d.choice(f, "true", "false") == "true") }},
		{"groups", "list of all its groups", func(d *decoder, f yamltext.Field, r *ruleSpec) { r.Groups = d.texts(f) }},
	}
}

func domainFields() []field[domainSpec] {
	return []field[domainSpec]{
		{"name", "required", func(d *decoder, f yamltext.Field, s *domainSpec) { s.Name = d.text(f) }},
		{"type", strings.Join(topology.DomainTypes(), ", "), func(d *decoder, f yamltext.Field, s *domainSpec) { s.Type = d.choice(f, topology.DomainTypes()...) }},
		{"parent", "fault domain that contains it", func(d *decoder, f yamltext.Field, s *domainSpec) { s.Parent = new(d.text(f)) }},
		{"description", "any text", func(d *decoder, f yamltext.Field, s *domainSpec) { s.Description = new(d.text(f)) }},
		{"location", "where it is", func(d *decoder, f yamltext.Field, s *domainSpec) { s.Location = new(d.text(f)) }},
	}
}

func decodeRules(d *decoder, f yamltext.Field, m *Manifest) {
	d.declares = true
	for _, n := range d.list(f) {
		r := &ruleSpec{object: object{noun: ruleNoun, file: d.file, line: n.Line}}
		m.Rules = append(m.Rules, decodeFields(d, n, "an affinity rule", ruleFields(), r))
	}
}

func decodeDomains(d *decoder, f yamltext.Field, m *Manifest) {
	d.declares = true
	for _, n := range d.list(f) {
		s := &domainSpec{object: object{noun: domainNoun, file: d.file, line: n.Line}}
		m.Domains = append(m.Domains, decodeFields(d, n, "a fault domain", domainFields(), s))
	}
}

// choice decodes one of several words, ignoring case, and returns it as it is listed.
func (d *decoder) choice(f yamltext.Field, words ...string) string {
	text := d.text(f)
	if i := slices.IndexFunc(words, func(word string) bool { return strings.EqualFold(word, text) }); i >= 0 {
		return words[i]
	}
	d.errorf(f.Line, "%s %q: allowed: %s", f.Key, text, strings.Join(words, ", "))
	return ""
}

// topology plans the fault domains and affinity rules. The domains come first and change at once,
// and the rules are in place before any group starts.
func (p *planner) topology(m *Manifest) {
	if len(m.Rules)+len(m.Domains) == 0 {
		return
	}
	now := read(&p.failure, func() (*topology.Config, error) { return ops.Topology(p.c) })
	if p.failure.err != nil {
		return
	}
	p.at = ""
	p.domains(m.Domains, now)
	for _, r := range m.Rules {
		now = p.rule(r, now)
	}
}

// findGroup is a topology.GroupFinder for the cluster as it is when the plan is done.
func (p *planner) findGroup(name string) string {
	if g := p.groups[fold(name)]; g != nil {
		return cmp.Or(p.now.groupNames[fold(name)], g.Name)
	}
	return p.now.groupNames[fold(name)]
}

func topologyStep(exists bool, noun, name, detail string, change *topology.Change) Step {
	action := "create"
	if exists {
		action = "update"
	}
	return Step{
		Action: action, Kind: noun, Name: name, Description: fmt.Sprintf("%s %s %q: %s", action, noun, name, detail),
		do: func(c *client.Client) error { return ops.ChangeTopology(c, change) },
	}
}

// rule plans one rule, and returns the configuration after its step.
func (p *planner) rule(r *ruleSpec, now *topology.Config) *topology.Config {
	e := topology.RuleEdit{Verb: topology.Put, Name: r.Name, Enabled: r.Enabled, Soft: r.Soft}
	e.Type, _ = topology.ParseRuleType(r.Type) // 0 if it is absent
	if r.Groups != nil {
		e.Groups = &r.Groups
	}
	change := &topology.Change{Rules: []topology.RuleEdit{e}}
	next, err := now.Apply(change, p.findGroup)
	if err != nil {
		p.of(&r.object, "%v", err)
		return now
	}
	have, want := now.Rule(r.Name), ruleSettings(next.Rule(r.Name))
	if have == nil || !maps.Equal(ruleSettings(have), want) {
		detail := fmt.Sprintf("%s, enabled=%s, soft=%s, groups: %s", want["type"], want["enabled"], want["soft"], cmp.Or(want["groups"], "none"))
		p.add(phaseOrder, topologyStep(have != nil, ruleNoun, r.Name, detail, change))
	}
	return next
}

// ruleSettings returns the settings of a rule as texts, by their keys in a manifest.
func ruleSettings(r *topology.Rule) map[string]string {
	return map[string]string{
		"type": r.Type.String(), "enabled": fmt.Sprint(r.Enabled), "soft": fmt.Sprint(r.Soft),
		"groups": strings.Join(slices.Sorted(slices.Values(r.Groups)), ", "),
	}
}

// domains plans the fault domains. All steps send the same change, which can be repeated. So the
// first makes all of it, and no half-built tree makes a rule move groups.
func (p *planner) domains(specs []*domainSpec, now *topology.Config) {
	change := &topology.Change{}
	for _, s := range specs {
		e := topology.DomainEdit{Verb: topology.Put, Name: s.Name, Parent: s.Parent, Description: s.Description, Location: s.Location}
		e.Type, _ = topology.ParseDomainType(s.Type) // 0 if it is absent
		change.Domains = append(change.Domains, e)
	}
	next, err := now.Apply(change, p.findGroup)
	if err != nil {
		refusal, ok := errors.AsType[*topology.DomainError](err)
		blamed := slices.IndexFunc(specs, func(s *domainSpec) bool { return ok && fold(s.Name) == fold(refusal.Domain) })
		s := specs[max(blamed, 0)]
		p.problems.add(s.file, s.line, "%v", err)
		return
	}
	for _, s := range specs {
		if have, want := now.Domain(s.Name), next.Domain(s.Name); have == nil || *have != *want {
			detail := fmt.Sprintf("%s, parent=%q, location=%q, description=%q", want.Type, want.Parent, want.Location, want.Description)
			p.add(phaseOrder, topologyStep(have != nil, domainNoun, s.Name, detail, change))
		}
	}
}

// readTopology returns an empty configuration for a server that has none to offer.
func readTopology(c *client.Client) (*topology.Config, error) {
	config, err := ops.Topology(c)
	if errors.Is(err, ops.ErrNoTopology) {
		return &topology.Config{}, nil
	}
	return config, err
}

// declareRules adds rules to a manifest.
func (m *Manifest) declareRules(rules []topology.Rule) {
	for _, r := range rules {
		spec := &ruleSpec{object: object{Name: r.Name, noun: ruleNoun}, Type: r.Type.String(), Enabled: &r.Enabled, Soft: &r.Soft, Groups: r.Groups}
		m.Rules = append(m.Rules, spec)
	}
}

// declareDomains adds fault domains to a manifest. It leaves out the nodes that have no place.
func (m *Manifest) declareDomains(domains []topology.Domain) {
	unlessEmpty := func(text string) *string {
		if text == "" {
			return nil
		}
		return &text
	}
	for _, d := range domains {
		if d.Type != topology.Node || d.Parent+d.Location != "" {
			m.Domains = append(m.Domains, &domainSpec{
				object: object{Name: d.Name}, Type: d.Type.String(),
				Parent: unlessEmpty(d.Parent), Description: unlessEmpty(d.Description), Location: unlessEmpty(d.Location),
			})
		}
	}
}

// readRules reads the affinity rules of a saved registry.
func (r *registryReader) readRules(top *objectKey) {
	for _, k := range r.container(top.subKey("AffinityRules"), ruleNoun, "Name").keys {
		rule := topology.Rule{
			Name: k.Name, Type: topology.RuleType(k.number("RuleType", 0)), Groups: k.names("Groups", r.groupKeys),
			Enabled: k.number("Enabled", 1) != 0, Soft: k.number("SoftAntiAffinity", 0) != 0,
		}
		if _, err := topology.ParseRuleType(rule.Type.String()); err != nil {
			k.notef("left out: %v", err)
			continue
		}
		r.rules = append(r.rules, rule)
	}
	(&topology.Config{Rules: r.rules}).Sort()
}

// declareRules puts the restored groups back into their rules, and recreates deleted rules.
func (r *restorer) declareRules(restored map[string]bool) {
	now := topology.Config{Rules: r.now.rules}
	for _, saved := range r.saved.rules {
		back := slices.DeleteFunc(slices.Clone(saved.Groups), func(g string) bool { return !restored[fold(g)] })
		switch have := now.Rule(saved.Name); {
		case len(back) == 0:
		case have != nil:
			r.manifest.Rules = append(r.manifest.Rules, &ruleSpec{object: object{Name: have.Name, noun: ruleNoun}, Groups: slices.Concat(have.Groups, back)})
		default:
			saved.Groups = slices.DeleteFunc(slices.Clone(saved.Groups), func(g string) bool { return !restored[fold(g)] && r.groups[fold(g)] == nil })
			r.manifest.declareRules([]topology.Rule{saved})
		}
	}
}
