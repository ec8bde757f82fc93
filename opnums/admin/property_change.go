package admin

import (
	"cmp"
	"slices"
	"strings"

	"clusd/clusdb/registry"
	"clusd/internal/api/bulk"
	"clusd/opnums/property"
	"clusd/opnums/proplist"
	"clusd/opnums/win32"
)

// ChangeProperties is SetProperties for both scopes, in one transaction.
func (s *Session) ChangeProperties(o Object, common, private []proplist.Property) error {
	type step struct {
		controlOp
		row controlRow
	}
	var steps []*step
	var actions []string
	target := &ControlRequest{Target: o}
	if err := s.requireControl(target, true); err != nil {
		return err
	}
	codes := []uint32{controlSetCommon, controlSetPrivate}
	for i, list := range [][]proplist.Property{common, private} {
		if len(list) == 0 {
			continue
		}
		r := ControlRequest{Target: o, Code: uint32(ControlObject(o.Class))<<24 | codes[i], Input: proplist.Append(nil, list)}
		s.AskControl(r)
		if int(o.Class) >= len(s.controls.rows) || s.controls.rows[o.Class][r.Code].run == nil {
			return refusef(win32.ErrInvalidParameter, "%s has no such properties", s.Label(o))
		}
		x := &step{controlOp{Session: s, target: o, code: r.Code, in: r.Input, class: o.Class}, s.controls.rows[o.Class][r.Code]}
		if err := x.completeDisk(&x.row); err != nil { // it asks other nodes, which a transaction must not do
			return err
		}
		steps, actions = append(steps, x), append(actions, s.action)
	}
	s.setAction(strings.Join(actions, "; "))
	err := s.Update(func(tx *registry.Tx) error {
		e, failed := s.controlTarget(tx, target, true)
		if failed != nil {
			return failed
		}
		for _, x := range steps {
			x.tx, x.entry = tx, e
			if _, failed = x.row.run(&x.controlOp); failed != nil {
				return failed
			}
		}
		return nil
	})
	for _, x := range steps {
		err = cmp.Or(err, x.warning)
	}
	return err
}

// Secrets lists the secrets of a resource, without their values.
func (s *Session) Secrets(resource Object) ([]bulk.Concealed, error) {
	list, err := s.Concealed(resource)
	if slices.ContainsFunc(list, func(c bulk.Concealed) bool { return c.Reason == bulk.Closed }) {
		return nil, refusef(win32.ErrAccessDenied, "the access list of the registry key of %s excludes this account", s.Label(resource))
	}
	return slices.DeleteFunc(list, func(c bulk.Concealed) bool { return c.Reason == bulk.Hidden }), err
}

// SetSecret stores a private property of a resource as a secret. It returns what SetProperties does.
func (s *Session) SetSecret(resource Object, name, value string) error {
	if err := s.requireAll(resource); err != nil {
		return err
	}
	if value == "" || strings.ContainsRune(name+value, 0) {
		return refusef(win32.ErrInvalidParameter, "a secret needs a value, and cannot contain the character NUL")
	}
	return s.SetProperties(resource, property.Private, []proplist.Property{proplist.One(name, proplist.SyntaxSecret, registry.EncodeSZ(value))})
}

// DeleteSecret removes a secret of a resource. It returns what SetProperties does.
func (s *Session) DeleteSecret(resource Object, name string) error {
	if err := s.requireAll(resource); err != nil {
		return err
	}
	list, err := s.Secrets(resource)
	if err != nil {
		return err
	}
	if !slices.ContainsFunc(list, func(c bulk.Concealed) bool { return registry.SameName(c.Name, name) }) {
		return refusef(win32.ErrFileNotFound, "%s has no secret %.128q", s.Label(resource), name)
	}
	return s.SetProperties(resource, property.Private, []proplist.Property{proplist.One(name, proplist.SyntaxSecret, nil)})
}
