package manifest

import (
	"slices"
	"strings"

	"clusd/internal/api/bulk"
	"clusd/internal/api/claims"
	"clusd/internal/api/clones"
	"clusd/opnums/client"
)

// This file plans for the things that only one resource may have, such as an address.

// noteClaims queues a changed resource for the server's check of claims. It reports whether the
// change can affect a claim.
func (p *planner) noteClaims(g *groupSpec, r *resourceSpec, change *bulk.Object) bool {
	list := slices.DeleteFunc(slices.Clone(change.Properties), func(x bulk.Property) bool { return !x.Private || !claims.Reads(r.Type, x.Name) })
	if len(list) > 0 {
		p.check.Claims = append(p.check.Claims, bulk.Object{Ref: change.Ref, Type: r.Type, Group: g.Name, Owners: r.PossibleOwners, Properties: list})
	}
	return len(list) > 0
}

// noteCloneClaims queues a new clone. Its own dry run does not see the other objects of the plan.
func (p *planner) noteCloneClaims(spec *cloneSpec, change *clones.Change) {
	if change.Verb == clones.Create {
		owners := nodesOfCopies(spec.Type, change, spec.Nodes)
		p.check.Claims = append(p.check.Claims, bulk.Object{Ref: spec.ref(), Type: spec.Type, Owners: owners, Properties: change.Properties})
	}
}

// maxClaimBytes limits the estimated size of one request, of which a server accepts 4 MiB.
const maxClaimBytes = 3 << 20

// claimRequests returns the requests that check the claims. There are several only if one would be
// too large. A conflict between two of them is then refused when its step runs.
func (p *planner) claimRequests() (requests []bulk.CheckRequest) {
	const objectBytes, propertyBytes = 80, 60 // of JSON, besides names and data
	size := maxClaimBytes
	for _, o := range p.check.Claims {
		n := objectBytes + len(o.Name) + len(o.Type) + len(o.Group) + len(strings.Join(o.Owners, `","`))
		for _, x := range o.Properties {
			n += propertyBytes + len(x.Name) + len(x.Data)*4/3
		}
		if size += n; size > maxClaimBytes {
			requests, size = append(requests, bulk.CheckRequest{}), n
		}
		last := &requests[len(requests)-1]
		last.Claims = append(last.Claims, o)
	}
	return requests
}

// release adds the step by which a stopped resource gives up what another one is to get. A later
// step sets the new values, so two resources can swap their addresses.
func (p *planner) release(o *bulk.Object) {
	list, names := fromBulk(o.Properties), make([]string, len(o.Properties))
	for i := range list {
		list[i].Data, names[i] = nil, list[i].Name
	}
	p.at = o.Group
	p.add(phaseRelease, objectStep("update", client.Resources, o.Name, func(r *client.Object) error { return r.SetProperties(list) },
		"reset properties of %s %q, whose values pass to another resource: %s", strings.Join(names, " ")))
}
