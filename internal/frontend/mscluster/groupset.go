package mscluster

import (
	"errors"
	"fmt"
	"slices"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/internal/api/bulk"
	"clusd/internal/api/proptable"
	"clusd/internal/winproto/cim"
	"clusd/opnums/admin"
	"clusd/opnums/property"
	"clusd/opnums/proplist"
)

// Control codes that list the members and providers of group sets and groups.
const (
	getSetGroups      = 0x08002d71
	getSetProviders   = 0x08002d79
	getProviderGroups = 0x08002d7d
	getProviderSets   = 0x08002d81
)

func groupSetTables() []*table {
	t := objectTable("MSCluster_GroupSet", schema.ClassGroupSet)
	t.properties = &commonProperties{renamed: map[string]string{"StartupDelayTrigger": "StartupSetting"}, adjust: setNewerNames}
	t.columns = []column{
		stringsColumn("GroupNames", getSetGroups),
		stringsColumn("ProviderNames", getSetProviders),
		effectiveColumn("StartupDelayTrigger", "StartupSetting"),
		effectiveColumn("StartupCount", "StartupCount"),
		columns("ClusterNodeObjectReturnedFrom", func(c *call, _ row) (values, error) { return values{c.NodeName()}, nil }),
		constants("NodeDomainInfo", nil),
	}
	t.methods = map[string]method{
		"CreateSet":              changes(createSet),
		"SetSet":                 changes(setSet),
		"Remove":                 onSelf((*admin.Session).DeleteGroupSet),
		"AddGroupToSet":          changes(addGroupToSet),
		"AddGroupToSetEx":        changes(addGroupToSet),
		"RemoveGroupFromSet":     withObject(schema.ClassGroup, "Group", (*admin.Session).LeaveGroupSet),
		"AddSetProvider":         withObject(schema.ClassGroupSet, "Provider", (*admin.Session).AddGroupSetDependency),
		"RemoveSetProvider":      withObject(schema.ClassGroupSet, "Provider", (*admin.Session).RemoveProvider),
		"AddProviderForGroup":    groupProvider((*admin.Session).AddGroupDependency, (*admin.Session).AddGroupDependencyOnSet),
		"RemoveProviderForGroup": groupProvider((*admin.Session).RemoveProvider, (*admin.Session).RemoveGroupDependencyOnSet),
		"GetSetFrom":             reads(getSetFrom),
		"GetGroups":              reads(getGroups),
	}
	return []*table{t}
}

// override returns the name of the stored property that overrides the named one, or "".
func (c *call) override(set row, name string) (newer string, err error) {
	if newer = proptable.SetOverride(name); newer == "" {
		return "", nil
	}
	err = c.View(func(tx *registry.Tx) error {
		_, failed := tx.Value(set.Key, newer)
		return failed
	})
	if errors.Is(err, registry.ErrNotFound) {
		return "", nil
	}
	return newer, err
}

// effectiveColumn returns a column with the value of a property, or of the one that overrides it.
func effectiveColumn(name, common string) column {
	return columns(name, func(c *call, set row) (values, error) {
		newer, err := c.override(set, common)
		if err != nil {
			return nil, err
		}
		list, err := c.AllProperties(set.Object, property.Common)
		for _, p := range list {
			if p.Name == newer || newer == "" && p.Name == common {
				return values{decode(p.Values[0], cim.Uint32)}, err
			}
		}
		return nil, err
	})
}

// setNewerNames adds the overriding properties to a change, which would otherwise have no effect.
func setNewerNames(c *call, set row, list []proplist.Property) ([]proplist.Property, error) {
	for _, p := range list {
		newer, err := c.override(set, p.Name)
		if err != nil {
			return nil, err
		}
		if newer != "" {
			list = append(list, proplist.Property{Name: newer, Values: p.Values})
		}
	}
	return list, nil
}

func setSet(m *invocation) error {
	change := m.in.Project(m.self.table.class)
	if setting := m.in.Get("StartupSetting"); setting != nil {
		change.Values[change.Class.Index("StartupDelayTrigger")] = setting
	}
	return m.store(m.self, change)
}

// findAll finds the objects that an argument lists.
func (m *invocation) findAll(class schema.Class, parameter string) (list []admin.Object, err error) {
	for _, name := range arg[[]string](m, parameter) {
		o, failed := m.find(class, name)
		if failed != nil {
			return nil, failed
		}
		if !slices.Contains(list, o) {
			list = append(list, o)
		}
	}
	return list, nil
}

