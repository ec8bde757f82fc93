package schema

import "clusd/clusdb/registry"

// touchMark is the value that Touch writes and deletes.
const touchMark = "Changed"

// IsTouch reports whether the value with this name, in the key at path, is the marker of Touch.
func IsTouch(path, name string) bool {
	for c := ClassNode; name == touchMark && c <= ClassAffinityRule; c++ {
		if registry.SameName(path, c.Container()) {
			return true
		}
	}
	return false
}
