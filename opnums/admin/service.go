package admin

import (
	"context"
	"errors"
	"slices"
	"time"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/internal/api/units"
	"clusd/internal/host/unitsurvey"
	"clusd/opnums/property"
	"clusd/opnums/win32"
)

// This file checks a new ServiceName. Package units has the rule. The type cannot apply it, because
// it does not know whether a resource already has the name.

// newServiceName returns the position in list of a ServiceName that the object does not have yet,
// or -1. The object is a resource, or the type with its defaults.
func (x *controlOp) newServiceName(p *property.Object, list []property.Assignment) (int, error) {
	ofResource := x.class == schema.ClassResource && units.IsType(x.kind)
	ofType := x.class == schema.ClassResourceType && units.IsType(x.id)
	at := slices.IndexFunc(list, isServiceName)
	if at < 0 || !ofResource && !ofType {
		return -1, nil
	}
	if p.Key == 0 {
		return at, nil
	}
	key, err := p.Parameters()
	if err != nil || key == 0 {
		return at, err
	}
	stored, err := p.Tx.Value(key, units.PropertyName)
	if errors.Is(err, registry.ErrNotFound) {
		return at, nil
	}
	if units.Name(registry.DecodeSZ(stored.Data)) == units.Name(registry.DecodeSZ(list[at].Data)) {
		return -1, err
	}
	return at, err
}

func isServiceName(a property.Assignment) bool { return registry.SameName(a.Name, units.PropertyName) }

// checkServiceName refuses to give a resource a unit that every node needs, under any of its names.
// It adds the units of the new service to list, so that its claims are known before its first
// start.
func (x *controlOp) checkServiceName(p *property.Object, list []property.Assignment) ([]property.Assignment, error) {
	at, err := x.newServiceName(p, list)
	restored := x.planned != nil && x.planned.Restored
	if at < 0 || err != nil || restored {
		return list, err
	}
	name := registry.DecodeSZ(list[at].Data)
	if err = units.CheckNew(name); err != nil {
		return nil, refusef(win32.ErrInvalidParameter, "property %s: %w", units.PropertyName, err)
	}
	found := x.lookUpUnit(name)
	if err = units.CheckNeeded(found.Main); err != nil {
		return nil, refusef(win32.ErrInvalidParameter, "property %s: %s is another name of %s: %w", units.PropertyName, name, found.Main, err)
	}
	if x.class != schema.ClassResource {
		return list, nil
	}
	return append(list, unitsAssignment(found)), nil
}

// unitsAssignment stores the units of a service, or removes those of an earlier one.
func unitsAssignment(found units.State) property.Assignment {
	a := property.Assignment{Name: units.PropertyUnits, Type: registry.TypeMultiSZ}
	if found.Units != nil {
		a.Data = registry.EncodeMultiSZ(found.Units)
	}
	return a
}

// withUnits adds the units of a planned ServiceName to unvalidated properties.
func (s *Session) withUnits(kind string, list []property.Assignment) []property.Assignment {
	at := slices.IndexFunc(list, isServiceName)
	if at < 0 || !units.IsType(kind) {
		return list
	}
	return append(list, unitsAssignment(s.lookUpUnit(registry.DecodeSZ(list[at].Data))))
}

// unitLookupTime limits how long one request waits for systemd, for all its names together.
const unitLookupTime = 2 * time.Second

// unitLookups holds what this node's systemd has told a session.
type unitLookups struct {
	found map[string]units.State // by ServiceName
	spent time.Duration
}

// lookUpUnit returns what this node knows of a ServiceName, which may be nothing. Status then
// reports a fault once the resource has started.
func (s *Session) lookUpUnit(name string) units.State {
	if s.unitLookups == nil {
		s.unitLookups = &unitLookups{found: map[string]units.State{}}
	}
	l := s.unitLookups
	found, asked := l.found[name]
	if asked || name == "" || l.spent >= unitLookupTime {
		return found
	}
	began := time.Now()
	ctx, cancel := context.WithTimeout(s.ctx, unitLookupTime-l.spent)
	defer cancel()
	l.found[name] = unitsurvey.Read(ctx, units.Name(name)).Found[units.Name(name)]
	l.spent += time.Since(began)
	return l.found[name]
}
