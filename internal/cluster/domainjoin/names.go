package domainjoin

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"slices"
	"strings"
	"time"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/internal/api/domain"
	"clusd/internal/api/reason"
	"clusd/internal/host/directory"
	"clusd/internal/host/kdc"
	"clusd/opnums/win32"
)

// This file has the operations behind the control codes of network names ([MS-CMRP] 3.1.4.3.1.33 to
// 37, 58, 59 and 63).

// Name is a network name that may have an account.
type Name struct {
	Resource string   // its ID; "" for the cluster's name
	Name     string   // its NetBIOS name in upper case
	Hosts    []string // its names in DNS, with or without a domain
	Online   bool
}

// accountOf returns the account of a name. If there is none, it returns one that is not in the
// record.
func (r *record) accountOf(n *Name) (*account, error) {
	if n.Resource == "" {
		return r.Cluster, nil
	}
	a := r.account(n.Name)
	switch {
	case a == nil:
		return &account{Name: n.Name, Resource: n.Resource, Host: strings.ToLower(n.Name + "." + r.Realm)}, nil
	case a == r.Cluster:
		return nil, reason.Errorf(win32.ErrAccessDenied, "%s$ is the account of the cluster itself", a.Name)
	case a.Resource != n.Resource:
		return nil, reason.Errorf(win32.ErrBusy, "the account %s$ of a former network name has not been removed yet: try again", a.Name)
	}
	return a, nil
}

// Verify logs on as the account of a name. The error is nil, ErrNotJoined, ErrNoController or a
// cause of package kdc, unless the check itself fails.
func (s *Service) Verify(ctx context.Context, n *Name) error {
	r := s.cfg.Member.current()
	if r == nil {
		return ErrNotJoined
	}
	name := n.Name
	var passwords []*password
	if a, err := r.accountOf(n); err == nil { // otherwise the name has no password
		name = a.Name
		passwords = a.candidates(time.Now())
	}
	if err := s.reads.take(ctx); err != nil {
		return err
	}
	defer s.reads.release()
	_, err := s.verify(ctx, r.Realm, name, passwords)
	return err
}

// Container is where the accounts of network names are created.
type Container struct {
	Name      string
	Default   bool // it is the domain's default for computers
	MayCreate bool // the cluster's account may create computers in it
}

// Container asks a controller about the container of new accounts.
func (s *Service) Container(ctx context.Context) (c Container, err error) {
	err = s.ask(ctx, func(op *operation) error {
		allowed, failed := op.conn.MayCreate(op.loaded.Container)
		c = Container{Name: op.loaded.Container, Default: op.loaded.DefaultOU, MayCreate: allowed}
		return directoryError(failed)
	})
	return c, err
}

// CheckManageable returns an error unless the account name$ exists, and the cluster may manage it.
func (s *Service) CheckManageable(ctx context.Context, name string) error {
	return s.ask(ctx, func(op *operation) error {
		a := cmp.Or(op.loaded.account(name), &account{Name: name})
		switch found, failed := op.find(a); {
		case failed != nil:
			return failed
		case found == nil:
			return reason.Errorf(statusNoObject, "the domain has no account %s$", a.Name)
		case !found.Writable:
			return reason.Errorf(statusNoRight, "%s$ may not change %s: give it full control there", op.loaded.Cluster.Name, found.DN)
		}
		return nil
	})
}

// Reset gives the account of a name a new password, and enables it. It creates a missing account.
func (s *Service) Reset(ctx context.Context, who registry.Who, n *Name) error {
	return s.asCluster(ctx, who, func(op *operation) error {
		a, err := op.loaded.accountOf(n)
		if err != nil {
			return err
		}
		return op.establish(op.loaded, a, n, true)
	})
}

// establish gives the account of a name a new password and its services.
func (op *operation) establish(r *record, a *account, n *Name, enable bool) error {
	found, err := op.renew(r, a, enable)
	if err != nil {
		return err
	}
	return op.equip(r, a, found, n)
}

// equip gives the cluster control of the account of a name, and gives that account its services.
func (op *operation) equip(r *record, a *account, found *directory.Computer, n *Name) error {
	if !found.Writable { // the creator of an account may change its permissions, but not all of its services
		cluster, failed := op.conn.Computer(r.Cluster.Name)
		if failed == nil {
			failed = op.conn.GrantControl(found, cluster)
		}
		if failed != nil {
			return directoryError(failed)
		}
	}
	return op.setServices(r, a, found, r.servicesOfName(n))
}

