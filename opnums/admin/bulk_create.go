package admin

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover"
	"clusd/internal/api/bulk"
	"clusd/internal/api/reason"
	"clusd/opnums/property"
	"clusd/opnums/win32"
)

// CreateObjects creates groups, resources and group sets with their properties, owners, dependencies
// and members in one transaction, and returns them in the same order. A group must exist or precede
// its resources. The groups and providers of a set must exist. An error names the refused object.
func (s *Session) CreateObjects(objects []bulk.Object) ([]Named, error) {
	return s.CreateWithNeeds(objects, Needs{})
}

// CreateWithNeeds is CreateObjects for a group with its resources. The first object gets the needs.
func (s *Session) CreateWithNeeds(objects []bulk.Object, needs Needs) ([]Named, error) {
	s.ask("%s", withDetails(describeCreation(&bulk.CreateRequest{Objects: objects}), needs.describe()))
	if err := s.requireAll(); err != nil {
		return nil, err
	}
	if len(objects) > bulk.MaxObjects {
		return nil, refusef(win32.ErrInvalidParameter, "one request creates at most %d objects: add the others afterwards", bulk.MaxObjects)
	}
	c := &creation{Session: s}
	for i := range objects {
		c.objects = append(c.objects, &newObject{Object: &objects[i], id: schema.NewID()})
	}
	// Everything that an update reads becomes a precondition, so the checks that need not be one run
	// in a view.
	if err := s.View(c.validate); err != nil {
		return nil, err
	}
	if _, err := s.create(func(tx *registry.Tx) (Object, error) { return Object{}, c.storeWith(tx, needs) }); err != nil {
		return nil, err
	}
	c.awaitPlacement()
	created := make([]Named, len(objects))
	for i, o := range c.objects {
		created[i] = Named{o.stored, o.Name, o.kind}
	}
	return created, nil
}

// createInBulk implements control.CreateObjects and control.CreateGroups.
func createInBulk(s *Session, req bulk.CreateRequest) (int, error) {
	created, err := s.CreateObjects(req.Objects)
	return len(created), err
}

// newObject is an object to create, with the names in its request resolved to IDs.
type newObject struct {
	*bulk.Object
	id         string
	kind       string // of a resource: its type as the cluster spells it
	group      *entry // of a resource
	owners     []string
	members    []string // of a set
	needs      Expression
	properties [2][]property.Assignment // by scope
	stored     Object
}

// creation is the state of one CreateObjects. All of its reads precede its first write, because a
// write invalidates the catalogs.
type creation struct {
	*Session
	objects []*newObject

	tx        *registry.Tx
	planned   map[bulk.Ref]*newObject // by folded name
	newGroups map[string]*entry       // by folded name; the key is set when the group is written
	order     *startOrder             // read for the first set that has groups
}

// each runs a step for every object, and names the object for which it fails.
func (c *creation) each(step func(*newObject) error) error {
	for _, o := range c.objects {
		err := step(o)
		if status, refused := errors.AsType[win32.Status](err); refused && reason.Of(err) == nil {
			err = reason.Errorf(status, "%w", err) // only a reason reaches a remote client
		}
		if err != nil {
			return fmt.Errorf("%.20s %.256q: %w", o.Class, o.Name, err)
		}
	}
	return nil
}

// resolve checks the names of the objects, and everything that they refer to.
func (c *creation) resolve(tx *registry.Tx) error {
	c.tx, c.planned, c.newGroups, c.order = tx, map[bulk.Ref]*newObject{}, map[string]*entry{}, nil
	if err := c.each(c.place); err != nil {
		return err
	}
	if err := c.each(c.link); err != nil {
		return err
	}
	graphs := map[string]*graph{} // by group
	return c.each(func(o *newObject) (err error) {
		if o.group == nil || len(o.needs) == 0 {
			return nil
		}
		if graphs[o.group.id] == nil {
			if graphs[o.group.id], err = c.dependencies(tx, o.group); err != nil {
				return err
			}
		}
		graphs[o.group.id].set(o.id, o.needs)
		return graphs[o.group.id].check()
	})
}

// validate is resolve with the checks of the properties, and of the groups that are being deleted.
func (c *creation) validate(tx *registry.Tx) error {
	if err := c.resolve(tx); err != nil {
		return err
	}
	return c.each(func(o *newObject) (err error) {
		if o.group != nil && o.group.key != 0 {
			err = c.checkNotDeleting(tx, o.group)
		}
		if err == nil {
			err = c.checkNewOfType(o.kind)
		}
		for scope := range o.properties {
			if err == nil {
				o.properties[scope], err = c.plannedValues(tx, o.Object, &entry{name: o.Name, kind: o.kind}, property.Scope(scope))
			}
		}
		return err
	})
}

