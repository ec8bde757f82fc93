package module

import (
	"errors"
	"fmt"
	"slices"

	"clusd/internal/api/bulk"
	"clusd/internal/api/names"
	"clusd/internal/frontend/exit"
	"clusd/internal/frontend/ops"
	"clusd/opnums/client"
	"clusd/opnums/proplist"
)

// SetRequest assigns values to properties of one object.
type SetRequest struct {
	Ref
	Properties []Setting
}

// Setting assigns a value to a property.
type Setting struct {
	Name    string
	Private bool
	Type    string // of a private property that may be new
	Text    string
	List    []string // replaces Text if it is not nil
	Secret  bool
	Delete  bool
}

// Set sets all properties or none. It returns whether they take effect only at the next start, and
// warnings of those with no or an unexpected effect.
func Set(c *client.Client, r *SetRequest) (later bool, warnings []string, err error) {
	err = r.With(c, func(o *client.Object) error {
		list, invalid := r.typed(c, o)
		if invalid != nil {
			return invalid
		}
		warnings = append(ops.ObjectWarnings(c, o, ops.Assigned(list)), ops.TimingWarnings(c, o, list)...)
		warnings = append(warnings, ops.UnitWarnings(o, list)...)
		return o.SetProperties(list)
	})
	if errors.Is(err, client.Later) {
		return true, warnings, nil
	}
	return false, warnings, err
}

func (r *SetRequest) typed(c *client.Client, o *client.Object) ([]client.Property, error) {
	have, known, err := ops.KnownProperties(o)
	if err == nil && o.Class == client.Resources {
		have, err = ops.MarkConcealed(c, o.Name, have)
	}
	if err != nil {
		return nil, err
	}
	list := make([]client.Property, len(r.Properties))
	for i := range list {
		if ops.LacksProperty(slices.Concat(have, known), r.Properties[i].Name) {
			known = append(known, o.RereadFormats()...)
		}
		if list[i], err = r.Properties[i].property(slices.Concat(have, known)); err != nil {
			return nil, exit.With(exit.Usage, err)
		}
	}
	return list, nil
}

// property gives the setting the type of its entry in known. A secret stays a secret.
func (s *Setting) property(known []client.Property) (p client.Property, err error) {
	p = client.Property{Name: s.Name, Private: s.Private}
	at := slices.IndexFunc(known, func(k client.Property) bool { return k.Private == s.Private && names.Equal(k.Name, s.Name) })
	switch {
	case at >= 0 && known[at].ReadOnly:
		return p, fmt.Errorf("%s is read-only", s.Name)
	case at >= 0:
		p.Name, p.Syntax = known[at].Name, known[at].Syntax
	case s.Type == "":
		return p, fmt.Errorf("there is no property %s: add a private one with Set-ClusterParameter -Create", s.Name)
	default:
		if p.Syntax, err = client.SyntaxOf(s.Type); err != nil {
			return p, err
		}
	}
	if s.Secret || at >= 0 && known[at].Concealed != "" && known[at].Concealed != string(bulk.Hidden) {
		p.Syntax = proplist.SyntaxSecret
	}
	switch {
	case s.Delete:
	case s.List != nil:
		err = p.SetList(s.List)
	case p.Syntax == proplist.SyntaxMultiSZ && s.Text != "":
		err = p.SetList([]string{s.Text})
	default:
		err = p.SetText(s.Text)
	}
	return p, err
}