// Delete deletes the account of a name, which then cannot come online. guid must be that of the
// account. check runs in the update, and may refuse. The cluster's own account takes the membership
// with it.
func (s *Service) Delete(ctx context.Context, who registry.Who, n *Name, guid string, check func(*registry.Tx) error) error {
	identify := func(r *record) (*account, error) {
		a, err := r.accountOf(n)
		if err == nil && (a.GUID == "" || a.GUID != plainGUID(guid)) {
			err = reason.Errorf(statusNoObject, "%.64q is not the GUID of an account of this name: see its property %s", guid, schema.ValAccountGUID)
		}
		return a, err
	}
	if n.Resource == "" {
		return s.deleteCluster(ctx, who, identify, check)
	}
	return s.asCluster(ctx, who, func(op *operation) error {
		var former account
		if err := s.update(op.ctx, who, op.loaded.Realm, func(tx *registry.Tx, r *record) error {
			a, failed := identify(r)
			if failed != nil {
				return failed
			}
			former = *a
			*a = account{Name: a.Name, Resource: a.Resource, Host: a.Host, GUID: a.GUID, Prepared: a.Prepared, Blocked: domain.StatusDeleted}
			return errors.Join(check(tx), a.show(tx, "", ""), tx.Asked(registry.Root))
		}); err != nil {
			return err
		}
		_, err := op.discard(&former) // to disable a protected account is enough
		return err
	})
}

func (s *Service) deleteCluster(ctx context.Context, who registry.Who, identify func(*record) (*account, error), check func(*registry.Tx) error) error {
	result, err := s.Leave(ctx, who, false, func(tx *registry.Tx) error {
		r, failed := read(tx)
		if failed != nil || r == nil {
			return failed
		}
		if _, failed = identify(r); failed != nil {
			return failed
		}
		return check(tx)
	})
	if err == nil && len(result.Notes) > 0 {
		err = reason.Errorf(statusDirectory, "the cluster has left the domain, but you must %s", strings.Join(result.Notes, "; "))
	}
	return err
}

// plainGUID returns a GUID in the form of directory.Computer.GUID. It also accepts the form with
// hyphens, whose first three fields are little-endian ([MS-DTYP] 2.3.4).
func plainGUID(text string) string {
	fields := strings.Split(strings.Trim(text, "{}"), "-")
	var all []byte
	for i, field := range fields {
		b, err := hex.DecodeString(field)
		if err != nil {
			return ""
		}
		if len(fields) > 1 && i < 3 {
			slices.Reverse(b)
		}
		all = append(all, b...)
	}
	return hex.EncodeToString(all)
}

// Given is what a client says about the account of a name. GUID and Controller may be empty.
type Given struct{ Password, GUID, Controller string }

// SetPassword stores what a client has set in the directory. If a controller refuses the password,
// the name cannot come online. Otherwise the cluster soon replaces it with a random one. check runs
// in the update, and may refuse.
func (s *Service) SetPassword(ctx context.Context, who registry.Who, n *Name, given Given, check func(*registry.Tx) error) error {
	r, err := s.load(ctx)
	if err != nil {
		return err
	}
	a, err := r.accountOf(n)
	if err != nil {
		return err
	}
	p, err := newPassword(a.Name, r.Realm, given.Password)
	if err != nil {
		return err
	}
	var blocked uint32
	if n.Resource != "" { // administrators need the cluster's own name to reach it
		_, err = s.verify(ctx, r.Realm, a.Name, present(p))
		if errors.Is(err, kdc.ErrWrongKey) || errors.Is(err, kdc.ErrUnknownAccount) {
			blocked = domain.StatusRefused
		}
	}
	return s.update(ctx, who, r.Realm, func(tx *registry.Tx, now *record) error {
		stored, failed := now.accountOf(n)
		if failed != nil {
			return failed
		}
		if now.account(stored.Name) == nil {
			now.Names = append(now.Names, stored)
		}
		stored.Given = p
		stored.Blocked = blocked
		return errors.Join(check(tx), stored.show(tx, given.GUID, given.Controller), tx.Asked(registry.Root))
	})
}

// Recheck lets a name come online again if the domain accepts the password that it had refused.
func (s *Service) Recheck(ctx context.Context, who registry.Who, n *Name) error {
	r, err := s.load(ctx)
	if err != nil {
		return err
	}
	a, err := r.accountOf(n)
	if err != nil || a.Blocked != domain.StatusRefused {
		return err
	}
	if _, err = s.verify(ctx, r.Realm, a.Name, present(a.Given)); err != nil {
		return logonError(a.Name+"$", err)
	}
	return s.update(ctx, who, r.Realm, func(tx *registry.Tx, now *record) error {
		stored := now.account(a.Name)
		if stored == nil || !stored.Given.is(a.Given) {
			return errChanged
		}
		stored.Blocked = 0
		return errors.Join(stored.show(tx, "", ""), tx.Asked(registry.Root))
	})
}