// place checks the name of an object, and the type and group of a resource.
func (c *creation) place(o *newObject) error {
	class, known := bulkClasses[o.Class]
	if !known {
		return refusef(win32.ErrInvalidParameter, "only groups, resources and group sets can be created")
	}
	if err := checkName(o.Name); err != nil {
		return err
	}
	cat, err := c.catalog(c.tx, class)
	if err != nil {
		return err
	}
	ref := bulk.Ref{Class: o.Class, Name: registry.FoldName(o.Name)}
	switch {
	case c.planned[ref] != nil || cat.taken(o.Name, o.id):
		return nameTaken(win32.ErrObjectAlreadyExists, class, o.Name)
	case reservedGroupType(o.GroupType):
		return refusef(win32.ErrInvalidParameter, "only the cluster creates groups of type %d: choose another type", o.GroupType)
	case class == schema.ClassGroup:
		c.newGroups[ref.Name] = &entry{id: o.id, name: o.Name}
	case class == schema.ClassResource:
		err = c.placeResource(o, cat)
	}
	c.planned[ref] = o
	return err
}

func (c *creation) placeResource(o *newObject, resources *catalog) error {
	if o.Group == "" {
		return refusef(win32.ErrInvalidParameter, "it needs a group")
	}
	kind, err := c.lookup(c.tx, schema.ClassResourceType, o.Type)
	if err != nil {
		return fmt.Errorf("type %.256q: %w", o.Type, c.withTypeAdvice(c.tx, o.Type, err))
	}
	if o.kind, o.group = kind.id, c.newGroups[registry.FoldName(o.Group)]; o.group == nil {
		if o.group, err = c.lookup(c.tx, schema.ClassGroup, o.Group); err != nil {
			return fmt.Errorf("group %.256q: %w", o.Group, err)
		}
	}
	traits := c.types.of(o.kind).Characteristics
	for _, other := range c.planned {
		switch {
		case other.kind != o.kind:
		case traits&charSingleClusterInstance != 0:
			return refusef(win32.ErrClusterSingletonResource, "a cluster has only one resource of type %q: omit it or %q", o.kind, other.Name)
		case traits&charSingleGroupInstance != 0 && other.group.id == o.group.id:
			return refusef(win32.ErrClusterGroupSingletonResource, "a group has only one resource of type %q: omit it or %q", o.kind, other.Name)
		}
	}
	return c.checkSingleton(resources, o.group, o.kind, true)
}

// link resolves the owners, providers and members of an object.
func (c *creation) link(o *newObject) (err error) {
	if o.owners, err = c.nodeNumbers(c.tx, o.Owners); err != nil {
		return err
	}
	o.needs, o.members = nil, nil
	switch {
	case o.Class == bulk.ClassSet:
		return c.linkSet(o)
	case o.Class == bulk.ClassGroup && len(o.Dependencies) > 0, len(o.Groups) > 0:
		return refusef(win32.ErrInvalidParameter, "only a resource or a set can be created with dependencies, and only a set with groups")
	}
	for _, names := range o.Dependencies {
		if len(names) == 0 {
			return refusef(win32.ErrInvalidParameter, "its dependencies have an empty list")
		}
		o.needs = append(o.needs, nil)
		for _, name := range names {
			if err = c.addProvider(o, name); err != nil {
				return fmt.Errorf("dependency on %.256q: %w", name, err)
			}
		}
	}
	return nil
}

// addProvider adds a new or an existing resource to the last alternatives of a resource.
func (c *creation) addProvider(o *newObject, name string) error {
	id, together := "", false
	if p := c.planned[bulk.Ref{Class: bulk.ClassResource, Name: registry.FoldName(name)}]; p != nil {
		id, together = p.id, p.group.id == o.group.id
	} else {
		e, err := c.lookup(c.tx, schema.ClassResource, name)
		if err != nil {
			return err
		}
		if err = c.notQuorum(c.tx, e); err != nil {
			return err
		}
		id, together = e.id, contains(o.group.members, e.id)
	}
	switch {
	case id == o.id || !together:
		return refusef(win32.ErrInvalidParameter, "a provider must be another resource of the same group")
	case o.needs.has(id):
		return refusef(win32.ErrDependencyAlreadyExists, "it is listed twice")
	}
	last := len(o.needs) - 1
	o.needs[last] = append(o.needs[last], id)
	return nil
}

