package mscluster

import "clusd/internal/api/topology"

// faultDomainTable has methods with the parameter Flags, for which Microsoft documents no values.
func faultDomainTable() *table {
	return &table{
		name: "MSCluster_FaultDomain",
		list: func(c *call) ([]row, error) {
			config, err := c.topology()
			if err != nil {
				return nil, err
			}
			return domainRows(config.Domains...), nil
		},
		columns: []column{columns("Name Type Description Location", func(_ *call, r row) (values, error) {
			d := r.data.(topology.Domain)
			return values{d.Name, uint32(d.Type), d.Description, d.Location}, nil
		})},
		methods: map[string]method{
			"CreateFaultDomain": changes(createDomain),
			"SetFaultDomain": editsDomain(func(m *invocation, e *topology.DomainEdit) {
				e.NewName = arg[string](m, "NewName")
				setDomain(m, e)
			}),
			"MoveFaultDomain":   editsDomain(func(m *invocation, e *topology.DomainEdit) { e.Parent = new(arg[string](m, "FaultDomain")) }),
			"RemoveFaultDomain": editsDomain(func(_ *invocation, e *topology.DomainEdit) { e.Verb = topology.Delete }),
			"GetParent":         reads(getParent),
			"GetChildren":       reads(getChildren),
			"GetFaultDomainXML": reads(getDomainXML),
			"SetFaultDomainXML": changes(setDomainXML),
		},
	}
}

func domainRows(domains ...topology.Domain) []row {
	rows := make([]row, len(domains))
	for i, d := range domains {
		rows[i] = row{keys: []string{d.ID}, data: d}
	}
	return rows
}

// domainNamed returns a function that finds the row of a domain.
func domainNamed(name string) func(*topology.Config) []row {
	return func(c *topology.Config) []row {
		if d := c.Domain(name); d != nil {
			return domainRows(*d)
		}
		return nil
	}
}

// editsDomain returns a method that applies the edit that fill describes to its instance.
func editsDomain(fill func(*invocation, *topology.DomainEdit)) method {
	return changes(func(m *invocation) error {
		e := topology.DomainEdit{Verb: topology.Update, Name: m.self.keys[0]}
		fill(m, &e)
		return m.changeTopology(topology.Change{Domains: []topology.DomainEdit{e}})
	})
}

// setDomain reads the settings of a domain. The parameter FaultDomain names its parent.
func setDomain(m *invocation, e *topology.DomainEdit) {
	e.Parent, e.Description, e.Location = optional[string](m, "FaultDomain"), optional[string](m, "Description"), optional[string](m, "Location")
}

func createDomain(m *invocation) error {
	e := topology.DomainEdit{Verb: topology.Create, Name: arg[string](m, "Name"), Type: topology.DomainType(arg[uint32](m, "FaultDomainType"))}
	setDomain(m, &e)
	if err := m.changeTopology(topology.Change{Domains: []topology.DomainEdit{e}}); err != nil {
		return err
	}
	m.returnFound("CreatedFaultDomain", domainNamed(e.Name))
	return nil
}

func getParent(m *invocation) error {
	return m.setFound("Parent", domainNamed(m.self.data.(topology.Domain).Parent))
}

func getChildren(m *invocation) error {
	config, err := m.topology()
	if err != nil {
		return err
	}
	self := m.self.data.(topology.Domain)
	list, err := m.instances(m.self.table.adopt(domainRows(config.Children(&self)...)))
	if err != nil {
		return err
	}
	return m.out.Set("Children", list)
}

func getDomainXML(m *invocation) error {
	config, err := m.topology()
	if err != nil {
		return err
	}
	return m.out.Set("XML", config.XML())
}

func setDomainXML(m *invocation) error {
	change, err := topology.ParseXML(arg[string](m, "XML"))
	if err != nil {
		return err
	}
	return m.changeTopology(*change)
}
