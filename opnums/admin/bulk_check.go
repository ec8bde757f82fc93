package admin

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"path"
	"slices"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/internal/api/bulk"
	"clusd/internal/api/names"
	"clusd/internal/api/proptable"
	"clusd/opnums/property"
	"clusd/opnums/proplist"
	"clusd/opnums/win32"
)

// maxProblems limits the output of control.CheckObjects.
const maxProblems = 100

var bulkClasses = map[bulk.Class]schema.Class{ //nolint:exhaustive // a clone is no object of the schema
	bulk.ClassGroup: schema.ClassGroup, bulk.ClassResource: schema.ClassResource, bulk.ClassSet: schema.ClassGroupSet,
}

// checker validates planned changes with the rules of the operations that would make them.
type checker struct {
	*Session
	tx       *registry.Tx
	problems []bulk.Problem
}

// checkInBulk implements control.CheckObjects.
func checkInBulk(x *controlOp, req bulk.CheckRequest) ([]byte, error) {
	if len(req.Objects)+len(req.Secrets)+len(req.Starts) > bulk.MaxObjects {
		return nil, win32.ErrInvalidParameter
	}
	c := &checker{Session: x.Session, tx: x.tx, problems: []bulk.Problem{}}
	for i := range req.Objects {
		if err := c.object(&req.Objects[i]); err != nil {
			return nil, err
		}
	}
	if req.ClaimsApart {
		req.Objects = nil
	}
	if err := errors.Join(c.claims(req.Objects, false), c.claims(req.Claims, true), c.checkpoints(req.Checkpoints), c.order(req.StartOrder, req.Relations),
		c.deletions(req.Deletions), c.compareSecrets(req.Secrets), c.starts(req.Starts)); err != nil {
		return nil, err
	}
	return json.Marshal(c.problems)
}

func (c *checker) report(of bulk.Ref, format string, args ...any) {
	c.add(bulk.Problem{Ref: of, Reason: fmt.Sprintf(format, args...)})
}

func (c *checker) add(p bulk.Problem) {
	if len(c.problems) < maxProblems {
		c.problems = append(c.problems, p)
	}
}

// find returns the object that ref names, or nil if it does not exist yet.
func (c *checker) find(ref bulk.Ref) (*entry, error) {
	class, ok := bulkClasses[ref.Class]
	if !ok {
		return nil, win32.ErrInvalidParameter
	}
	e, err := c.lookup(c.tx, class, ref.Name)
	if errors.Is(err, MissingStatus(class).Unknown) {
		return nil, nil
	}
	return e, err
}

// object validates the creation of an object, if it does not exist, and its properties.
func (c *checker) object(o *bulk.Object) error {
	e, err := c.find(o.Ref)
	if err != nil {
		return err
	}
	if e == nil {
		e = &entry{name: o.Name, kind: o.Type}
		if invalid := names.Check(o.Name); invalid != nil {
			c.report(o.Ref, "%v", invalid)
		}
		if refusal := c.checkNewOfType(o.Type); refusal != nil {
			c.report(o.Ref, "%v", refusal)
		}
		if reservedGroupType(o.GroupType) {
			c.report(o.Ref, "type %d is reserved for the cluster's own groups", o.GroupType)
		}
	}
	for _, scope := range []property.Scope{property.Common, property.Private} {
		if _, err = c.plannedValues(c.tx, o, e, scope); errors.As(err, new(win32.Status)) {
			c.add(bulk.Problem{Ref: o.Ref, Reason: err.Error(), ReadOnly: errors.Is(err, proptable.ErrReadOnly)})
		} else if err != nil {
			return err
		}
	}
	return nil
}

// plannedValues validates the properties of o in one scope, and returns the values to store. e has no
// key if the object does not exist yet.
func (s *Session) plannedValues(tx *registry.Tx, o *bulk.Object, e *entry, scope property.Scope) ([]property.Assignment, error) {
	var list []proplist.Property
	for _, p := range o.Properties {
		if p.Private == (scope == property.Private) {
			list = append(list, proplist.One(p.Name, p.Syntax, p.Data))
		}
	}
	if len(list) == 0 {
		return nil, nil
	}
	x := controlOp{Session: s, tx: tx, class: bulkClasses[o.Class], entry: e, in: proplist.Append(nil, list), planned: o}
	_, values, err := x.checked(scope)
	return values, err
}

