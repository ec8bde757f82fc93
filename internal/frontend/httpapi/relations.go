package httpapi

import (
	"slices"

	"clusd/clusdb/schema"
	"clusd/internal/api/bulk"
	"clusd/opnums/admin"
)

func (s *Server) relationRoutes() []route {
	const class = schema.ClassGroupSet
	return []route{
		readsObject(schema.ClassGroup, "GET /groups/{id}/relations", "getGroupRelations", getGroupRelations).within(s.questions),
		reads("GET /group-sets", "listGroupSets", func(c *call) (any, error) { return c.DescribeGroupSets() }),
		creates("POST /group-sets", "createGroupSet", createGroupSet).rehearsable(),
		readsObject(class, "GET /group-sets/{id}", "getGroupSet", getGroupSet),
		changesObject(class, "PATCH /group-sets/{id}", "updateGroupSet", updateGroupSet).withBody().rehearsable(),
		changesObject(class, "DELETE /group-sets/{id}", "deleteGroupSet", deleteGroupSet).rehearsable(),
		readsObject(class, "GET /group-sets/{id}/properties", "getGroupSetProperties", getProperties),
		changesObject(class, "PATCH /group-sets/{id}/properties", "setGroupSetProperties", setProperties).withBody().rehearsable(),
	}
}

// groupRelations is the schema GroupRelations.
type groupRelations struct {
	admin.GroupLinks
	Rules []affinityRule `json:"rules"`
}

func getGroupRelations(c *call, group admin.Named) (any, error) {
	links, err := c.GroupLinks(group.Object)
	return groupRelations{links, affinityRules(links.Rules...)}, err
}

func getGroupSet(c *call, set admin.Named) (any, error) { return c.DescribeGroupSet(set.Object) }

func createGroupSet(c *call) (any, error) {
	var in struct {
		Name              string
		Groups, DependsOn []string
		Common            values
	}
	if err := c.decode(&in); err != nil {
		return nil, err
	}
	c.mention(in.Name)
	properties, err := c.plannedProperties(admin.Named{Object: admin.Object{Class: schema.ClassGroupSet}}, in.Common, nil)
	if err != nil {
		return nil, err
	}
	created, err := c.CreateObjects([]bulk.Object{{
		Ref: bulk.Ref{Class: bulk.ClassSet, Name: in.Name}, Groups: in.Groups, Properties: properties,
		Dependencies: slices.Collect(slices.Chunk(in.DependsOn, 1)),
	}})
	if err != nil {
		return nil, err
	}
	return showStored(c, created[0], getGroupSet)
}

func updateGroupSet(c *call, set admin.Named) (any, error) {
	var in admin.GroupSetChange
	if err := c.decode(&in); err != nil {
		return nil, err
	}
	if err := c.ChangeGroupSet(set.Object, in); err != nil {
		return nil, err
	}
	return showStored(c, set, getGroupSet)
}

func deleteGroupSet(c *call, set admin.Named) (any, error) { return nil, c.DeleteGroupSet(set.Object) }
