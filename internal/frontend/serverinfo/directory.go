package serverinfo

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"clusd/clusdb/sd"
	"clusd/internal/api/access"
	"clusd/internal/api/names"
	"clusd/internal/cluster/accesslist"
	"clusd/msrpc/auth"
	"clusd/msrpc/ndr"
	"clusd/opnums/admin"
)

// The kinds of principal: SID_NAME_USE ([MS-LSAT] 2.2.13).
const (
	kindUser           ndr.Enum = 1
	kindDomain         ndr.Enum = 3
	kindAlias          ndr.Enum = 4
	kindWellKnownGroup ndr.Enum = 5
	kindUnknown        ndr.Enum = 8
)

const builtinDomain = "BUILTIN"

// domainID identifies the domain of a principal. The zero domainID means that it is unknown.
type domainID struct {
	name string
	sid  sd.SID
}

// principal is an account, a group or a domain, or the result of a failed lookup.
type principal struct {
	kind   ndr.Enum
	name   string
	sid    sd.SID // "" for kindUnknown
	domain domainID
}

// newPrincipal returns a principal whose domain has its SID without the relative ID.
func newPrincipal(kind ndr.Enum, domain, name string, sid sd.SID) principal {
	domainSID, _ := splitSID(sid)
	return principal{kind, name, sid, domainID{domain, domainSID}}
}

// rid returns the relative ID. A domain has none.
func (p principal) rid() uint32 {
	if p.kind == kindDomain {
		return math.MaxUint32
	}
	_, rid := splitSID(p.sid)
	return rid
}

// directory holds the principals that the caller of one call may look up.
type directory struct {
	domain Domain
	caller principal
	bySID  map[sd.SID]principal
	byName map[string][]principal // by folded name, in the order of the search
}

// directory returns the well-known principals, the domains, the local accounts whose names the
// caller may learn, and the caller itself.
func (c *call) directory() (*directory, error) {
	server := c.Server()
	d := &directory{domain: c.Domain(), bySID: make(map[sd.SID]principal), byName: map[string][]principal{}}
	d.addWellKnown()
	d.addDomain(server.Name, parseSID(server.SID))
	d.addDomain(d.domain.Name, parseSID(d.domain.SID))
	local := c.Accounts()
	visible, err := accesslist.Visible(c.security, local, c.level == admin.LevelAll)
	if err != nil {
		return nil, fmt.Errorf("read the cluster's access list: %w", err)
	}
	// Each account of the cluster has a SID with a domain part of its own.
	for _, a := range visible {
		d.add(newPrincipal(kindUser, server.Name, a.Name, parseSID(a.SID)))
	}
	d.addCaller(c.rpc.Identity, server.Name, local)
	return d, nil
}

// add adds a principal, unless its SID is unknown or already has a name.
func (d *directory) add(p principal) {
	if _, taken := d.bySID[p.sid]; taken || p.sid == "" {
		return
	}
	d.bySID[p.sid] = p
	folded := names.Fold(p.name)
	d.byName[folded] = append(d.byName[folded], p)
}

func (d *directory) addDomain(name string, sid sd.SID) {
	d.add(principal{kindDomain, name, sid, domainID{name, sid}})
}

func (d *directory) addWellKnown() {
	for _, known := range access.WellKnown() {
		domain, name := splitName(known.Name)
		kind := kindWellKnownGroup
		if domain == builtinDomain {
			kind = kindAlias
		}
		d.add(newPrincipal(kind, domain, name, parseSID(known.SID)))
	}
	builtin, _ := splitSID(sd.Administrators)
	d.addDomain(builtinDomain, builtin)
}

// addCaller sets the caller. Its logon is the only source of the name of a domain's user.
func (d *directory) addCaller(id *auth.Identity, server string, local []access.Name) {
	name, domain := id.User, id.Domain
	if user, suffix, ok := strings.Cut(name, "@"); ok && domain == "" { // NTLM with a principal name
		name, domain = user, suffix
	}
	domain = d.netBIOSName(domain)
	i := slices.IndexFunc(local, func(a access.Name) bool { return a.SID == id.SID })
	if i >= 0 && !id.Shared {
		name, domain = local[i].Name, server // a local logon ignores the domain that the client sends
	}
	d.caller = newPrincipal(kindUser, domain, name, parseSID(id.SID))
	if !id.Shared { // otherwise the SID stands for other users too
		d.add(d.caller)
	}
}

// netBIOSName returns the NetBIOS name for the DNS name of the node's domain, and any other name
// unchanged.
func (d *directory) netBIOSName(domain string) string {
	if domain != "" && names.Equal(domain, d.domain.DNSName) {
		return d.domain.Name
	}
	return domain
}

// splitName returns the parts of DOMAIN\NAME. The domain is "" if text has none.
func splitName(text string) (domain, name string) {
	if before, after, found := strings.Cut(text, `\`); found {
		return before, after
	}
	return "", text
}

// findName looks up NAME, DOMAIN\NAME or NAME@DOMAIN ([MS-LSAT] 3.1.4.5).
func (d *directory) findName(text string) principal {
	domain, name := splitName(text)
	if name == "" { // DOMAIN\ means the domain
		name = domain
	}
	p := d.findIn(domain, d.netBIOSName(name))
	if user, suffix, found := strings.Cut(text, "@"); found && domain == "" && p.kind == kindUnknown {
		return d.findIn(suffix, user)
	}
	return p
}

// findIn looks a name up in a domain, or in all if domain is "".
func (d *directory) findIn(domain, name string) principal {
	domain = d.netBIOSName(domain)
	for _, p := range d.byName[names.Fold(name)] {
		if domain == "" || names.Equal(p.domain.name, domain) {
			return p
		}
	}
	for _, p := range d.byName[names.Fold(domain)] {
		if p.kind == kindDomain {
			return principal{kind: kindUnknown, domain: p.domain}
		}
	}
	return principal{kind: kindUnknown}
}

// findSID looks up a valid SID. An unknown one gets a name as in [MS-LSAT] 3.1.4.9.
func (d *directory) findSID(sid sd.SID) principal {
	if p, known := d.bySID[sid]; known {
		return p
	}
	domain, rid := splitSID(sid)
	if p := d.bySID[domain]; p.kind == kindDomain {
		return principal{kind: kindUnknown, name: fmt.Sprintf("%08X", rid), domain: p.domain}
	}
	return principal{kind: kindUnknown, name: sid.String()}
}
