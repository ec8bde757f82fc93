package disks

import "strings"

// FullName adds the directory to the bare name of a link in /dev/disk/by-id. It leaves a path or an
// ID unchanged.
func FullName(name string) string {
	if strings.Contains(name, "-") && !strings.ContainsAny(name, "/{") {
		return "/dev/disk/by-id/" + name
	}
	return name
}
