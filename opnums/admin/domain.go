package admin

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"clusd/clusdb"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover"
	"clusd/failover/engine"
	"clusd/internal/api/control"
	"clusd/internal/api/domain"
	"clusd/internal/api/fileserver"
	"clusd/internal/api/location"
	"clusd/internal/cluster/domainjoin"
	"clusd/opnums/property"
	"clusd/opnums/win32"
)

// DomainService changes the cluster's membership in a domain.
type DomainService = domainjoin.Service

// domainControls returns the codes for the membership in a domain, and for the accounts of names.
func domainControls(class schema.Class) []controlRow {
	switch class { //nolint:exhaustive // the other classes have no such codes
	case 0:
		return []controlRow{
			serveList(control.ReadDomain, (*Session).DomainMembership),
			serve(control.JoinDomain, (*Session).JoinDomain, describeDomainJoin),
			serve(control.LeaveDomain, (*Session).LeaveDomain, describeDomainLeave),
			serveList(control.ChangeDomainPasswords, (*Session).ChangeDomainPasswords),
		}
	case schema.ClassResource:
		return nameAccountControls()
	}
	return nil
}

// describeDomainJoin leaves out the password.
func describeDomainJoin(r *domain.JoinRequest) string {
	return fmt.Sprintf("join the domain %.256s as %.256s", r.Domain, r.User)
}

func describeDomainLeave(r *domain.LeaveRequest) string {
	if r.Force {
		return "leave the domain by force"
	}
	return "leave the domain"
}

// requireDomainService refuses a call that cannot reach a domain.
func (s *Session) requireDomainService() error {
	if s.domain == nil {
		return refusef(win32.ErrNotSupported, "the domain is out of reach: a dry run asks no domain controller")
	}
	return nil
}

// DomainMembership describes the cluster in its domain, and asks a controller about its account.
func (s *Session) DomainMembership() (m domain.Membership, err error) {
	if err = s.requireRead(); err != nil {
		return m, err
	}
	if err = s.requireDomainService(); err != nil {
		return m, err
	}
	if m, err = s.domain.Membership(s.ctx); err != nil {
		return m, err
	}
	err = s.View(func(tx *registry.Tx) error {
		resources, failed := s.catalog(tx, schema.ClassResource)
		if failed != nil {
			return failed
		}
		for i, a := range m.Accounts {
			if r, ok := resources.id(a.Resource); ok {
				m.Accounts[i].Resource = r.name
			}
		}
		return nil
	})
	return m, err
}

// JoinDomain makes the cluster a member of a domain, or repairs its account there.
func (s *Session) JoinDomain(r domain.JoinRequest) (result domain.Result, err error) {
	s.ask("%s", describeDomainJoin(&r))
	if err = s.requireAll(); err != nil {
		return result, err
	}
	if err = r.Check(); err != nil {
		return result, refusef(win32.ErrInvalidParameter, "%w", err)
	}
	if !s.db.AllKnow(registry.RoutineVersion) {
		return result, refusef(win32.ErrClusterUpgradeIncompatible, "cannot join a domain while a node or the witness runs an older clusd: upgrade it first")
	}
	if err = s.requireDomainService(); err != nil {
		return result, err
	}
	var wanted *domainjoin.Wanted
	if err = s.View(func(tx *registry.Tx) (failed error) {
		wanted, failed = s.wantedInDomain(tx)
		return failed
	}); err != nil {
		return result, err
	}
	return s.domain.Join(s.ctx, s.who(), &r, wanted)
}

// LeaveDomain ends the membership, and deletes the accounts that the cluster has created.
func (s *Session) LeaveDomain(r domain.LeaveRequest) (result domain.Result, err error) {
	s.ask("%s", describeDomainLeave(&r))
	if err = s.requireAll(); err != nil {
		return result, err
	}
	if err = s.requireDomainService(); err != nil {
		return result, err
	}
	return s.domain.Leave(s.ctx, s.who(), r.Force, checkAccountUnneeded)
}

// ChangeDomainPasswords gives the accounts of the cluster and of its network names new passwords.
func (s *Session) ChangeDomainPasswords() (result domain.Result, err error) {
	s.ask("%s", control.ChangeDomainPasswords.Action)
	if err = s.requireAll(); err != nil {
		return result, err
	}
	if err = s.requireDomainService(); err != nil {
		return result, err
	}
	return s.domain.ChangePasswords(s.ctx, s.who())
}

// checkAccountUnneeded refuses to give up the cluster's account while the witness logs on with it.
func checkAccountUnneeded(tx *registry.Tx) error {
	store, err := clusdb.ReadWitness(tx)
	if err != nil || store == nil {
		return err
	}
	l, err := location.Decode(store.Location)
	if err == nil && l.UsesClusterAccount() {
		err = refusef(win32.ErrInvalidState, "the witness %s logs on with the cluster's account: first give it an account of its own, or remove it", l)
	}
	return err
}

