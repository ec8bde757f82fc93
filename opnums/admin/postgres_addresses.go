package admin

import (
	"cmp"
	"errors"
	"net"
	"net/netip"
	"strings"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover/engine"
	"clusd/internal/api/attribute"
	"clusd/internal/api/bulk"
	"clusd/internal/api/clones"
	"clusd/internal/api/postgres"
	"clusd/internal/api/routed"
	"clusd/opnums/proplist"
	"clusd/opnums/win32"
	"clusd/resmon/types"
)

// This file plans the addresses of a database: that of its primary, and that for readers.

// placeAddress parses an address, and returns the subnet of the cluster network that carries it.
// That subnet supplies a missing prefix length. On a routed network it is the address alone.
func placeAddress(tx *registry.Tx, given string) (placed, subnet netip.Prefix, err error) {
	text, _, hasLength := strings.Cut(given, "/")
	address, err := netip.ParseAddr(text)
	if err == nil && hasLength {
		placed, err = netip.ParsePrefix(given)
	}
	if err != nil {
		return placed, subnet, refusef(win32.ErrInvalidParameter, "%q is not an address such as 192.0.2.100/24", given)
	}
	networks, err := engine.Networks(tx)
	if err != nil {
		return placed, subnet, err
	}
	chosen := engine.DerivedAddress(types.Properties{"Address": text}, networks).Text("Network")
	var known []string
	for _, n := range networks {
		for _, prefix := range []string{n.Prefix, n.IPv6Prefix} {
			p, none := netip.ParsePrefix(prefix)
			if none != nil || n.Role&^schema.RoleInternal == 0 {
				continue
			}
			known = append(known, prefix)
			switch router := routed.Router(p, n.Nodes...); {
			case router == address:
				return placed, subnet, refusef(win32.ErrInvalidParameter, "%s is the router of network %q: choose a free address", address, n.Name)
			case router.IsValid() && address.Is4() && n.Name == chosen:
				subnet = netip.PrefixFrom(address, address.BitLen())
			case p.Contains(address) && p.Bits() > subnet.Bits():
				subnet = p
			}
		}
	}
	if !subnet.IsValid() {
		return placed, subnet, refusef(win32.ErrInvalidParameter, "no network of the cluster that is open to clients holds %s: choose a free address in one of them (%s)",
			address, cmp.Or(strings.Join(known, ", "), "there is none"))
	}
	if !hasLength {
		placed = netip.PrefixFrom(address, subnet.Bits())
	}
	return placed, subnet, nil
}

// addressResource describes the resource for an address.
func addressResource(name, group string, address netip.Prefix, dependencies [][]string) *bulk.Object {
	kind, length := "IPv6 Address", privateProperty("PrefixLength", proplist.SyntaxDWord, registry.EncodeDWord(uint32(address.Bits())))
	if address.Addr().Is4() {
		kind, length = "IP Address", textProperty("SubnetMask", net.IP(net.CIDRMask(address.Bits(), 32)).String())
	}
	return &bulk.Object{
		Ref: bulk.Ref{Class: bulk.ClassResource, Name: name}, Group: group, Type: kind, Dependencies: dependencies,
		Properties: []bulk.Property{textProperty("Address", address.Addr().String()), length},
	}
}

// AddDatabaseReaders creates a group with an address that follows a current standby, and else the
// primary. The group is to be online. The call does not wait for that.
func (s *Session) AddDatabaseReaders(req postgres.ReadersRequest) error {
	s.ask("%s", describeReaders(&req))
	if err := s.requireAll(); err != nil {
		return err
	}
	r := &newReaders{creation: creation{Session: s}}
	if err := s.View(func(tx *registry.Tx) error { return r.plan(tx, req) }); err != nil {
		return err
	}
	if err := s.Update(r.addToCertificate); err != nil {
		return err
	}
	_, err := s.create(func(tx *registry.Tx) (Object, error) { return Object{}, r.storeOnline(tx) })
	return err
}

// addDatabaseReaders implements control.AddDatabaseReaders.
func addDatabaseReaders(s *Session, req postgres.ReadersRequest) (int, error) {
	return 1, s.AddDatabaseReaders(req)
}

func describeReaders(r *postgres.ReadersRequest) string {
	return withDetails("add an address for the readers of database "+r.Name, []string{"address " + r.Address})
}

// newReaders is the state of one AddDatabaseReaders.
type newReaders struct {
	creation
	clone   string
	address netip.Prefix
}

// plan lets every instance that can answer take the group. The group fails back to a standby, so it
// stays with the primary only while no standby can take it.
func (r *newReaders) plan(tx *registry.Tx, req postgres.ReadersRequest) error {
	c, _, err := r.openDatabase(tx, req.Name)
	if err != nil {
		return err
	}
	r.clone = c.Name
	group, marker := postgres.ReadersName(c.Name), postgres.ReadersAttribute(c.Name)
	if attribute.ValidateName(marker) != nil {
		return refusef(win32.ErrInvalidName, "database %q can have no address for readers, because its name has a space or one of = ! < >", c.Name)
	}
	if r.address, _, err = placeAddress(tx, req.Address); err != nil {
		return err
	}
	placement := []bulk.Property{
		listProperty(attribute.NeedsProperty, []string{marker}),
		listProperty(attribute.PrefersProperty, []string{marker + "=" + postgres.ReadsOnStandby}),
		{Name: "AutoFailbackType", Syntax: proplist.SyntaxDWord, Data: registry.EncodeDWord(1)},
	}
	r.objects = []*newObject{
		{Object: &bulk.Object{Ref: bulk.Ref{Class: bulk.ClassGroup, Name: group}, Properties: placement, Spread: true}, id: schema.NewID()},
		{Object: addressResource(postgres.AddressName(group), group, r.address, nil), id: schema.NewID()},
	}
	if err = r.validate(tx); err != nil {
		return err
	}
	return r.claimAll(tx, r.objects)
}

// addToCertificate lets clients verify a server at the address.
func (r *newReaders) addToCertificate(tx *registry.Tx) error {
	_, values, err := r.openDatabase(tx, r.clone)
	if err != nil {
		return err
	}
	names, address := values.list(postgres.PropTLSNames), r.address.Addr().String()
	if values.text(postgres.PropTLS) == "" || contains(names, address) {
		return nil
	}
	e := &cloneEdit{Session: r.Session, Change: &clones.Change{
		Verb: clones.Update, Name: r.clone, Properties: []bulk.Property{listProperty(postgres.PropTLSNames, append(names, address))},
	}}
	if err = e.validate(tx); err != nil {
		return err
	}
	return e.apply(tx)
}

func (r *newReaders) storeOnline(tx *registry.Tx) error {
	if err := r.storeWith(tx, Needs{NeedsClones: &[]string{r.clone}}); err != nil {
		return err
	}
	return r.each(func(o *newObject) error {
		return tx.SetDWord(o.stored.Key, schema.ValPersistentState, schema.PersistentOnline)
	})
}

// chooseReaders chooses the group with the address for readers, unless it has other resources.
func (r *remover) chooseReaders(tx *registry.Tx, clone string) error {
	g, err := r.lookup(tx, schema.ClassGroup, postgres.ReadersName(clone))
	if errors.Is(err, win32.ErrGroupNotFound) {
		return nil
	}
	if err != nil || len(g.members) != 1 || !contains(g.clones, clone) {
		return err
	}
	members, err := r.membersByID(tx, g.members...)
	if len(members) == 1 && (databaseRules{}).createdWith(g.name, members[0].entry) {
		r.resources, r.groups = append(r.resources, members[0]), append(r.groups, g)
	}
	return err
}
