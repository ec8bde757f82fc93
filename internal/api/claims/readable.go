package claims

import (
	"slices"
	"strings"
)

// NamesClaim reports whether a property by itself names an address, a disk or another thing that
// resources of a type claim. The cluster must be able to read such a property.
func NamesClaim(kind, property string) bool {
	unset := Of(Resource{Type: kind})
	return slices.ContainsFunc([]string{"192.0.2.1", "2001:db8::1", "/example"}, func(value string) bool {
		set := Of(Resource{Type: kind, Properties: map[string]string{strings.ToLower(property): value}})
		return !slices.EqualFunc(set, unset, func(a, b Claim) bool { return a.Key == b.Key })
	})
}
