package admin

import (
	"cmp"
	"encoding/json"
	"errors"
	"slices"
	"strings"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover"
	"clusd/failover/engine"
	"clusd/internal/api/bulk"
	"clusd/internal/api/clones"
	"clusd/internal/api/reason"
	"clusd/internal/api/restypes"
	"clusd/internal/cluster/clonestore"
	"clusd/opnums/property"
	"clusd/opnums/win32"
)

// ChangeClone creates, changes, starts, stops or deletes a clone. It does not wait for instances to
// start or stop. If the change is invalid, the error is a *reason.Error.
func (s *Session) ChangeClone(change clones.Change) error {
	e := &cloneEdit{Session: s, Change: &change}
	action := describeClone(&change)
	if change.NeedsClones != nil {
		action += ", " + describeRelations(e.relations())
	}
	if change.Force {
		action += ", by force"
	}
	s.ask("%s", action)
	if err := s.requireAll(); err != nil {
		return err
	}
	if !s.db.AllKnow(registry.AffinityVersion) {
		return refusef(win32.ErrClusterUpgradeIncompatible, "clones need a newer version of clusd on every node")
	}
	if change.Verb == clones.Promote {
		return e.namePrimary()
	}
	if err := e.prepare(); err != nil {
		return err
	}
	if err := s.View(e.validateCheck); err != nil {
		return err
	}
	if err := e.workload.checkHosts(); err != nil {
		return err
	}
	err := s.commit(e.apply, change.DryRun)
	//nolint:exhaustive // the other verbs need no request
	kind := map[clones.Verb]failover.RequestKind{clones.BringOnline: failover.RequestOnlineClone, clones.TakeOffline: failover.RequestOfflineClone}[change.Verb]
	if err != nil || change.DryRun || kind == "" {
		return err
	}
	r := failover.Request{Kind: kind, Object: strings.ToLower(change.Name)}
	if change.InstancesOnly {
		r.Flags = failover.CloneInstancesOnly
	}
	return s.do(r)
}

// changeClone implements control.ChangeClone.
func changeClone(x *controlOp, change clones.Change) ([]byte, error) {
	err := x.ChangeClone(change)
	if refusal, refused := errors.AsType[*reason.Error](err); change.DryRun && (refused && refusal.Status != win32.ErrAccessDenied || err == nil) {
		return json.Marshal(cmp.Or(refusal, &reason.Error{}))
	}
	return nil, err
}

// cloneEdit carries out a change of a clone.
type cloneEdit struct {
	*Session
	*clones.Change
	properties [2][]property.Assignment // by scope
	online     bool                     // a new clone starts at once
	reserved   []string                 // names of the other objects that the same update creates
	needs      []registry.Value         // the relations that apply has planned
	workload   workloadEdit             // set by validateType
}

// find returns the clone that the change names.
func (e *cloneEdit) find(tx *registry.Tx) (*clonestore.Clone, error) {
	return findClone(tx, e.Change.Name)
}

// prepare is validate for a change that the nodes may have to complete.
func (e *cloneEdit) prepare() error {
	if err := e.View(e.validateType); err != nil {
		return err
	}
	if err := e.workload.plan(); err != nil {
		return err
	}
	return e.View(e.validateProperties)
}

// validate checks the type and the properties. That reads too much for an update.
func (e *cloneEdit) validate(tx *registry.Tx) error {
	if err := e.validateType(tx); err != nil {
		return err
	}
	return e.validateProperties(tx)
}

func (e *cloneEdit) validateType(tx *registry.Tx) (err error) {
	if e.Verb == clones.Create {
		err = e.validateNew(tx)
	} else if c, missing := e.find(tx); missing != nil {
		return missing
	} else {
		e.Type = c.Type
	}
	if err != nil {
		return err
	}
	if e.workload == nil {
		e.workload = rulesOf(e.Type).edit(e)
	}
	return e.settleRecordKeeper()
}

