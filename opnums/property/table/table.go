// Package table exports the definitions of all properties. It does not depend on the server, so that
// a client can interpret a copy of the registry without a cluster.
package table

import "clusd/internal/api/proptable"

// CSV has a header and one row for each property. The first columns are the class, the resource type
// (for a private property, or "private" for one of a group), the name, the format, the write mode,
// the minimum, the maximum and the default. Further columns may follow.
var CSV = proptable.CSV

// Formats maps the format names in CSV to syntaxes.
var Formats = proptable.Formats

// ValueName returns the name of the registry value that stores a property.
func ValueName(property string) string { return proptable.ValueName(property) }
