package admin

import (
	"context"
	"errors"
	"regexp"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/internal/api/location"
	"clusd/opnums/win32"
)

// witnessName returns the name of a store's resource. If it is taken, the resource gets a number too.
func witnessName(l location.Location) string {
	if l.Kind == location.Disk {
		return "Disk Witness"
	}
	return l.ResourceType()
}

// leftoverWitness returns a resource that an interrupted SetWitness has created for a store and could
// not delete, or nil. The store must not be the witness.
func (s *Session) leftoverWitness(tx *registry.Tx, l location.Location) (*entry, error) {
	group, err := s.coreGroup(tx)
	if err != nil {
		return nil, err
	}
	resources, err := s.catalog(tx, schema.ClassResource)
	if err != nil {
		return nil, err
	}
	q, err := readQuorum(tx)
	if err != nil {
		return nil, err
	}
	named := regexp.MustCompile(`^` + regexp.QuoteMeta(witnessName(l)) + `( \(\d+\))?$`)
	for _, r := range resources.ofType(l.ResourceType()) {
		if !contains(group.members, r.id) || !named.MatchString(r.name) || registry.SameName(q.resource, r.id) {
			continue
		}
		its, failed := locationOf(tx, r)
		switch {
		case errors.Is(failed, win32.ErrNotQuorumCapable):
		case failed != nil:
			return nil, failed
		case its.SameStore(l):
			return &entry{id: r.id, key: r.key, name: r.name, kind: r.kind}, nil
		}
	}
	return nil, nil
}

// outliveClient lets the session go on for undoTimeout, even if its client has left.
func (s *Session) outliveClient() (end func()) {
	own := s.ctx
	ctx, cancel := context.WithTimeout(context.WithoutCancel(own), undoTimeout)
	s.ctx = ctx
	return func() {
		cancel()
		s.ctx = own
	}
}
