package httpapi

import (
	"errors"
	"maps"
	"slices"
	"strings"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/internal/api/bulk"
	"clusd/internal/api/clones"
	"clusd/internal/api/reason"
	"clusd/internal/frontend/httpapi/state"
	"clusd/opnums/admin"
	"clusd/opnums/client"
	"clusd/opnums/property"
	"clusd/opnums/proplist"
	"clusd/opnums/win32"
)

var cloneItem = item{cloneTag, readClone}

func (s *Server) cloneRoutes() []route {
	return slices.Concat(topologyRoutes(), attributeRoutes(), s.relationRoutes(), storageRoutes(), choiceRoutes(), databaseRoutes(), replicatedDiskRoutes(), []route{
		reads("GET /clones", "listClones", listClones).within(s.questions),
		creates("POST /clones", "createClone", createClone).rehearsable(),
		cloneItem.reads("GET /clones/{id}", "getClone"),
		item{cloneTag, readCloneProperties}.reads("GET /clones/{id}/properties", "getCloneProperties"),
		cloneItem.changes("PATCH /clones/{id}", "updateClone", updateClone).withBody().withQuery("force"),
		cloneItem.changes("DELETE /clones/{id}", "deleteClone", deleteClone).withQuery("force").waiting(),
		cloneItem.changes("POST /clones/{id}/online", "onlineClone", setCloneState(clones.BringOnline, clones.Started)).waiting(),
		cloneItem.changes("POST /clones/{id}/offline", "offlineClone", setCloneState(clones.TakeOffline, clones.Stopped)).waiting(),
		cloneItem.changes("POST /clones/{id}/switchover", "switchoverClone", switchoverClone).withBody().waiting(),
		cloneItem.changes("POST /clones/{id}/promote", "promoteClone", promoteClone).withBody().waiting(),
		reads("GET /clones/{id}/outcome", "awaitClone", awaitClone).withQuery("goal").waiting(),
		reads("POST /clones/{id}/whatif", "whatIfClone", whatIfClone).withBody(),
	})
}

func cloneTag(_ *call, tx *registry.Tx, name string) (string, error) {
	path, err := admin.ClonePath(tx, name)
	if err != nil {
		return "", err
	}
	return state.TreeTag(tx, path)
}

func listClones(c *call) (any, error) {
	list, err := c.Clones()
	for i := range list {
		list[i].Stored, list[i].Concealed = nil, nil // see readCloneProperties
	}
	return list, err
}

func readClone(c *call, name string) (any, error) {
	clone, err := c.FindClone(name)
	if err != nil {
		return nil, err
	}
	clone.Stored, clone.Concealed = nil, nil
	return clone, nil
}

// resourceOfType stands for a resource that does not exist yet.
func resourceOfType(name string) admin.Named {
	return admin.Named{Object: admin.Object{Class: schema.ClassResource}, Type: name}
}

func readCloneProperties(c *call, name string) (any, error) {
	clone, err := c.FindClone(name)
	if err != nil {
		return nil, err
	}
	private := c.cloneProperties(clone, property.Private)
	c.markRequired(private, clone.Type)
	return append(c.cloneProperties(clone, property.Common), private...), nil
}

// cloneProperties describes the properties that a clone has or could have in one scope.
func (c *call) cloneProperties(clone *clones.Clone, scope property.Scope) []propertyInfo {
	var have []proplist.Property
	private, defs := scope == property.Private, c.definitions(resourceOfType(clone.Type), scope)
	for _, p := range clone.Stored {
		if p.Private == private {
			have = append(have, proplist.One(p.Name, p.Syntax, p.Data))
		}
	}
	for _, p := range clone.Concealed {
		if _, defined := defs.Find(p.Name); p.Private == private && p.Name != "" && !defined {
			have = append(have, proplist.One(p.Name, proplist.SyntaxSZ, nil))
		}
	}
	list := describe(client.Resources, clone.Type, scope, have, defs)
	if !private {
		return slices.DeleteFunc(list, func(p propertyInfo) bool { return admin.IsInstanceProperty(p.Name) })
	}
	for i := range list {
		covers := func(p bulk.Concealed) bool {
			return p.Private && (p.Name == "" || registry.SameName(p.Name, list[i].Name))
		}
		if at := slices.IndexFunc(clone.Concealed, covers); at >= 0 {
			list[i].Concealed = string(clone.Concealed[at].Reason)
		}
	}
	return list
}