func (e *cloneEdit) validateProperties(tx *registry.Tx) (err error) {
	if len(e.Change.Properties) == 0 {
		return nil
	}
	for _, p := range e.Change.Properties {
		if !p.Private && IsInstanceProperty(p.Name) {
			return refusef(win32.ErrInvalidParameter, "%s is not a property of a clone", p.Name)
		}
	}
	planned := &bulk.Object{Ref: bulk.Ref{Class: bulk.ClassResource}, Type: e.Type, Properties: e.Change.Properties}
	planned.Restored = e.Restored
	blank := &entry{name: e.Change.Name, kind: e.Type}
	holders := [2]*entry{blank, blank}                              // by scope
	if restypes.Find(e.Type).OnlyClone && e.Verb != clones.Create { // its properties are valid only in combination
		holders[property.Private], err = cloneTemplate(tx, e.Change.Name, e.Type)
	}
	for scope := 0; scope < len(e.properties) && err == nil; scope++ {
		e.properties[scope], err = e.plannedValues(tx, planned, holders[scope], property.Scope(scope))
	}
	if errors.As(err, new(win32.Status)) {
		return refusef(win32.ErrInvalidParameter, "%v", err)
	}
	return err
}

// IsInstanceProperty reports whether a common property of a resource cannot be set on a clone.
func IsInstanceProperty(name string) bool {
	return contains([]string{schema.ValPersistentState, schema.ValType, schema.ValName}, name)
}

func (e *cloneEdit) validateNew(tx *registry.Tx) error {
	if err := clones.CheckName(e.Change.Name); err != nil {
		return refusef(win32.ErrInvalidName, "%v", err)
	}
	if err := e.checkAgent(e.Type); err != nil {
		return err
	}
	kind, err := e.lookup(tx, schema.ClassResourceType, e.Type)
	if errors.Is(err, win32.ErrClusterResourceTypeNotFound) {
		return refusef(win32.ErrClusterResourceTypeNotFound, "there is no resource type %q", e.Type)
	}
	if err != nil {
		return err
	}
	e.Type = kind.id
	info, unknown := e.engine.FindType(e.Type)
	promotable := info.Promotable || unknown != nil && restypes.IsAgent(e.Type) // this node need not have the agent
	switch facts := restypes.Find(e.Type); {
	case e.PromotedMax > clones.MaxPromoted:
		return refusef(win32.ErrInvalidParameter, "a clone has at most %d primaries", clones.MaxPromoted)
	case facts.Single, !facts.BuiltIn && e.types.of(e.Type).Name != "": // or a type that only Windows runs
		return refusef(win32.ErrInvalidParameter, "a resource of type %q must run on one node only, so it cannot be cloned", e.Type)
	case e.PromotedMax > 0 && !promotable:
		return refusef(win32.ErrInvalidParameter, "type %q cannot be promoted: that needs the type PostgreSQL or Replicated Disk, "+
			"or an OCF agent with the actions promote and demote", e.Type)
	}
	return nil
}

func (e *cloneEdit) relations() *bulk.Relations {
	return &bulk.Relations{Ref: bulk.Ref{Class: bulk.ClassClone, Name: e.Change.Name}, NeedsClones: e.NeedsClones}
}

func (e *cloneEdit) apply(tx *registry.Tx) (err error) {
	if e.needs, err = (relationEdit{e.Session, e.relations()}).plan(tx, cloneNeedsID(e.Change.Name)); err != nil {
		return err
	}
	if e.Verb == clones.Create {
		return e.createClone(tx)
	}
	c, err := e.find(tx)
	if err != nil {
		return err
	}
	switch e.Verb { //nolint:exhaustive // Create and Promote are handled above
	case clones.Update:
		return e.configure(tx, c)
	case clones.BringOnline, clones.TakeOffline:
		if online := e.Verb == clones.BringOnline; online != c.Online {
			c.Online = online
			err = c.Write(tx)
		}
		return cmp.Or(err, e.ensureSecrets(tx, c))
	case clones.Delete:
		return e.deleteClone(tx, c)
	}
	return refusef(win32.ErrInvalidParameter, "unknown verb %q", e.Verb)
}

// taken returns a function that reports whether a group or a resource has a name.
func (e *cloneEdit) taken(tx *registry.Tx) (clonestore.Taken, error) {
	groups, err := e.catalog(tx, schema.ClassGroup)
	if err != nil {
		return nil, err
	}
	resources, err := e.catalog(tx, schema.ClassResource)
	return func(name string) bool {
		return groups.taken(name, "") || resources.taken(name, "") || contains(e.reserved, name)
	}, err
}

