package ops

import (
	"maps"
	"slices"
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

// NeededUnitWarnings returns units.StopWarning for a resource, or for the resources of a group,
// whose unit every node needs.
func NeededUnitWarnings(c *client.Client, o *client.Object) (warnings []string) {
	services := servicesOf(c, o)
	for _, resource := range slices.Sorted(maps.Keys(services)) {
		if unit := units.Name(services[resource]); units.Needed(unit) != "" {
			warnings = append(warnings, units.StopWarning(resource, unit))
		}
	}
	return warnings
}

// CopyWarnings names the running copies that the start of a Generic Service, or of its group, would
// stop. It makes no dry run for other objects.
func CopyWarnings(c *client.Client, o *client.Object, start func(*client.Client) error) []string {
	if len(servicesOf(c, o)) == 0 {
		return nil
	}
	f, err := DryRun(c, start)
	if err != nil {
		return nil
	}
	return f.Copies
}

// servicesOf returns the ServiceName of a resource, or those of a group, by the name of the
// resource. It returns none after an error, which the change itself will report.
func servicesOf(c *client.Client, o *client.Object) map[string]string {
	services := map[string]string{}
	if o.Class == client.Resources && units.IsType(TypeName(o)) {
		properties, _ := o.Properties()
		services[o.Name] = ValueOf(properties, units.PropertyName)
	}
	var listing bulk.Listing
	if o.Class != client.Groups || Call(c, control.ListObjects, bulk.ListRequest{Groups: []string{o.Name}}, &listing) != nil {
		return services
	}
	for _, g := range listing.Groups {
		for _, r := range g.Resources {
			if name := serviceName(&r); name != "" {
				services[r.Name] = name
			}
		}
	}
	return services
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
