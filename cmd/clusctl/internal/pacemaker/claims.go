package pacemaker

import (
	"fmt"
	"strings"

	"clusd/internal/api/claims"
)

// refuseRivals rules out each primitive that claims what an earlier one has, because the server would
// refuse it. It reports whether there was one.
func (c *converter) refuseRivals() (found bool) {
	var table claims.Table
	add := func(r *resource, h *claims.Holder) {
		h.ID, h.Name, h.Claims = r.Name, r.Name, c.claimsOf(r)
		for _, claim := range h.Claims {
			for other := range table.Stakes(claim.Key) {
				if !c.spend(1) {
					return
				}
				if claims.Conflict(claims.Stake{Holder: h, Claim: claim}, other, claims.Anywhere) {
					c.refused[r.Name], found = fmt.Sprintf("%s belongs to %s, and clusd gives it to only one resource", claim.Text, other.Holder), true
					return
				}
			}
		}
		table.Put(h)
	}
	for _, k := range c.clones {
		add(k.primitive, &claims.Holder{Clone: k.name, Owners: c.someNodes(k.nodes)})
	}
	for _, g := range c.groups {
		for i := 0; g.into == nil && i < len(g.resources); i++ {
			add(g.resources[i], &claims.Holder{Group: g.name, Owners: c.someNodes(g.nodes)})
		}
	}
	return found
}

// claimsOf returns the claims that count while a resource is stopped.
func (c *converter) claimsOf(r *resource) (list []claims.Claim) {
	subject := claims.Resource{Type: r.Type, Properties: map[string]string{}}
	for name, value := range r.Properties {
		if text, ok := value.(string); ok {
			subject.Properties[strings.ToLower(strings.TrimSuffix(name, ":string"))] = text
		}
	}
	if a := c.agents.find(r.Type); a != nil {
		subject.Unique = a.unique
	}
	for _, claim := range claims.Of(subject) {
		if claim.Tenure == claims.Configured {
			list = append(list, claim)
		}
	}
	return list
}
