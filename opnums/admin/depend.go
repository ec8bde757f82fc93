package admin

import (
	"cmp"
	"errors"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover"
	"clusd/internal/api/reason"
	"clusd/opnums/win32"
)

// dependencies reads the dependency graph of the resources in a group.
func (s *Session) dependencies(tx *registry.Tx, g *entry) (*graph, error) {
	resources, err := s.catalog(tx, schema.ClassResource)
	if err != nil {
		return nil, err
	}
	deps := newGraph()
	for _, id := range g.members {
		r, ok := resources.id(id)
		if !ok {
			continue
		}
		value, err := tx.String(r.key, schema.ValDependencies)
		if err != nil {
			return nil, err
		}
		e, err := ParseExpression(value)
		if err != nil { // a client wrote an invalid one to the registry
			e = nil
		}
		deps.set(r.id, e)
	}
	return deps, nil
}

// member is a resource together with its group and the group's dependency graph.
type member struct {
	*entry
	group *entry
	deps  *graph
}

// member looks up a resource, its group and their dependencies.
func (s *Session) member(tx *registry.Tx, resource Object) (m member, err error) {
	if m.entry, err = s.entryOf(tx, resource, schema.ClassResource); err != nil {
		return m, err
	}
	if m.group, err = s.groupOf(tx, m.entry); err != nil {
		return m, err
	}
	m.deps, err = s.dependencies(tx, m.group)
	return m, err
}

// groupOf finds the group of a resource.
func (s *Session) groupOf(tx *registry.Tx, r *entry) (*entry, error) {
	g, ok, err := s.holder(tx, schema.ClassGroup, r.id)
	if err != nil {
		return nil, err
	}
	if !ok {
		return nil, win32.ErrResourceNotAvailable // a client removed it from its group in the registry
	}
	return g, nil
}

// depend validates and stores the new dependencies of a resource.
func (s *Session) depend(tx *registry.Tx, m member, e Expression) error {
	m.deps.set(m.id, e)
	switch err := m.deps.check(); {
	case errors.Is(err, win32.ErrCircularDependency):
		return refusef(win32.ErrCircularDependency,
			"resource %q would depend on itself through its providers: remove the opposite dependency first", m.name)
	case err != nil:
		return refusef(win32.ErrDependencyTreeTooComplex,
			"resource %q would be in a chain of more than %d dependencies: shorten the chain", m.name, MaxDependencyDepth)
	}
	return tx.SetString(m.key, schema.ValDependencies, e.String())
}

// mayProvide checks that r is another resource of the group of m.
func mayProvide(m member, r *entry) error {
	switch {
	case r.key == m.key:
		return refusef(win32.ErrInvalidParameter, "resource %q cannot depend on itself: choose another provider", m.name)
	case !contains(m.group.members, r.id):
		return refusef(win32.ErrInvalidParameter,
			"resource %q is not in group %q with resource %q: put both into one group first", r.name, m.group.name, m.name)
	}
	return nil
}

// mayRunWith checks that new dependencies would not stop a resource. Each set needs an online
// provider while the resource is online.
func (s *Session) mayRunWith(tx *registry.Tx, m member, e Expression) error {
	state, err := s.resourceState(tx, m.entry)
	switch {
	case err != nil:
		return err
	case state == failover.ResourceOnlinePending:
		return refusef(win32.ErrResourceOnline, "resource %q is starting: wait until it is online", m.name)
	case state != failover.ResourceOnline:
		return nil
	}
	for _, set := range e {
		online := false
		for _, id := range set {
			live, err := s.engine.ViewResource(tx, id)
			if err != nil {
				return err
			}
			online = online || live != nil && live.State == failover.ResourceOnline
		}
		if !online {
			provider := s.resourceName(set[0])
			return reason.Online.Resource(provider).Errorf(win32.ErrResourceOnline,
				"resource %q is online, and its provider %q is not: bring %[2]q online first", m.name, provider)
		}
	}
	return nil
}

