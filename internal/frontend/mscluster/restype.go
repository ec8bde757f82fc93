package mscluster

import (
	"cmp"
	"encoding/binary"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/opnums/admin"
	"clusd/opnums/proplist"
)

const resourceTypeClass = "MSCluster_ResourceType"

func resourceTypeTables() []*table {
	ofType := func(s *admin.Session, t admin.Object, kind uint32) (admin.Enumeration, error) {
		return s.EnumOfType(t.ID, kind)
	}
	hosts := enumerated(schema.ClassNode, ofType, admin.EnumHosts)
	types := objectTable(resourceTypeClass, schema.ClassResourceType)
	types.properties.renamed = map[string]string{"DisplayName": schema.ValName}
	types.columns = []column{privateColumn(), traitsColumn(), numberColumn("Flags", getFlags)}
	types.methods = map[string]method{
		"CreateResourceType":         changes(createResourceType),
		"DeleteResourceType":         changes(func(m *invocation) error { return m.DeleteResourceType(m.self.ID) }),
		"GetPossibleOwners":          listsNames(hosts),
		"ExecuteResourceTypeControl": executeControl(),
	}
	return []*table{
		types,
		ofCluster("MSCluster_ClusterToResourceType", resourceTypeClass),
		link("MSCluster_ResourceTypeToPossibleOwner", hosts, nil),
		link("MSCluster_ResourceTypeToResource", enumerated(schema.ClassResource, ofType, admin.EnumInstances),
			func(c *call, r row) ([]row, error) { return c.lookup(types, "Name", r.Type) }),
	}
}

func createResourceType(m *invocation) error {
	const looksAlive, isAlive = 5000, 60000 // Windows' default intervals, in milliseconds
	name := arg[string](m, "Name")
	return m.CreateResourceType(admin.ResourceType{
		Name: name, DisplayName: cmp.Or(arg[string](m, "DisplayName"), name), DLLName: arg[string](m, "DLLName"),
		LooksAlive: cmp.Or(arg[uint32](m, "LooksAlivePollInterval"), looksAlive),
		IsAlive:    cmp.Or(arg[uint32](m, "IsAlivePollInterval"), isAlive),
	})
}

// traits are what a resource type and all its resources have in common.
type traits struct {
	characteristics, class, subclass uint32
	requiredTypes                    []string
	requiredClasses                  []uint32
}

type traitsKey string

// traits returns the traits of a resource or a resource type.
func (c *call) traits(r row) (traits, error) {
	const getClassInfo, getRequiredDependencies = 0x0d, 0x11
	return cached(c, traitsKey(cmp.Or(r.Type, r.ID)), func() (t traits, err error) {
		if t.characteristics, err = c.number(r.Object, getCharacteristics); err != nil {
			return t, err
		}
		info, err := c.control(r.Object, getClassInfo, nil)
		if err != nil {
			return t, err
		}
		t.class, t.subclass = binary.LittleEndian.Uint32(info), binary.LittleEndian.Uint32(info[4:])
		out, err := c.control(r.Object, getRequiredDependencies, nil)
		if err != nil {
			return t, err
		}
		required, err := proplist.ParseValues(out)
		t.requiredTypes, t.requiredClasses = []string{}, []uint32{}
		for _, v := range required {
			if v.Syntax == proplist.SyntaxResClass {
				t.requiredClasses = append(t.requiredClasses, binary.LittleEndian.Uint32(v.Data))
			} else {
				t.requiredTypes = append(t.requiredTypes, registry.DecodeSZ(v.Data))
			}
		}
		return t, err
	})
}

func traitsColumn() column {
	const quorum, deleteRequiresAllNodes, localQuorum = 1, 2, 4 // CLUS_CHARACTERISTICS
	return columns("Characteristics QuorumCapable DeleteRequiresAllNodes LocalQuorumCapable "+
		"ResourceClass RequiredDependencyTypes RequiredDependencyClasses", func(c *call, r row) (values, error) {
		t, err := c.traits(r)
		has := func(bit uint32) bool { return t.characteristics&bit != 0 }
		return values{
			t.characteristics, has(quorum), has(deleteRequiresAllNodes), has(localQuorum),
			t.class, t.requiredTypes, t.requiredClasses,
		}, err
	})
}
