package mscluster

import (
	"errors"

	"clusd/internal/api/topology"
	"clusd/internal/winproto/cim"
	"clusd/opnums/win32"
)

// topologyKey is the key of the affinity rules and fault domains in the cache of a call.
type topologyKey struct{}

func (c *call) topology() (*topology.Config, error) { return cached(c, topologyKey{}, c.Topology) }

// changeTopology makes a change. It reports a missing rule or domain as cim.NotFound.
func (c *call) changeTopology(change topology.Change) error {
	err := c.ChangeTopology(change)
	if errors.Is(err, win32.ErrFileNotFound) {
		return &cim.Error{Status: cim.NotFound, Win32: uint32(win32.ErrFileNotFound), Message: err.Error(), Err: err}
	}
	return err
}

// setFound sets an output parameter to the row that find returns. It stays null without one.
func (m *invocation) setFound(parameter string, find func(*topology.Config) []row) error {
	config, err := m.topology()
	if err != nil {
		return err
	}
	list, err := m.instances(m.self.table.adopt(find(config)))
	if err != nil || len(list) == 0 {
		return err
	}
	return m.out.Set(parameter, list[0])
}

// returnFound is setFound for a method that has changed the cluster, and so has no snapshot. The
// parameter stays null if the object cannot be read.
func (m *invocation) returnFound(parameter string, find func(*topology.Config) []row) {
	m.readBack(func() error { return m.setFound(parameter, find) })
}

// optional returns an argument, or nil if it is null.
func optional[T any](m *invocation, name string) *T {
	if v, ok := m.in.Get(name).(T); ok {
		return &v
	}
	return nil
}

func affinityTables() []*table {
	rules := &table{
		name: "MSCluster_AffinityRule",
		list: func(c *call) ([]row, error) {
			config, err := c.topology()
			if err != nil {
				return nil, err
			}
			return ruleRows(config.Rules...), nil
		},
		columns: []column{columns("RuleType Enabled SoftAntiAffinity Groups", func(_ *call, r row) (values, error) {
			rule, bit := r.data.(topology.Rule), map[bool]uint32{true: 1}
			return values{uint32(rule.Type), bit[rule.Enabled], bit[rule.Soft], rule.Groups}, nil
		})},
		methods: map[string]method{
			"CreateAffinityRule":          changes(createRule),
			"SetAffinityRule":             editsRule(setRule),
			"AddGroupToAffinityRule":      editsRule(func(m *invocation, e *topology.RuleEdit) { e.Add = arg[[]string](m, "Groups") }),
			"RemoveGroupFromAffinityRule": editsRule(func(m *invocation, e *topology.RuleEdit) { e.Remove = arg[[]string](m, "Groups") }),
			"RemoveAffinityRule":          editsRule(func(_ *invocation, e *topology.RuleEdit) { e.Verb = topology.Delete }),
		},
	}
	return []*table{rules, faultDomainTable()}
}

func ruleRows(rules ...topology.Rule) []row {
	rows := make([]row, len(rules))
	for i, r := range rules {
		rows[i] = row{keys: []string{r.Name}, data: r}
	}
	return rows
}

// editsRule returns a method that applies the edit that fill describes to its instance.
func editsRule(fill func(*invocation, *topology.RuleEdit)) method {
	return changes(func(m *invocation) error {
		e := topology.RuleEdit{Verb: topology.Update, Name: m.self.keys[0]}
		fill(m, &e)
		return m.changeTopology(topology.Change{Rules: []topology.RuleEdit{e}})
	})
}

func setRule(m *invocation, e *topology.RuleEdit) {
	flag := func(name string) *bool {
		if n := optional[uint32](m, name); n != nil {
			return new(*n != 0)
		}
		return nil
	}
	e.Type, e.Enabled, e.Soft = topology.RuleType(arg[uint32](m, "RuleType")), flag("Enabled"), flag("SoftAntiAffinity")
}

func createRule(m *invocation) error {
	e := topology.RuleEdit{Verb: topology.Create, Name: arg[string](m, "Name"), Type: topology.RuleType(arg[uint32](m, "RuleType"))}
	if err := m.changeTopology(topology.Change{Rules: []topology.RuleEdit{e}}); err != nil {
		return err
	}
	m.returnFound("CreatedAffinityRule", func(c *topology.Config) []row {
		if r := c.Rule(e.Name); r != nil {
			return ruleRows(*r)
		}
		return nil
	})
	return nil
}