// mayDepend validates a new dependency, except for the states of the resources.
func (s *Session) mayDepend(tx *registry.Tx, m, on member) error {
	if err := mayProvide(m, on.entry); err != nil {
		return err
	}
	if m.deps.providers(m.id).has(on.id) {
		return refusef(win32.ErrDependencyAlreadyExists, "resource %q depends on resource %q already", m.name, on.name)
	}
	return s.notQuorum(tx, m.entry, on.entry)
}

// notQuorum rejects the quorum resource, which cannot take part in dependencies.
func (s *Session) notQuorum(tx *registry.Tx, list ...*entry) error {
	q, err := readQuorum(tx)
	if err != nil {
		return err
	}
	for _, r := range list {
		if q.resource != "" && registry.SameName(r.id, q.resource) {
			return refusef(win32.ErrDependencyNotAllowed, "resource %q is the witness, which takes no part in dependencies: leave it out", r.name)
		}
	}
	return nil
}

// AddDependency makes a resource depend on another resource of its group. It returns
// ERROR_CIRCULAR_DEPENDENCY if that would create a cycle.
func (s *Session) AddDependency(resource, provider Object) error {
	s.ask("add dependency of %s on %s", s.Label(resource), s.Label(provider))
	return s.change(func(tx *registry.Tx) error {
		m, on, err := s.pair(tx, resource, provider)
		if err != nil {
			return err
		}
		if err = s.mayDepend(tx, m, on); err != nil {
			return err
		}
		state, err := s.resourceState(tx, m.entry)
		if err = cmp.Or(err, s.mayRunWith(tx, m, Expression{{on.id}})); err != nil {
			return err
		}
		if s.opts.Version2 && !stopped(state) {
			return win32.ErrResourceOnline
		}
		return s.depend(tx, m, append(m.deps.providers(m.id), []string{on.id}))
	}, resource, provider)
}

// pair looks up two resources with member.
func (s *Session) pair(tx *registry.Tx, a, b Object) (first, second member, err error) {
	if first, err = s.member(tx, a); err != nil {
		return first, second, err
	}
	second, err = s.member(tx, b)
	return first, second, err
}

// states returns the live states of two resources.
func (s *Session) states(tx *registry.Tx, m, on member) (first, second uint32, err error) {
	if first, err = s.resourceState(tx, m.entry); err != nil {
		return 0, 0, err
	}
	second, err = s.resourceState(tx, on.entry)
	return first, second, err
}

// RemoveDependency removes the dependency of a resource on another.
func (s *Session) RemoveDependency(resource, provider Object) error {
	s.ask("remove dependency of %s on %s", s.Label(resource), s.Label(provider))
	return s.change(func(tx *registry.Tx) error {
		m, on, err := s.pair(tx, resource, provider)
		if err != nil {
			return err
		}
		old := m.deps.providers(m.id)
		if !old.has(on.id) {
			return reason.Dependencies.Resource(m.name).Errorf(win32.ErrDependencyNotFound, "resource %q does not depend on resource %q", m.name, on.name)
		}
		state, other, err := s.states(tx, m, on)
		if err != nil {
			return err
		}
		if s.opts.Version2 && (!stopped(state) || !stopped(other)) {
			return win32.ErrInvalidState
		}
		for _, set := range old {
			if len(set) > 1 && contains(set, on.id) && !stopped(state) && other == failover.ResourceOnline {
				return reason.Offline.Resource(m.name).Errorf(win32.ErrResourceOnline,
					"resource %q may be using its alternative %q: take %[1]q offline first", m.name, on.name)
			}
		}
		return s.depend(tx, m, old.without(on.id))
	}, resource, provider)
}

