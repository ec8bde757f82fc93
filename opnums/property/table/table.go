// Package table holds the definitions of all properties. It does not depend on the server, so that
// a client can interpret a copy of the registry without a cluster.
package table

import (
	_ "embed"

	"clusd/opnums/proplist"
)

// CSV has a header and one row for each property. The columns are the class, the resource type (for
// a private property), the name, the format, the write mode, the minimum, the maximum and the
// default. The write mode is "y" for read-only, "late" if an online resource picks the value up at
// its next start, and "same" if only the current value may be written. The minimum may name another
// property. The default "-" means none. The table follows the documentation of Windows. The
// cluster's properties, the common properties of resources and the read-only properties of nodes
// are in the order that Windows uses, for every persona.
//
//go:embed properties.csv
var CSV string

// Formats maps the format names in CSV to syntaxes.
var Formats = map[string]proplist.Syntax{
	"BINARY": proplist.SyntaxBinary, "DWORD": proplist.SyntaxDWord, "SZ": proplist.SyntaxSZ,
	"EXPAND_SZ": proplist.SyntaxExpandSZ, "MULTI_SZ": proplist.SyntaxMultiSZ,
	"ULARGE_INTEGER": proplist.SyntaxULarge, "FILETIME": proplist.SyntaxFileTime,
}

// ValueName returns the name of the registry value that stores a property. Clients may also use
// that name for the property, as the documentation and the cmdlets do.
func ValueName(property string) string {
	if property == "DynamicQuorumEnabled" {
		return "DynamicQuorum"
	}
	return property
}
