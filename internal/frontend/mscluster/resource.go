package mscluster

import (
	"errors"

	"clusd/clusdb/schema"
	"clusd/internal/api/health"
	"clusd/opnums/admin"
	"clusd/opnums/win32"
)

const resourceClass = "MSCluster_Resource"

// Control codes of resources.
const (
	getRegistryCheckpoints   = 0x010000a9
	getCryptoCheckpoints     = 0x010000b5
	addRegistryCheckpoint    = 0x014000a2
	deleteRegistryCheckpoint = 0x014000a6
	addCryptoCheckpoint      = 0x014000ae
	deleteCryptoCheckpoint   = 0x014000b2
	renewLease               = 0x014001be
	releaseLease             = 0x014001c2
)

func resourceTables() []*table {
	return append(resourceTypeTables(),
		resourceTable(),
		ofCluster("MSCluster_ClusterToResource", resourceClass),
		link("MSCluster_NodeToActiveResource", hostedResources, byProperty(schema.ClassNode, "OwnerNode")),
		link("MSCluster_ResourceToPossibleOwner", possibleOwners, nil),
		// Antecedent is the resource and Dependent is its provider, despite the names.
		link("MSCluster_ResourceToDependentResource", providers,
			enumerated(schema.ClassResource, (*admin.Session).EnumOfResource, admin.EnumDependents)),
	)
}

func resourceTable() *table {
	t := objectTable(resourceClass, schema.ClassResource)
	t.columns = []column{
		idColumn(),
		privateColumn(),
		traitsColumn(),
		columns("Type", func(_ *call, r row) (values, error) { return values{r.Type}, nil }),
		columns("Subclass", func(c *call, r row) (values, error) {
			known, err := c.traits(r)
			return values{known.subclass}, err
		}),
		columns("State OwnerGroup OwnerNode", readResourceState),
		columns("Flags CoreResource", func(c *call, r row) (values, error) {
			flags, err := c.number(r.Object, getFlags)
			return values{flags, flags&schema.FlagCore != 0}, err
		}),
		constants("IsClusterSharedVolume", false),
		stringsColumn("RegistryCheckpoints", getRegistryCheckpoints),
		stringsColumn("CryptoCheckpoints", getCryptoCheckpoints),
	}
	online := transition(func(m *invocation, a admin.Action) error { return m.OnlineResource(m.self.Object, a) }, reaches(health.GoalOnline))
	offline := guestTransition(func(m *invocation, a admin.Action) error { return m.OfflineResource(m.self.Object, a) }, reaches(health.GoalOffline))
	t.methods = map[string]method{
		"BringOnline": online, "TakeOffline": offline, "TakeOfflineParams": offline,
		"CreateResource":   changes(createResource),
		"DeleteResource":   onSelf((*admin.Session).DeleteResource),
		"FailResource":     changes(func(m *invocation) error { return accepted(m.FailResource(m.self.Object)) }),
		"Rename":           changes(rename),
		"MoveToNewGroup":   withObject(schema.ClassGroup, "Group", (*admin.Session).MoveResource),
		"AddDependency":    withObject(schema.ClassResource, "Resource", (*admin.Session).AddDependency),
		"RemoveDependency": withObject(schema.ClassResource, "Resource", (*admin.Session).RemoveDependency),
		"SetDependencies": changes(func(m *invocation) error {
			return m.SetDependencies(m.self.Object, arg[string](m, "Expression"))
		}),
		"GetDependencies":          reads(getDependencies),
		"GetPossibleOwners":        listsNames(possibleOwners),
		"AddPossibleOwner":         withObject(schema.ClassNode, "NodeName", (*admin.Session).AddPossibleOwner),
		"RemovePossibleOwner":      withObject(schema.ClassNode, "NodeName", (*admin.Session).RemovePossibleOwner),
		"AddRegistryCheckpoint":    sends(addRegistryCheckpoint, "CheckpointName"),
		"RemoveRegistryCheckpoint": sends(deleteRegistryCheckpoint, "CheckpointName"),
		"AddCryptoCheckpoint":      sends(addCryptoCheckpoint, "CheckpointName"),
		"RemoveCryptoCheckpoint":   sends(deleteCryptoCheckpoint, "CheckpointName"),
		"RenewAddress":             sends(renewLease, ""),
		"ReleaseAddress":           sends(releaseLease, ""),
		"ExecuteResourceControl":   executeControl(),
	}
	return t
}

func readResourceState(c *call, r row) (values, error) {
	status, err := c.ResourceState(r.Object)
	if errors.Is(err, win32.ErrResourceNotAvailable) { // a client removed it from its group in the registry
		return nil, nil
	}
	return values{status.State, status.Group, status.Node}, err
}

func hostedResources(c *call, node row) (rows []row, err error) {
	groups, err := hostedGroups(c, node)
	if err != nil {
		return nil, err
	}
	for _, group := range groups {
		members, failed := groupMembers(c, group)
		if failed != nil {
			return nil, failed
		}
		rows = append(rows, members...)
	}
	return rows, nil
}

func possibleOwners(c *call, r row) ([]row, error) {
	_, owners, err := c.Links(r.Object)
	if err != nil {
		return nil, err
	}
	return c.named(schema.ClassNode, owners...)
}

func providers(c *call, r row) ([]row, error) {
	names, _, err := c.Links(r.Object)
	if err != nil {
		return nil, err
	}
	return c.named(schema.ClassResource, names...)
}

func createResource(m *invocation) error {
	if arg[string](m, "Id") != "" {
		return m.unsupported("with a given Id")
	}
	group, err := m.object(schema.ClassGroup, "Group")
	if err != nil {
		return err
	}
	var flags uint32
	if arg[bool](m, "SeparateMonitor") {
		flags = 1 // CLUSTER_RESOURCE_SEPARATE_MONITOR
	}
	resource, err := m.CreateResource(group, arg[string](m, "ResourceName"), arg[string](m, "ResourceType"), flags)
	if err != nil {
		return err
	}
	return m.out.Set("Id", resource.ID)
}

func getDependencies(m *invocation) error {
	text, err := m.Dependencies(m.self.Object)
	if err != nil || arg[bool](m, "AsResourceIds") {
		return errors.Join(err, m.out.Set("Expression", text))
	}
	expression, err := admin.ParseExpression(text)
	if err != nil {
		return err
	}
	for _, alternatives := range expression {
		for i, id := range alternatives {
			provider, failed := m.Find(schema.ClassResource, id)
			if failed != nil {
				return failed
			}
			alternatives[i] = provider.Name
		}
	}
	return m.out.Set("Expression", expression.String())
}