func (e *cloneEdit) createClone(tx *registry.Tx) error {
	name := e.Change.Name
	all, err := clonestore.List(tx)
	if err != nil {
		return err
	}
	sets, err := e.catalog(tx, schema.ClassGroupSet)
	if err != nil {
		return err
	}
	taken, err := e.taken(tx)
	withRole := e.PromotedMax == 1 && !e.InstancesOnly
	switch {
	case err != nil:
		return err
	case slices.ContainsFunc(all, func(c *clonestore.Clone) bool { return registry.SameName(c.Name, name) }):
		return refusef(win32.ErrObjectAlreadyExists, "clone %q already exists", name)
	case sets.taken(name, ""):
		return refusef(win32.ErrObjectAlreadyExists, "a group set is already named %q", name)
	case withRole && taken(clones.RoleName(name)):
		return refusef(win32.ErrObjectAlreadyExists, "a group or resource is already named %q", clones.RoleName(name))
	case len(all) >= clones.MaxClones:
		return refusef(win32.ErrNoSystemResources, "a cluster has at most %d clones", clones.MaxClones)
	}
	c := &clonestore.Clone{Name: name, Type: e.Type, PromotedMax: e.PromotedMax, Notify: e.PromotedMax > 0, Online: e.online}
	if err = errors.Join(c.AddSet(tx), c.Write(tx)); err == nil && withRole {
		err = c.AddRole(tx)
	}
	if err == nil && restypes.Find(c.Type).ReplicatesDatabase && e.db.AllKnow(registry.RoutineVersion) {
		err = c.MarkNew(tx)
	}
	if err != nil {
		return err
	}
	return e.configureWith(tx, c, taken)
}

func (e *cloneEdit) configure(tx *registry.Tx, c *clonestore.Clone) error {
	taken, err := e.taken(tx)
	if err != nil {
		return err
	}
	return e.configureWith(tx, c, taken)
}

// configureWith applies the settings and properties, and creates and deletes instances.
func (e *cloneEdit) configureWith(tx *registry.Tx, c *clonestore.Clone, taken clonestore.Taken) error {
	nodes, err := schema.Nodes(tx)
	if err != nil {
		return err
	}
	if e.Notify != nil {
		c.Notify = *e.Notify
	}
	if e.Change.Nodes != nil {
		if c.Nodes, err = nodeIDs(nodes, *e.Change.Nodes); err != nil {
			return err
		}
	}
	_, surplus, err := c.Difference(tx, nodes)
	if err != nil {
		return err
	}
	if err = e.workload.mayConfigure(tx, c, surplus); err != nil {
		return err
	}
	if err = e.setPromoteByScore(tx, c); err != nil {
		return err
	}
	if err = e.workload.configure(tx, c, nodes); err != nil {
		return err
	}
	if err = cmp.Or(e.writeConditions(tx, c), writeCloneProperties(tx, c, e.properties), e.ensureSecrets(tx, c)); err != nil {
		return err
	}
	return cmp.Or(c.Reconcile(tx, nodes, taken), writeRelations(tx, c.Key, e.needs))
}

// nodeIDs returns the IDs of the named nodes, sorted.
func nodeIDs(nodes []schema.Node, names []string) (ids []uint32, err error) {
	for _, name := range names {
		at := slices.IndexFunc(nodes, func(n schema.Node) bool { return registry.SameName(n.Name, name) || NodeNumber(n) == name })
		if at < 0 {
			return nil, refusef(win32.ErrClusterNodeNotFound, "there is no node %q", name)
		}
		ids = append(ids, nodes[at].ID)
	}
	slices.Sort(ids)
	return slices.Compact(ids), nil
}

// keepsData refuses to delete the instances that the data of a clone needs, unless that is forced.
func (e *cloneEdit) keepsData(tx *registry.Tx, c *clonestore.Clone, instances []clonestore.Instance) error {
	if e.Force {
		return nil
	}
	var nodes []uint32
	for _, i := range instances {
		if !c.Wants(i.Node) {
			nodes = append(nodes, i.Node)
		}
	}
	return refuseOnlyCopy(engine.CheckCopies(tx, c, nodes...))
}

// mayDelete refuses to delete instances that may be running, or that other resources depend on.
func (e *cloneEdit) mayDelete(tx *registry.Tx, instances []clonestore.Instance) (refusal error) {
	for _, i := range instances {
		for _, id := range []string{i.Resource, i.Role} {
			r, err := e.lookup(tx, schema.ClassResource, id)
			if errors.Is(err, win32.ErrResourceNotFound) {
				continue
			}
			if err == nil {
				_, err = e.deletable(tx, r)
			}
			refusal = lastingRefusal(refusal, err)
		}
	}
	return refusal
}

