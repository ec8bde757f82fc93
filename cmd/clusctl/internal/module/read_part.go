package module

import (
	"regexp"

	"clusd/internal/frontend/exit"
	"clusd/internal/frontend/ops"
	"clusd/opnums/client"
)

// parts read the facts of an object that a Row leaves out, because each costs further calls.
var parts = map[string]func(*client.Client, *client.Object) (any, error){
	"parameters":     parameters,
	"owners":         owners,
	"dependency":     dependency,
	"dependency-ids": func(_ *client.Client, o *client.Object) (any, error) { return o.DependencyIDs() },
	"checkpoints":    checkpoints,
	"provider-set":   providerSet,
	"group-sets":     groupSets,
	"affinity-rules": affinityRules,
	"fault-domains":  faultDomains,
}

func (r *reader) addPart(o *client.Object, part string) error {
	read := parts[part]
	if read == nil {
		return exit.Usagef("an object has no part %q", part)
	}
	value, err := read(r.c, o)
	id := o.Name
	if err == nil && o.Class != client.Clusters && o.Class != client.Types {
		id, err = o.ID()
	}
	if err == nil {
		r.rows = append(r.rows, Row{"Name": o.Name, "Id": id, "Part": value})
	}
	return err
}

// parameter is a private property.
type parameter struct {
	Name, Type string
	ReadOnly   bool
	Concealed  bool // Value is not the real one
	Value      any
}

func parameters(c *client.Client, o *client.Object) (any, error) {
	all, err := o.Properties()
	if err == nil && o.Class == client.Resources {
		all, err = ops.MarkConcealed(c, o.Name, all)
	}
	list := []parameter{}
	for i := range all {
		if p := &all[i]; p.Private {
			list = append(list, parameter{Name: p.Name, Type: p.Kind(), ReadOnly: p.ReadOnly, Concealed: p.Concealed != "", Value: p.Value()})
		}
	}
	return list, err
}

func owners(c *client.Client, o *client.Object) (any, error) {
	switch o.Class {
	case client.Groups:
		return o.PreferredOwners()
	case client.Types:
		return c.TypeOwners(o.Name)
	}
	return o.Owners()
}

var providerID = regexp.MustCompile(`\[[^]]+]`)

// dependency returns the expression with names. Object.Dependencies would list all resources of the
// cluster for each one.
func dependency(c *client.Client, o *client.Object) (any, error) {
	ids, err := o.DependencyIDs()
	named := providerID.ReplaceAllStringFunc(ids, func(term string) (name string) {
		if err == nil {
			err = c.With(client.Resources, term[1:len(term)-1], func(provider *client.Object) (failed error) {
				name, failed = provider.Told("Name")
				return failed
			})
		}
		return "[" + name + "]"
	})
	return named, err
}
