package unittree

import "clusd/internal/api/units"

// Needed returns why the machine or clusd needs a unit on every node, or "". Such a unit is no part
// of any service. The name has its suffix.
func Needed(unit string) (why string) { return units.Needed(unit) }
