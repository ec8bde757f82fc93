package ops

import (
	"errors"
	"slices"
	"strings"

	"clusd/internal/api/bulk"
	"clusd/internal/api/control"
	"clusd/internal/api/proptable"
	"clusd/opnums/client"
)

// IsClusd reports false if the server lacks the control codes of clusd, as Windows does.
func IsClusd(c *client.Client) bool {
	return !errors.Is(Call(c, control.CheckObjects, bulk.CheckRequest{}, new([]bulk.Problem)), ErrNoBulk)
}

// TypeName returns the name of a resource type, or of the type of a resource. It is for texts only,
// so it returns "" after an error, as for other objects.
func TypeName(o *client.Object) (name string) {
	switch o.Class {
	case client.Types:
		name = o.Name
	case client.Resources:
		name, _ = o.Text(client.GetResourceType)
	}
	return name
}

// Assigned returns the names of the properties that get a value, and not their default.
func Assigned(list []client.Property) (names []string) {
	for _, p := range list {
		if len(p.Data) > 0 {
			names = append(names, p.Name)
		}
	}
	return names
}

// AssignedByArguments is Assigned for NAME=VALUE arguments.
func AssignedByArguments(args []string) (names []string) {
	for _, arg := range args {
		if name, value, _ := strings.Cut(arg, "="); !strings.EqualFold(value, "default") {
			name, _, _ = CutType(name)
			names = append(names, name)
		}
	}
	return names
}

// BareTimeWarnings says what the unlikely times without a unit mean, for NAME=VALUE arguments.
func BareTimeWarnings(args []string) (warnings []string) {
	for _, arg := range args {
		name, value, _ := strings.Cut(arg, "=")
		name, _, _ = CutType(name)
		if warning := proptable.BareTimeWarning(name, value); warning != "" {
			warnings = append(warnings, warning)
		}
	}
	return warnings
}

// PropertyWarnings returns a warning for each of the named properties that has no effect on this
// server. resourceType is as for proptable.Lookup.
func PropertyWarnings(c *client.Client, class *client.Class, resourceType string, names []string) []string {
	if list := proptable.Warnings(class.Noun, resourceType, names); list != nil && IsClusd(c) {
		return list
	}
	return nil
}

// ObjectWarnings is PropertyWarnings for an object that exists.
func ObjectWarnings(c *client.Client, o *client.Object, names []string) []string {
	if !slices.ContainsFunc(names, proptable.MayLackEffect) { // saves the call for the type
		return nil
	}
	return PropertyWarnings(c, o.Class, TypeName(o), names)
}
