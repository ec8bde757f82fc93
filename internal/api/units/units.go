// Package units has the rules for the ServiceName of a Generic Service: which names are valid,
// which units a machine needs for itself, and what a node reports about a unit. It works on text
// alone, so the server and its clients share it.
package units

import (
	"fmt"
	"path"
	"slices"
	"strings"
)

// The resource type that runs units, and its private properties that name them.
const (
	Type         = "Generic Service"
	PropertyName = "ServiceName"
	// PropertyUnits is read-only. It lists the unit under its real name, and then its parts and
	// triggers.
	PropertyUnits = "Units"
)

// IsType reports whether a resource type is Generic Service.
func IsType(resourceType string) bool { return strings.EqualFold(resourceType, Type) }

var (
	runnableSuffixes = []string{".service", ".timer", ".socket", ".target", ".path"}
	otherSuffixes    = []string{".mount", ".automount", ".slice", ".scope", ".swap", ".device"}
)

// Name returns the unit that a ServiceName stands for.
func Name(service string) string {
	if slices.Contains(runnableSuffixes, path.Ext(service)) {
		return service
	}
	return service + ".service"
}

// neverStarted are the needed units that do not start even for a stored resource.
var neverStarted = []string{"docker.service", "containerd.service", "libvirtd.service", "virtqemud.service", "virtlxcd.service"}

// Check returns why no resource can start with a ServiceName, or nil.
func Check(service string) error {
	const longest = 255
	badStart := strings.HasPrefix(service, "-") || strings.HasPrefix(service, ".")
	switch {
	case badStart || strings.ContainsAny(service, "/ \t") || len(service) > longest:
		return fmt.Errorf("%q is not the name of a systemd unit or of a script in /etc/init.d", service)
	case slices.Contains(otherSuffixes, path.Ext(service)):
		return fmt.Errorf("%q is not a service unit, a timer, a socket, a path or a target", service)
	case slices.Contains(neverStarted, Name(service)):
		return CheckNeeded(Name(service))
	}
	return nil
}

// CheckNew returns why no resource may be given a ServiceName, or nil. A resource that already has
// the name need only pass Check.
func CheckNew(service string) error {
	if err := Check(service); err != nil {
		return err
	}
	return CheckNeeded(Name(service))
}

// CheckNeeded returns the refusal of a unit that every node needs, or nil.
func CheckNeeded(unit string) error {
	if why := Needed(unit); why != "" {
		return fmt.Errorf("%s cannot be clustered, because %s", unit, why)
	}
	return nil
}

// Warnings returns what the standbys lose if a private property of a resource gets a value.
func Warnings(resourceType, property, value string) []string {
	if !IsType(resourceType) || !strings.EqualFold(property, PropertyName) {
		return nil
	}
	loss := Local(Name(value))
	if loss == "" {
		return nil
	}
	return []string{fmt.Sprintf("%s runs only on the resource's owner, so the standbys lose %s; "+
		"to avoid that, cluster a second instance with a unit of its own", Name(value), loss)}
}

// StopWarning says what it means to stop or delete the resource of a needed unit.
func StopWarning(resource, unit string) string {
	return fmt.Sprintf("without resource %q, %s is stopped on all nodes, although each needs it; "+
		"keep a session open on every node, and start the unit there once the resource is deleted", resource, unit)
}