// checkShareAccount refuses a share without credentials, unless the cluster has an account in a
// domain.
func checkShareAccount(tx *registry.Tx, l location.Location) error {
	if !l.UsesClusterAccount() {
		return nil
	}
	joined, err := domainjoin.Joined(tx)
	if err == nil && !joined {
		err = refusef(win32.ErrNotQuorumCapable, "the share %s needs a user name and a password, because the cluster has not joined a domain; "+
			"or mount it on every node, and give the mount point", l)
	}
	return err
}

// KeepDomain keeps the cluster's accounts and names in its domain until ctx ends. It needs
// Config.Domain.
func (c *Cluster) KeepDomain(ctx context.Context) {
	c.domain.Run(ctx, c.log, c.Session(ctx, Caller{}).wantedInDomain)
}

// wantedInDomain lists the names under which clients reach the cluster.
func (s *Session) wantedInDomain(tx *registry.Tx) (*domainjoin.Wanted, error) {
	cluster, err := schema.ClusterName(tx)
	if err != nil {
		return nil, err
	}
	w := &domainjoin.Wanted{Cluster: engine.NetBIOSName(cluster), Hosts: []string{cluster}}
	nodes, err := schema.Nodes(tx)
	if err != nil {
		return nil, err
	}
	interfaces, err := schema.NetworkInterfaces(tx)
	if err != nil {
		return nil, err
	}
	for _, n := range nodes {
		label, _, _ := strings.Cut(n.Name, ".")
		w.Nodes = append(w.Nodes, n.Name)
		w.Records = append(w.Records, domainjoin.Host{Label: label, Addresses: clientAddresses(interfaces, n.ID), TTL: defaultRecordTTL, Node: true})
	}
	resources, err := s.catalog(tx, schema.ClassResource)
	if err != nil {
		return nil, err
	}
	for r := range resources.entries() {
		if !netNameType(s.types.of(r.kind)) {
			continue
		}
		if err = s.addHost(tx, r, w); err != nil {
			return nil, err
		}
		n, against, failed := s.nameInDomain(tx, r)
		switch {
		case failed != nil:
			return nil, failed
		case n.Resource == "":
			w.Hosts = append(w.Hosts, n.Hosts...)
		case against == "":
			w.Names = append(w.Names, n)
		}
	}
	return w, nil
}

// nameInDomain describes a network name. against says why it gets no account of its own, if so.
func (s *Session) nameInDomain(tx *registry.Tx, r *entry) (n domainjoin.Name, against string, _ error) {
	short, err := s.shortName(tx, r)
	if err != nil {
		return n, "", err
	}
	n = domainjoin.Name{Resource: r.id, Name: engine.NetBIOSName(short)}
	label, err := s.netName(tx, r, schema.ValDNSName)
	if err != nil {
		return n, "", err
	}
	full, err := s.fullName(tx, r)
	if err != nil {
		return n, "", err
	}
	n.Hosts = slices.DeleteFunc([]string{short, label, full}, func(host string) bool { return host == "" })
	core, err := tx.String(registry.Root, schema.ValNameResource)
	if err != nil || registry.SameName(core, r.id) {
		n.Resource = ""
		return n, "", err
	}
	state, err := s.resourceState(tx, r)
	if err != nil {
		return n, "", err
	}
	n.Online = state == failover.ResourceOnline
	if short == "" {
		return n, "its property Name is not set", nil
	}
	against, err = s.againstAccount(tx, r)
	return n, against, err
}

// againstAccount returns why the cluster leaves the account of a network name to others, or "".
func (s *Session) againstAccount(tx *registry.Tx, r *entry) (string, error) {
	key, err := (&property.Object{Tx: tx, Key: r.key}).Parameters()
	if err != nil {
		return "", err
	}
	if key != 0 {
		if aware, failed := tx.DWord(key, "ADAware", 1); failed != nil || aware == 0 {
			return "its property ADAware is 0", failed
		}
	}
	served, err := s.hasFileServer(tx, r)
	if served {
		return "its group has a file server, which joins the domain by itself", nil
	}
	return "", err
}

// hasFileServer reports whether the group of a resource has a file server.
func (s *Session) hasFileServer(tx *registry.Tx, r *entry) (bool, error) {
	group, err := s.groupOf(tx, r)
	if err != nil {
		return false, err
	}
	resources, err := s.catalog(tx, schema.ClassResource)
	if err != nil {
		return false, err
	}
	return slices.ContainsFunc(group.members, func(id string) bool {
		other, ok := resources.id(id)
		return ok && registry.SameName(other.kind, fileserver.Type)
	}), nil
}
