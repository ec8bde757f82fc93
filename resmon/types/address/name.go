package address

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"sync"

	"clusd/internal/api/domain"
	"clusd/internal/host/dnsupdate"
	"clusd/resmon/types"
)

// nameType implements Network Name and Distributed Network Name. A name consists of a setting that
// dependents use, and of DNS records.
type nameType struct{}

// nameInstance is one resource.
type nameInstance struct {
	env types.Env

	mu        sync.Mutex // guards what follows
	resource  types.Resource
	registrar *registrar // nil when offline or without a DNS server
	unlisted  bool       // online without a DNS server
}

func (nameType) Open(env types.Env, r types.Resource) (types.Instance, error) {
	env.PollLooksAlive(false) // a name cannot fail
	return &nameInstance{env: env, resource: r}, nil
}

// Online checks the name and starts registering it in DNS. It waits for the registration only if
// RequireDNS is set.
func (n *nameInstance) Online(ctx context.Context) error {
	n.mu.Lock()
	r := n.resource
	n.mu.Unlock()
	if hostName(r.Properties) == "" {
		return errors.New("neither of the properties Name and DnsName is set")
	}
	if err := checkAccount(r.Properties); err != nil {
		return err
	}
	u, err := updateOf(r)
	if err != nil {
		return err
	}
	n.env.Publish(types.Properties{"InUseNetworks": inUse(r), "DnsSuffix": strings.TrimSuffix(u.zone, ".")})
	if len(u.servers) == 0 {
		if r.Properties.Number("RequireDNS") == 1 {
			return errors.New("property RequireDNS is 1, but DnsServer is not set")
		}
		n.env.Status("property DnsServer is not set, so the name is registered in DNS only if the cluster has joined a domain", 0)
		n.mu.Lock()
		defer n.mu.Unlock()
		n.unlisted = true
		return nil
	}
	g := newRegistrar(n.env, r)
	if r.Properties.Number("RequireDNS") == 1 {
		if err := g.register(ctx); !registered(err) {
			return fmt.Errorf("RequireDNS is 1: %w", err)
		}
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.registrar = g
	g.start()
	return nil
}

// checkAccount refuses a name whose computer account a client has made unusable ([MS-CMRP] 3.1.4.3.1.33
// and 34). It asks no controller, so a dead one keeps no name offline.
func checkAccount(p types.Properties) error {
	switch p.Number("StatusKerberos") {
	case domain.StatusRefused:
		return errors.New("the domain refuses the password that a client has stored for the name's account: run clusctl cluster domain passwd")
	case domain.StatusDeleted:
		return errors.New("a client has deleted the name's computer account: delete the resource, or restore the account with clusctl cluster domain passwd")
	}
	return nil
}

// Offline leaves the records in DNS, as Windows does: the next owner replaces them.
func (n *nameInstance) Offline(ctx context.Context) error { return n.Terminate(ctx) }

func (n *nameInstance) Terminate(context.Context) error {
	n.mu.Lock()
	g := n.registrar
	n.registrar, n.unlisted = nil, false
	n.mu.Unlock()
	if g != nil {
		g.stop()
	}
	return nil
}

// Reload applies changed networks, nodes and providers, and updates the records.
func (n *nameInstance) Reload(_ context.Context, r types.Resource) (done bool, err error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if hostName(r.Properties) != hostName(n.resource.Properties) {
		return false, nil // dependents use the old name
	}
	u, err := updateOf(r)
	if err != nil {
		return false, err
	}
	if (n.registrar == nil) != (len(u.servers) == 0) {
		return false, nil
	}
	n.resource = r
	if n.registrar != nil {
		n.registrar.change(r)
	}
	return true, nil
}

func (n *nameInstance) LooksAlive(context.Context) error     { return nil }
func (n *nameInstance) Active(context.Context) (bool, error) { return false, nil }

// IsAlive updates the DNS records if the addresses have changed. A failed update never fails the
// resource.
func (n *nameInstance) IsAlive(context.Context) error {
	n.mu.Lock()
	g := n.registrar
	n.mu.Unlock()
	if g != nil {
		g.follow()
	}
	return nil
}

func (n *nameInstance) Close() error { return n.Terminate(context.Background()) }

// Control answers CLUSCTL_RESOURCE_NETNAME_REGISTER_DNS_RECORDS ([MS-CMRP] 3.1.4.3.1.31).
func (n *nameInstance) Control(ctx context.Context, code uint32, _ []byte) (out []byte, status uint32) {
	const (
		registerRecords   = 0x01000172
		invalidFunction   = 1
		resourceNotOnline = 5004
		noDNSServers      = 9852
	)
	if code != registerRecords {
		return nil, invalidFunction
	}
	n.mu.Lock()
	g, unlisted := n.registrar, n.unlisted
	n.mu.Unlock()
	switch {
	case unlisted:
		return nil, noDNSServers
	case g == nil:
		return nil, resourceNotOnline
	}
	return nil, dnsupdate.Status(g.register(ctx))
}

// hostName returns the DNS label: DnsName, or else Name.
func hostName(p types.Properties) string {
	if name := p.Text("DnsName"); name != "" {
		return name
	}
	return p.Text("Name")
}

// addressesOf returns the addresses that the name resolves to. For a Network Name these are its
// providers' addresses on this node, or all of them with RegisterAllProvidersIP. For a distributed
// name they are the addresses of all nodes on client networks.
func addressesOf(r types.Resource) ([]netip.Addr, error) {
	if strings.EqualFold(r.Type, typeDistributed) {
		return OfNodes(r), nil
	}
	var list []netip.Addr
	for _, p := range r.Providers {
		a, err := Of(p)
		if err != nil {
			return nil, err
		}
		if !a.IsValid() || slices.Contains(list, a) {
			continue
		}
		here, _, err := holders(a)
		if err != nil {
			return nil, err
		}
		if len(here) > 0 || r.Properties.Number("RegisterAllProvidersIP") == 1 {
			list = append(list, a)
		}
	}
	return list, nil
}

// OfNodes returns the addresses of a distributed name.
func OfNodes(r types.Resource) (list []netip.Addr) {
	for _, n := range clientNetworks(r) {
		for _, text := range n.Nodes {
			if a, err := netip.ParseAddr(text); err == nil && !slices.Contains(list, a) {
				list = append(list, a)
			}
		}
	}
	return list
}

// Stored returns the address of an address resource as the database has it. It may be invalid.
func Stored(p types.Properties) netip.Addr {
	if byDHCP(p) {
		return preferred(p)
	}
	a, _ := netip.ParseAddr(p.Text("Address")) // without one it cannot be online
	return a
}

// Aliases returns the further names of a network name, without a zone.
func Aliases(p types.Properties) []string { return words(p.Text("Aliases")) }

// clientNetworks returns the client networks that are not excluded by name or ID.
func clientNetworks(r types.Resource) []types.Network {
	excluded := r.Properties.Texts("ExcludeNetworks")
	if text := r.Properties.Text("ExcludeNetworks"); text != "" {
		excluded = split(text)
	}
	return slices.DeleteFunc(slices.Clone(r.Networks), func(n types.Network) bool {
		return n.Role&clientRole == 0 || slices.ContainsFunc(excluded, func(e string) bool {
			return strings.EqualFold(e, n.Name) || strings.EqualFold(e, n.ID)
		})
	})
}

// inUse returns the IDs of the networks that contain the name's addresses.
func inUse(r types.Resource) []string {
	addrs, err := addressesOf(r)
	if err != nil {
		return nil
	}
	var ids []string
	for _, n := range clientNetworks(r) {
		holds := func(a netip.Addr) bool {
			on, none := NetworkOf(types.Resource{Networks: r.Networks, Properties: types.Properties{"Address": a.String()}})
			return subnetFor(n, a).Contains(a) || none == nil && on.ID == n.ID
		}
		if slices.ContainsFunc(addrs, holds) {
			ids = append(ids, n.ID)
		}
	}
	return ids
}

// split splits a list of networks at semicolons or, if it has none, at commas. Network names may
// contain spaces.
func split(text string) []string {
	if strings.Contains(text, ";") {
		var list []string
		for part := range strings.SplitSeq(text, ";") {
			list = append(list, strings.TrimSpace(part))
		}
		return list
	}
	return strings.FieldsFunc(text, func(r rune) bool { return r == ',' })
}

// checkName validates names by the rules of both NetBIOS and DNS, since clients may use either. It
// also validates the DNS update properties.
func checkName(p types.Properties) error {
	short, long := p.Text("Name"), p.Text("DnsName")
	// Windows truncates long names, so this one may end with a hyphen.
	if long != "" && len(short) == netBIOSName {
		short = strings.TrimRight(short, "-")
	}
	for _, c := range []struct {
		key, name string
		limit     int
	}{{"Name", short, netBIOSName}, {"DnsName", long, dnsLabel}} {
		if c.name != "" {
			if err := label(c.name, c.limit); err != nil {
				return fmt.Errorf("property %s: %w", c.key, err)
			}
		}
	}
	for _, alias := range words(p.Text("Aliases")) {
		if err := label(alias, dnsLabel); err != nil {
			return fmt.Errorf("property Aliases: %w", err)
		}
	}
	return checkUpdate(p)
}

// Maximum lengths of a NetBIOS name and a DNS label, in bytes.
const (
	netBIOSName = 15
	dnsLabel    = 63
)

func label(name string, limit int) error {
	switch {
	case len(name) > limit:
		return fmt.Errorf("%q is longer than %d characters", name, limit)
	case strings.IndexFunc(name, notHostName) >= 0:
		return fmt.Errorf("%q may hold only ASCII letters, digits and hyphens", name)
	case strings.HasPrefix(name, "-"), strings.HasSuffix(name, "-"):
		return fmt.Errorf("%q begins or ends with a hyphen", name)
	case strings.Trim(name, "0123456789") == "":
		return fmt.Errorf("%q is a number", name)
	}
	return nil
}

func notHostName(r rune) bool {
	return r != '-' && (r < '0' || r > '9') && (r < 'a' || r > 'z') && (r < 'A' || r > 'Z')
}

// words splits a list at commas, semicolons and white space.
func words(text string) []string {
	return strings.FieldsFunc(text, func(r rune) bool { return strings.ContainsRune(",; \t", r) })
}
