package claims

import "strings"

// MountPoint returns the directory of a claim on a mount point, and whether it is one.
func (c Claim) MountPoint() (string, bool) { return strings.CutPrefix(c.Key, "mount point ") }
