package httpapi

import (
	"cmp"

	"clusd/clusdb/registry"
	"clusd/internal/api/reason"
	"clusd/internal/api/topology"
	"clusd/internal/frontend/httpapi/state"
	"clusd/opnums/win32"
)

var (
	ruleItem      = topologyItem(pickRule)
	domainItem    = topologyItem(pickDomain)
	domainXMLItem = topologyItem(func(all *topology.Config, _ string) (any, error) { return domainXML{all.XML()}, nil })
)

func topologyRoutes() []route {
	return []route{
		reads("GET /affinity-rules", "listAffinityRules", listAffinityRules),
		creates("POST /affinity-rules", "createAffinityRule", createAffinityRule).rehearsable(),
		ruleItem.reads("GET /affinity-rules/{id}", "getAffinityRule"),
		ruleItem.changes("PATCH /affinity-rules/{id}", "updateAffinityRule", updateAffinityRule).withBody(),
		ruleItem.changes("DELETE /affinity-rules/{id}", "deleteAffinityRule", deleteAffinityRule),
		reads("GET /fault-domains", "listFaultDomains", listFaultDomains),
		creates("POST /fault-domains", "createFaultDomain", createFaultDomain).rehearsable(),
		domainItem.reads("GET /fault-domains/{id}", "getFaultDomain"),
		domainItem.changes("PATCH /fault-domains/{id}", "updateFaultDomain", updateFaultDomain).withBody(),
		domainItem.changes("DELETE /fault-domains/{id}", "deleteFaultDomain", deleteFaultDomain),
		domainXMLItem.reads("GET /fault-domain-xml", "exportFaultDomains"),
		domainXMLItem.changes("PUT /fault-domain-xml", "importFaultDomains", importFaultDomains).withBody(),
	}
}

// topologyItem returns the item that pick selects. Its ETag covers only its own stored settings.
func topologyItem(pick func(all *topology.Config, name string) (any, error)) item {
	return item{
		tag: func(c *call, tx *registry.Tx, name string) (string, error) {
			all, err := c.StoredTopology(tx)
			if err != nil {
				return "", err
			}
			v, err := pick(all, name)
			if err != nil {
				return "", err
			}
			return state.ValueTag(v)
		},
		read: func(c *call, name string) (any, error) {
			all, err := c.Topology()
			if err != nil {
				return nil, err
			}
			return pick(all, name)
		},
	}
}

// affinityRule is the schema AffinityRule.
type affinityRule struct {
	topology.Rule
	Type string `json:"type"`
}

func affinityRules(rules ...topology.Rule) []affinityRule {
	list := make([]affinityRule, len(rules))
	for i, r := range rules {
		r.Groups = append([]string{}, r.Groups...)
		list[i] = affinityRule{r, r.Type.String()}
	}
	return list
}

func pickRule(all *topology.Config, name string) (any, error) {
	r := all.Rule(name)
	if r == nil {
		return nil, reason.Errorf(win32.ErrFileNotFound, "there is no affinity rule %.100q", name)
	}
	return affinityRules(*r)[0], nil
}

func listAffinityRules(c *call) (any, error) {
	all, err := c.Topology()
	if err != nil {
		return nil, err
	}
	return affinityRules(all.Rules...), nil
}

// ruleSettings is what the schemas NewAffinityRule and AffinityRuleChange share.
type ruleSettings struct {
	Type          *string
	Enabled, Soft *bool
	Groups        *[]string
}

// store completes an edit, makes it, and answers with the rule.
func (in *ruleSettings) store(c *call, e topology.RuleEdit) (_ any, err error) {
	if in.Type != nil {
		if e.Type, err = topology.ParseRuleType(*in.Type); err != nil {
			return nil, err
		}
	}
	e.Enabled, e.Soft, e.Groups = in.Enabled, in.Soft, in.Groups
	return ruleItem.after(c, e.Name, c.ChangeTopology(topology.Change{Rules: []topology.RuleEdit{e}}))
}

func createAffinityRule(c *call) (any, error) {
	var in struct {
		Name string
		ruleSettings
	}
	if err := c.decode(&in); err != nil {
		return nil, err
	}
	c.mention(in.Name)
	return in.store(c, topology.RuleEdit{Verb: topology.Create, Name: in.Name})
}

func updateAffinityRule(c *call) (any, error) {
	var in struct {
		AddGroups, RemoveGroups []string
		ruleSettings
	}
	if err := c.decode(&in); err != nil {
		return nil, err
	}
	return in.store(c, topology.RuleEdit{Verb: topology.Update, Name: c.pathName(), Add: in.AddGroups, Remove: in.RemoveGroups})
}

func deleteAffinityRule(c *call) (any, error) {
	return nil, c.ChangeTopology(topology.Change{Rules: []topology.RuleEdit{{Verb: topology.Delete, Name: c.pathName()}}})
}

// faultDomain is the schema FaultDomain.
type faultDomain struct {
	topology.Domain
	Type string `json:"type"`
}

func pickDomain(all *topology.Config, name string) (any, error) {
	d := all.Domain(name)
	if d == nil {
		return nil, reason.Errorf(win32.ErrFileNotFound, "there is no fault domain %.100q", name)
	}
	return faultDomain{*d, d.Type.String()}, nil
}

func listFaultDomains(c *call) (any, error) {
	all, err := c.Topology()
	if err != nil {
		return nil, err
	}
	list := make([]faultDomain, len(all.Domains))
	for i, d := range all.Domains {
		list[i] = faultDomain{d, d.Type.String()}
	}
	return list, nil
}

// domainSettings is what the schemas NewFaultDomain and FaultDomainChange share.
type domainSettings struct{ Parent, Description, Location *string }

// store completes an edit, makes it, and answers with the fault domain.
func (in *domainSettings) store(c *call, e topology.DomainEdit) (any, error) {
	e.Parent, e.Description, e.Location = in.Parent, in.Description, in.Location
	return domainItem.after(c, cmp.Or(e.NewName, e.Name), c.ChangeTopology(topology.Change{Domains: []topology.DomainEdit{e}}))
}

func createFaultDomain(c *call) (any, error) {
	var in struct {
		Name, Type string
		domainSettings
	}
	if err := c.decode(&in); err != nil {
		return nil, err
	}
	c.mention(in.Name)
	kind, err := topology.ParseDomainType(in.Type)
	if err != nil {
		return nil, err
	}
	return in.store(c, topology.DomainEdit{Verb: topology.Create, Name: in.Name, Type: kind})
}

func updateFaultDomain(c *call) (any, error) {
	var in struct {
		Name *string
		domainSettings
	}
	if err := c.decode(&in); err != nil {
		return nil, err
	}
	e := topology.DomainEdit{Verb: topology.Update, Name: c.pathName()}
	if in.Name != nil {
		if e.NewName = *in.Name; e.NewName == "" {
			return nil, invalid("the new name is empty")
		}
	}
	return in.store(c, e)
}

func deleteFaultDomain(c *call) (any, error) {
	return nil, c.ChangeTopology(topology.Change{Domains: []topology.DomainEdit{{Verb: topology.Delete, Name: c.pathName()}}})
}

// domainXML is the schema FaultDomainXML.
type domainXML struct {
	XML string `json:"xml"`
}

func importFaultDomains(c *call) (any, error) {
	var in domainXML
	if err := c.decodeAtMost(&in, topology.MaxBytes); err != nil {
		return nil, err
	}
	change, err := topology.ParseXML(in.XML)
	if err != nil {
		return nil, err
	}
	return domainXMLItem.after(c, "", c.ChangeTopology(*change))
}
