package ops

import (
	"strings"

	"clusd/internal/api/bulk"
	"clusd/internal/api/control"
	"clusd/internal/api/units"
	"clusd/opnums/client"
)

// UnitWarnings returns those of units.Warnings for properties that an object is about to get.
func UnitWarnings(o *client.Object, list []client.Property) []string {
	return UnitWarningsOfArguments(o, []string{units.PropertyName + "=" + ValueOf(list, units.PropertyName)})
}

// UnitWarningsOfArguments is UnitWarnings for NAME=VALUE arguments.
func UnitWarningsOfArguments(o *client.Object, args []string) []string {
	if warnings := NewUnitWarnings(units.Type, args); warnings != nil && units.IsType(TypeName(o)) {
		return warnings
	}
	return nil
}

// NewUnitWarnings is UnitWarningsOfArguments for a resource that does not exist yet.
func NewUnitWarnings(resourceType string, args []string) (warnings []string) {
	for _, arg := range args {
		name, value, _ := strings.Cut(arg, "=")
		name, _, _ = CutType(name)
		warnings = append(warnings, units.Warnings(resourceType, name, value)...)
	}
	return warnings
}

// NeededUnitWarnings returns units.StopWarning for a resource, or for the resources of a group, whose
// unit every node needs. It returns none after an error, which the change itself will report.
func NeededUnitWarnings(c *client.Client, o *client.Object) (warnings []string) {
	add := func(resource, service string) {
		if unit := units.Name(service); units.Needed(unit) != "" {
			warnings = append(warnings, units.StopWarning(resource, unit))
		}
	}
	if o.Class == client.Resources && units.IsType(TypeName(o)) {
		properties, _ := o.Properties()
		add(o.Name, ValueOf(properties, units.PropertyName))
	}
	var listing bulk.Listing
	if o.Class != client.Groups || Call(c, control.ListObjects, bulk.ListRequest{Groups: []string{o.Name}}, &listing) != nil {
		return warnings
	}
	for _, g := range listing.Groups {
		for _, r := range g.Resources {
			add(r.Name, serviceName(&r))
		}
	}
	return warnings
}

// serviceName returns the ServiceName of a Generic Service, or "".
func serviceName(r *bulk.Resource) string {
	for _, p := range r.Stored {
		if units.IsType(r.Type) && strings.EqualFold(p.Name, units.PropertyName) {
			return (&client.Property{Syntax: p.Syntax, Data: p.Data}).Text()
		}
	}
	return ""
}