// checkpoints reports each added path that would overlap another checkpoint.
func (c *checker) checkpoints(changes []bulk.Checkpoint) error {
	if len(changes) == 0 {
		return nil
	}
	removed := map[string]bool{}
	for _, change := range changes {
		if change.Remove {
			removed[path.Clean(change.Path)] = true
		}
	}
	taken, err := c.fileCheckpoints(c.tx, removed)
	if err != nil {
		return err
	}
	for _, change := range changes {
		if change.Remove || !isFile(change.Path) {
			continue
		}
		if len(change.Path) > maxPathLen {
			c.report(bulk.Ref{Class: bulk.ClassResource, Name: change.Resource}, "a checkpoint is longer than %d bytes", maxPathLen)
			continue
		}
		if other, found := taken.overlap(change.Path); found {
			c.report(bulk.Ref{Class: bulk.ClassResource, Name: change.Resource}, "checkpoint %q overlaps %q of resource %q", change.Path, other.path, other.resource)
		}
		taken.add(fileCheckpoint{change.Path, change.Resource})
	}
	return nil
}

// orderID returns the ID of a group or set in a startOrder. A planned object gets a made-up one.
func (c *checker) orderID(ref bulk.Ref) (string, error) {
	e, err := c.find(ref)
	if e == nil {
		return registry.FoldName("planned " + string(ref.Class) + " " + ref.Name), err
	}
	return registry.FoldName(e.id), nil
}

// order reports the groups and sets that the planned start order would never start.
func (c *checker) order(changes []bulk.Order, relations []bulk.Relations) error {
	if len(changes)+len(relations) == 0 {
		return nil
	}
	order, err := c.startOrder(c.tx)
	if err != nil {
		return err
	}
	id := func(ref bulk.Ref) string {
		found, failed := c.orderID(ref)
		if failed != nil {
			err = failed
		}
		return found
	}
	for _, change := range changes {
		self := id(change.Ref)
		order.needs.set(self, nil)
		for _, provider := range change.Providers {
			order.needs.set(self, append(order.needs.get(self), id(provider)))
		}
		if change.Class != bulk.ClassSet {
			continue
		}
		for _, g := range order.members.get(self) {
			order.holder.set(g, "")
		}
		order.members.set(self, nil)
		order.isSet[self] = true
		for _, g := range change.Groups {
			order.put(id(bulk.Ref{Class: bulk.ClassGroup, Name: g}), self)
		}
		if order.global = without(order.global, self); change.Global {
			order.global = append(order.global, self)
		}
	}
	blocked := c.relations(order, relations, id)
	for _, change := range changes {
		self := id(change.Ref)
		switch {
		case order.neverStarts(self, blocked):
			c.report(change.Ref, "it would never start, because groups would wait for each other")
		case change.Class != bulk.ClassSet:
		case change.Global && slices.ContainsFunc(order.needs.get(self), func(p string) bool { return !slices.Contains(order.global, p) }),
			!change.Global && slices.ContainsFunc(order.global, func(g string) bool { return slices.Contains(order.needs.get(g), self) }):
			c.report(change.Ref, "a global set may depend only on global sets")
		}
	}
	return cmp.Or(err, order.err)
}

// neverStarts reports whether a group or set is on a cycle or waits for one. known holds the
// answers so far, so that checking all objects takes linear time.
func (o *startOrder) neverStarts(id string, known map[string]bool) bool {
	if _, seen := known[id]; !seen {
		known[id] = true // the answer if the search returns to id
		known[id] = slices.ContainsFunc(o.waits(id), func(other string) bool { return o.neverStarts(other, known) })
	}
	return known[id] || o.err != nil
}