// linkSet checks the groups and providers of a set against the start order.
func (c *creation) linkSet(o *newObject) (err error) {
	if len(o.Groups)+len(o.Dependencies) == 0 {
		return nil
	}
	if c.order == nil {
		if c.order, err = c.startOrder(c.tx); err != nil {
			return err
		}
	}
	self := registry.FoldName(o.id)
	for _, name := range o.Groups {
		g, failed := c.lookup(c.tx, schema.ClassGroup, name)
		if failed != nil {
			return fmt.Errorf("group %.256q: %w", name, failed)
		}
		if c.order.holder.get(registry.FoldName(g.id)) != "" {
			return refusef(win32.ErrInvalidState, "group %q is in a set already: remove it from that set first", g.name)
		}
		c.order.put(registry.FoldName(g.id), self)
		o.members = append(o.members, g.id)
	}
	global := slices.ContainsFunc(o.Properties, func(p bulk.Property) bool {
		return registry.SameName(p.Name, schema.ValIsGlobal) && property.Number(p.Data) != 0
	})
	for _, names := range o.Dependencies {
		if len(names) != 1 {
			return refusef(win32.ErrInvalidParameter, "a set cannot depend on alternatives")
		}
		p, failed := c.lookup(c.tx, schema.ClassGroupSet, names[0])
		switch {
		case failed != nil:
			return fmt.Errorf("dependency on %.256q: %w", names[0], failed)
		case len(o.members) == 0 || len(p.members) == 0:
			return refusef(win32.ErrInvalidParameter, "it can depend on %q only if both sets have groups", p.name)
		case global && !contains(c.order.global, p.id):
			return refusef(win32.ErrInvalidParameter, "a global set may depend only on global sets")
		case !o.needs.has(p.id):
			o.needs = append(o.needs, []string{p.id})
		}
	}
	c.order.needs.set(self, foldAll(o.needs.Members()))
	if global {
		c.order.global = append(c.order.global, self)
	}
	return c.order.mayJoin(foldAll(o.members))
}

// storeWith is store, and gives the first object its needs.
func (c *creation) storeWith(tx *registry.Tx, needs Needs) error {
	if needs == (Needs{}) {
		return c.store(tx)
	}
	if len(c.objects) == 0 || c.objects[0].Class != bulk.ClassGroup {
		return refusef(win32.ErrInvalidParameter, "only a group can need other groups: list it first")
	}
	group := c.objects[0]
	values, err := c.planNeeds(tx, &entry{id: group.id, name: group.Name}, needs)
	if err != nil {
		return err
	}
	if err = c.store(tx); err != nil {
		return err
	}
	return writeRelations(tx, group.stored.Key, values)
}

// store repeats the checks that must still hold at the commit, and writes the objects.
func (c *creation) store(tx *registry.Tx) error {
	if err := c.resolve(tx); err != nil {
		return err
	}
	if err := c.claimAll(tx, c.objects); err != nil {
		return err
	}
	return c.each(c.write)
}

func (c *creation) write(o *newObject) (err error) {
	tx, lists := c.tx, map[string][]string{}
	switch o.Class { //nolint:exhaustive // bulkClasses has refused a clone
	case bulk.ClassGroup:
		o.stored, err = c.initGroup(tx, o.id, o.Name, cmp.Or(o.GroupType, schema.GroupTypeUnknown))
		c.newGroups[registry.FoldName(o.Name)].key, lists[schema.ValPreferredOwners] = o.stored.Key, o.owners
	case bulk.ClassResource:
		if o.stored, err = initResource(tx, o.group.key, o.id, o.Name, o.kind, 0); err == nil && len(o.needs) > 0 {
			err = tx.SetString(o.stored.Key, schema.ValDependencies, o.needs.String())
		}
		lists[schema.ValPossibleOwners] = o.owners
	case bulk.ClassSet:
		o.stored, err = createObject(tx, schema.ClassGroupSet, o.id, o.Name)
		lists[schema.ValGroups], lists[schema.ValDependsOn] = o.members, o.needs.Members()
	}
	if err != nil {
		return err
	}
	err = c.leaveToPlanner(o)
	for _, name := range slices.Sorted(maps.Keys(lists)) {
		if len(lists[name]) > 0 {
			err = errors.Join(err, tx.SetStrings(o.stored.Key, name, lists[name]))
		}
	}
	return errors.Join(err,
		(&property.Object{Tx: tx, Key: o.stored.Key}).Write(property.Common, o.properties[property.Common]),
		writePrivate(tx, &entry{key: o.stored.Key, id: o.id, kind: o.kind}, o.properties[property.Private]))
}

// initGroup writes a new, offline group whose home is the node that the client is connected to.
func (s *Session) initGroup(tx *registry.Tx, id, name string, groupType uint32) (Object, error) {
	o, err := createObject(tx, schema.ClassGroup, id, name)
	if err != nil {
		return o, err
	}
	return o, errors.Join(
		tx.SetDWord(o.Key, schema.ValPersistentState, schema.PersistentOffline),
		tx.SetDWord(o.Key, failover.ValueDefaultOwner, s.db.NodeID()),
		tx.SetDWord(o.Key, schema.ValGroupType, groupType),
	)
}

// initResource writes a new, offline resource and adds it to a group.
func initResource(tx *registry.Tx, group registry.KeyID, id, name, kind string, flags uint32) (Object, error) {
	o, err := createObject(tx, schema.ClassResource, id, name)
	if err != nil {
		return o, err
	}
	return o, errors.Join(
		tx.SetString(o.Key, schema.ValType, kind),
		tx.SetDWord(o.Key, schema.ValPersistentState, schema.PersistentOffline),
		tx.SetDWord(o.Key, schema.ValSeparate, flags),
		changeList(tx, group, schema.ValContains, func(l []string) []string { return append(l, id) }),
		schema.Touch(tx, schema.ClassGroup),
	)
}
