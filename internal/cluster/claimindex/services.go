package claimindex

import (
	"cmp"
	"slices"
	"strings"

	"clusd/internal/api/claims"
	"clusd/internal/api/health"
	"clusd/internal/api/units"
)

// ServiceFaults returns the stored Generic Services that have a unit which every node needs, or
// which another one has under a different name. They are sorted by name.
func (v *View) ServiceFaults() (list []health.ServiceFault) {
	var services []*claims.Holder
	for h := range v.stored.Holders() {
		if units.IsType(v.typeOf[h.ID]) {
			services = append(services, h)
		}
	}
	slices.SortFunc(services, byName)
	var earlier claims.Table
	for _, h := range services {
		fault := health.ServiceFault{ID: h.ID, Name: h.Name}
		for _, c := range h.Claims {
			if unit := c.Unit(); units.Needed(unit) != "" {
				fault.Needed = unit
			}
			for has := range earlier.Stakes(c.Key) {
				if isObserved(c, has.Claim) && claims.Conflict(claims.Stake{Holder: h, Claim: c}, has, claims.Anywhere) {
					fault.Shared = c.Text
					fault.Rival = has.String()
				}
			}
		}
		if fault.Needed != "" || fault.Shared != "" {
			list = append(list, fault)
		}
		earlier.Put(h)
	}
	return list
}

// isObserved reports whether only systemd, and not the properties, shows that two claims are one.
func isObserved(a, b claims.Claim) bool {
	return a.Tenure == claims.Observed || b.Tenure == claims.Observed
}

func byName(a, b *claims.Holder) int {
	return cmp.Or(strings.Compare(a.Name, b.Name), strings.Compare(a.ID, b.ID))
}