// cloneSettings is the schema CloneChange.
type cloneSettings struct {
	Notify, PromoteByScore              *bool
	Nodes, NeedsClones, NeedsAttributes *[]string
	Common, Private                     values
	Secrets                             map[string]*string
}

func createClone(c *call) (any, error) {
	var in struct {
		Name, Type  string
		PromotedMax uint32
		cloneSettings
	}
	if err := c.decode(&in); err != nil {
		return nil, err
	}
	if c.mention(in.Name); in.Type == "" {
		return nil, invalid("the body needs the field type")
	}
	kind, err := c.find(schema.ClassResourceType, in.Type)
	if err != nil {
		return nil, err
	}
	return c.storeClone(clones.Create, &clones.Clone{Name: in.Name, Type: kind.ID, PromotedMax: in.PromotedMax}, &in.cloneSettings)
}

func updateClone(c *call) (any, error) {
	var in cloneSettings
	if err := c.decode(&in); err != nil {
		return nil, err
	}
	clone, err := c.FindClone(c.pathName())
	if err != nil {
		return nil, err
	}
	return c.storeClone(clones.Update, clone, &in)
}

// storeClone creates or updates a clone, and answers with it.
func (c *call) storeClone(verb clones.Verb, clone *clones.Clone, in *cloneSettings) (any, error) {
	c.rereadIfUnknown(clone.Type, in.Private)
	properties, err := c.typedProperties(resourceOfType(clone.Type), in.Common, in.Private, func(scope property.Scope) []propertyInfo {
		return c.cloneProperties(clone, scope)
	})
	if err != nil {
		return nil, err
	}
	if properties, err = appendSecrets(properties, clone, in.Secrets); err != nil {
		return nil, err
	}
	force, err := c.flag("force")
	if err != nil {
		return nil, err
	}
	return cloneItem.after(c, clone.Name, c.ChangeClone(clones.Change{
		Verb: verb, Name: clone.Name, Type: clone.Type, PromotedMax: clone.PromotedMax, Notify: in.Notify, PromoteByScore: in.PromoteByScore,
		Nodes: in.Nodes, NeedsClones: in.NeedsClones, NeedsAttributes: in.NeedsAttributes, Properties: properties, Force: force,
	}))
}

// appendSecrets adds the field secrets to the properties of a change.
func appendSecrets(list []bulk.Property, clone *clones.Clone, in map[string]*string) ([]bulk.Property, error) {
	if len(in) > maxValues {
		return nil, invalid("at most %d secrets can be set at once", maxValues)
	}
	for _, name := range slices.Sorted(maps.Keys(in)) {
		p := bulk.Property{Name: name, Private: true, Syntax: proplist.SyntaxSecret}
		isSecret := func(s bulk.Concealed) bool { return registry.SameName(s.Name, name) && s.Reason != bulk.Hidden }
		switch value := in[name]; {
		case name == "":
			return nil, invalid("a secret needs a name")
		case slices.ContainsFunc(list, func(other bulk.Property) bool { return other.Private && registry.SameName(other.Name, name) }):
			return nil, invalid("%.128q is given twice in private and secrets: give it once", name)
		case value == nil && !slices.ContainsFunc(clone.Concealed, isSecret):
			return nil, reason.Errorf(win32.ErrFileNotFound, "clone %q has no secret %.128q", clone.Name, name)
		case value == nil:
		case *value == "" || strings.ContainsRune(name+*value, 0):
			return nil, invalid("the secret %.128q needs a value without the character NUL, or null to remove it", name)
		default:
			p.Data = registry.EncodeSZ(*value)
		}
		list = append(list, p)
	}
	return list, nil
}

func deleteClone(c *call) (any, error) {
	remove := clones.Change{Verb: clones.Delete, Name: c.pathName()}
	force, err := c.flag("force")
	if err != nil {
		return nil, err
	}
	if err = c.ChangeClone(remove); !force || !errors.Is(err, win32.ErrResourceOnline) {
		return nil, err
	}
	if err = c.alwaysWait(); err != nil {
		return nil, err
	}
	if err = c.ChangeClone(clones.Change{Verb: clones.TakeOffline, Name: remove.Name, InstancesOnly: true}); err != nil {
		return nil, err
	}
	c.OnlyIf(nil) // stopping has changed the ETag
	if _, err = c.awaitSteps("the clone goes on stopping, but is not deleted: repeat the request", c.followClone(remove.Name, clones.Stopped)); err != nil {
		return nil, err
	}
	return nil, c.ChangeClone(remove)
}