// lastingRefusal returns the first error that stopping the clone would not resolve, or else the
// first error. Clients stop a clone whose deletion is refused with ERROR_RESOURCE_ONLINE.
func lastingRefusal(errs ...error) error {
	for _, err := range errs {
		if err != nil && !errors.Is(err, win32.ErrResourceOnline) {
			return err
		}
	}
	return cmp.Or(errs...)
}

// deletable checks that a member of a clone may be deleted, and returns its group.
func (e *cloneEdit) deletable(tx *registry.Tx, r *entry) (*entry, error) {
	m, err := e.member(tx, Object{LevelAll, schema.ClassResource, r.key, r.id})
	if err != nil {
		return nil, err
	}
	if dependents := m.deps.dependents(r.id); len(dependents) > 0 {
		return nil, e.refuseDependent(tx, r, dependents[0])
	}
	if err = e.mustBeCleanedUp(tx, r); errors.Is(err, win32.ErrResourceOnline) && !errors.As(err, new(cleanupError)) {
		return nil, refusef(win32.ErrResourceOnline, "%q may still be running: take it offline first", r.name)
	}
	return m.group, err
}

// refuseDependent returns the refusal to delete a member of the clone on which a resource depends.
func (e *cloneEdit) refuseDependent(tx *registry.Tx, member *entry, id string) error {
	dependent, err := e.lookup(tx, schema.ClassResource, id)
	if err != nil {
		return err
	}
	advice := "remove the dependency first, or delete that resource"
	if rules := rulesOf(e.Type); e.Verb == clones.Delete && rules.createdWith(e.Change.Name, dependent) {
		advice = "remove the dependency first, or delete both with " + rules.removeCommand() + " " + reason.ShellQuote(e.Change.Name)
	}
	return refusef(win32.ErrDependentResourceExists, "resource %q depends on %q, which belongs to clone %q: %s",
		dependent.name, member.name, e.Change.Name, advice)
}

// planDeletion checks that a clone may be deleted, and returns its instances and roles.
func (e *cloneEdit) planDeletion(tx *registry.Tx, c *clonestore.Clone) ([]clonestore.Instance, error) {
	byClone, err := e.rolesByClone(tx)
	roles := byClone[registry.FoldName(c.Name)]
	err = lastingRefusal(err, e.notNeeded(tx, c, roles), e.mayDelete(tx, c.Instances), e.setUnused(tx, c))
	doomed := slices.Clone(c.Instances)
	for _, r := range roles {
		g, failed := e.deletable(tx, r)
		if failed != nil {
			err = lastingRefusal(err, failed)
			continue
		}
		doomed = append(doomed, clonestore.Instance{Group: g.id, Role: r.id})
	}
	return doomed, err
}

// deleteClone deletes a clone with its instances, its roles, its set, and the groups that then have
// no resources. It reads all that it needs before it writes, because writes outdate the catalogs.
func (e *cloneEdit) deleteClone(tx *registry.Tx, c *clonestore.Clone) error {
	doomed, err := e.planDeletion(tx, c)
	if err != nil {
		return err
	}
	for _, i := range doomed {
		if err = c.Remove(tx, i); err != nil {
			return err
		}
	}
	if !e.Change.DryRun {
		e.deleted = append(e.deleted, c.Name)
	}
	return c.Delete(tx)
}

// setUnused refuses to delete a clone whose group set is a provider.
func (e *cloneEdit) setUnused(tx *registry.Tx, c *clonestore.Clone) error {
	needed, err := e.setIsProvider(tx, c.Set)
	if needed {
		return refusef(win32.ErrDirNotEmpty, "a group or group set depends on clone %q: remove the dependency first", c.Name)
	}
	return err
}

// notOfClone refuses to delete or regroup the instance of a clone, which the cluster would recreate.
func notOfClone(tx *registry.Tx, r *entry) error {
	name, err := tx.String(r.key, clonestore.ValClone)
	if name == "" {
		return err
	}
	c, err := clonestore.Find(tx, name)
	if c != nil && slices.ContainsFunc(c.Instances, func(i clonestore.Instance) bool { return i.Resource == r.id }) {
		return refusef(win32.ErrCoreResource, "%q is an instance of clone %q: change or delete the clone", r.name, c.Name)
	}
	return err
}