// createSet creates a set with groups and providers.
func createSet(m *invocation) error {
	groups, err := m.findAll(schema.ClassGroup, "Group")
	if err != nil {
		return err
	}
	needs, err := m.findAll(schema.ClassGroupSet, "Provider")
	if err != nil {
		return err
	}
	set := bulk.Object{Ref: bulk.Ref{Class: bulk.ClassSet, Name: arg[string](m, "Name")}}
	for _, g := range groups {
		set.Groups = append(set.Groups, g.ID)
	}
	for _, provider := range needs {
		set.Dependencies = append(set.Dependencies, []string{provider.ID})
	}
	sets, err := m.CreateObjects([]bulk.Object{set})
	if err != nil {
		return err
	}
	m.readBack(func() error {
		created, failed := m.instance(m.self.table.adopt(objectRows(sets[0]))[0])
		if failed != nil {
			return failed
		}
		return m.out.Set("CreatedSet", created)
	})
	return nil
}

func addGroupToSet(m *invocation) error {
	group, err := m.object(schema.ClassGroup, "Group")
	if err != nil {
		return err
	}
	var domains *admin.Domains
	if m.in.Get("FaultDomain") != nil || m.in.Get("UpdateDomain") != nil {
		domains = &admin.Domains{Fault: arg[uint32](m, "FaultDomain"), Update: arg[uint32](m, "UpdateDomain")}
	}
	return m.AddToGroupSet(m.self.Object, group, domains)
}

// groupProvider returns a method that changes the dependency of Group on the group ProviderGroup
// or on the set Provider.
func groupProvider(onGroup, onSet func(s *admin.Session, group, provider admin.Object) error) method {
	return changes(func(m *invocation) error {
		class, parameter, change := schema.ClassGroup, "ProviderGroup", onGroup
		if arg[string](m, "Provider") != "" {
			if arg[string](m, parameter) != "" {
				return cim.Errorf(cim.InvalidMethodParameters, "give either ProviderGroup or Provider")
			}
			class, parameter, change = schema.ClassGroupSet, "Provider", onSet
		}
		group, err := m.object(schema.ClassGroup, "Group")
		if err != nil {
			return err
		}
		provider, err := m.object(class, parameter)
		if err != nil {
			return err
		}
		return change(m.Session, group, provider)
	})
}

// criterion selects objects by their relation to the object that an argument names.
type criterion struct {
	parameter string
	class     schema.Class // of the named object
	code      uint32       // lists the names of related objects
	reverse   bool         // the code is sent to each candidate, and must list the named object
}

// matching returns the objects of a class that meet all criteria whose arguments are given.
func (m *invocation) matching(class schema.Class, criteria ...criterion) ([]admin.Named, error) {
	list, err := m.List(class)
	for _, k := range criteria {
		name := arg[string](m, k.parameter)
		if name == "" || err != nil {
			continue
		}
		var given admin.Named
		if given, err = m.Find(k.class, name); err != nil {
			return nil, fmt.Errorf("find %.200q: %w", name, err)
		}
		var related []string
		if !k.reverse {
			related, err = m.strings(given.Object, k.code)
		}
		list = slices.DeleteFunc(list, func(o admin.Named) bool {
			if !k.reverse || err != nil {
				return !slices.Contains(related, o.Name)
			}
			related, err = m.strings(o.Object, k.code)
			return !slices.Contains(related, given.Name)
		})
	}
	return list, err
}

// getSetFrom returns the sets that contain ContainedGroup, that the set Name or the group
// DependentGroup depends on, or that depend on the set Provider.
func getSetFrom(m *invocation) error {
	sets, err := m.matching(schema.ClassGroupSet,
		criterion{"ContainedGroup", schema.ClassGroup, getSetGroups, true},
		criterion{"Name", schema.ClassGroupSet, getSetProviders, false},
		criterion{"Provider", schema.ClassGroupSet, getSetProviders, true},
		criterion{"DependentGroup", schema.ClassGroup, getProviderSets, false})
	if err != nil {
		return err
	}
	list, err := m.instances(m.self.table.adopt(objectRows(sets...)))
	if err != nil {
		return err
	}
	return m.out.Set("Sets", list)
}

// getGroups returns the groups that DependentGroup depends on, or that depend on ProviderGroup.
func getGroups(m *invocation) error {
	groups, err := m.matching(schema.ClassGroup,
		criterion{"DependentGroup", schema.ClassGroup, getProviderGroups, false},
		criterion{"ProviderGroup", schema.ClassGroup, getProviderGroups, true})
	names := make([]string, len(groups))
	for i, g := range groups {
		names[i] = g.Name
	}
	return errors.Join(err, m.out.Set("Groups", names))
}
