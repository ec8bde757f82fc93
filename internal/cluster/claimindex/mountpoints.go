package claimindex

import "slices"

// MountPoints returns the sorted mount points of all resources.
func (v *View) MountPoints() (points []string) {
	for h := range v.stored.Holders() {
		for _, c := range h.Claims {
			if point, ok := c.MountPoint(); ok {
				points = append(points, point)
			}
		}
	}
	slices.Sort(points)
	return slices.Compact(points)
}