// CheckDependency returns nil if a resource could depend on provider. Unlike AddDependency it
// refuses two online resources, as [MS-CMRP] 3.1.4.2.22 demands.
func (s *Session) CheckDependency(resource, provider Object) error {
	return s.read(func(tx *registry.Tx) error {
		m, on, err := s.pair(tx, resource, provider)
		if err != nil {
			return err
		}
		if err = s.mayDepend(tx, m, on); err != nil {
			return err
		}
		state, other, err := s.states(tx, m, on)
		if err != nil {
			return err
		}
		if state == failover.ResourceOnlinePending || state == failover.ResourceOnline && other == failover.ResourceOnline {
			return win32.ErrResourceOnline
		}
		m.deps.set(m.id, append(m.deps.providers(m.id), []string{on.id}))
		return m.deps.check()
	}, resource, provider)
}

// SetDependencies replaces the dependencies of a resource with an expression such as "([a] or [b])
// and [c]". A provider that is in both the old and the new expression is not a duplicate. If the
// resource is online, each "or" set needs an online provider; the specification asks for only one
// in the whole expression.
func (s *Session) SetDependencies(resource Object, expression string) error {
	s.ask("set dependencies of %s to %q", s.Label(resource), expression)
	if err := s.requireAll(resource); err != nil {
		return err
	}
	asked, err := ParseExpression(expression)
	if err != nil {
		return err
	}
	return s.Update(func(tx *registry.Tx) error {
		m, err := s.member(tx, resource)
		if err != nil {
			return err
		}
		e, providers, err := s.resolveExpression(tx, m, asked)
		if err != nil {
			return err
		}
		if err = cmp.Or(s.notQuorum(tx, providers...), s.mayRunWith(tx, m, e)); err != nil {
			return err
		}
		return s.depend(tx, m, e)
	})
}

// resolveExpression replaces the names in an expression with IDs, and also returns the resources.
func (s *Session) resolveExpression(tx *registry.Tx, m member, e Expression) (Expression, []*entry, error) {
	resources, err := s.catalog(tx, schema.ClassResource)
	if err != nil {
		return nil, nil, err
	}
	var ids Expression
	var list []*entry
	for _, set := range e {
		var known []string
		for _, name := range set {
			r, ok := resources.find(name)
			if !ok {
				return nil, nil, refusef(win32.ErrInvalidParameter, "there is no resource %.256q: name a resource of group %q", name, m.group.name)
			}
			if err := mayProvide(m, r); err != nil {
				return nil, nil, err
			}
			if ids.has(r.id) || contains(known, r.id) {
				return nil, nil, refusef(win32.ErrDependencyAlreadyExists, "the dependencies name resource %q twice: name it once", r.name)
			}
			known, list = append(known, r.id), append(list, r)
		}
		ids = append(ids, known)
	}
	return ids, list, nil
}

// Dependencies returns the dependency expression of a resource. It contains IDs, which stay valid
// when a resource is renamed.
func (s *Session) Dependencies(resource Object) (expression string, err error) {
	if err = s.requireRead(resource); err != nil {
		return expression, err
	}
	err = s.View(func(tx *registry.Tx) (err error) {
		m, err := s.member(tx, resource)
		if err != nil {
			return err
		}
		expression = m.deps.providers(m.id).String()
		return nil
	})
	return expression, err
}

// NetworkName returns the NetBIOS name of the nearest Network Name resource among a resource and
// its direct and indirect providers.
func (s *Session) NetworkName(resource Object) (name string, err error) {
	if err = s.requireRead(resource); err != nil {
		return name, err
	}
	err = s.View(func(tx *registry.Tx) (err error) {
		m, err := s.member(tx, resource)
		if err != nil {
			return err
		}
		resources, err := s.catalog(tx, schema.ClassResource)
		if err != nil {
			return err
		}
		chain, seen := []string{m.id}, map[string]bool{}
		for len(chain) > 0 {
			r, ok := resources.id(chain[0])
			chain = chain[1:]
			if !ok || seen[r.id] {
				continue
			}
			if registry.SameName(r.kind, TypeNetworkName) {
				name, err = s.shortName(tx, r)
				return err
			}
			seen[r.id] = true
			chain = append(chain, m.deps.providers(r.id).Members()...)
		}
		return win32.ErrDependencyNotFound
	})
	return name, err
}
