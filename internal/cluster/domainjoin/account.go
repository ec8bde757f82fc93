package domainjoin

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"clusd/clusdb/registry"
	"clusd/internal/api/reason"
	"clusd/internal/host/directory"
	"clusd/msrpc/auth"
	"clusd/opnums/win32"
)

// errChanged means that another node has changed an account during an operation.
var errChanged = reason.Errorf(win32.ErrBusy, "the account was changed through another node meanwhile: try again")

// marker returns the description of the accounts that this cluster has made.
func (s *Service) marker() string { return "Managed by the clusd cluster " + s.cfg.DB.ClusterID() }

// owns reports whether an account of the directory is the cluster's account a.
func (s *Service) owns(a *account, found *directory.Computer) bool {
	return a.GUID != "" && found.GUID == a.GUID || found.Description == s.marker()
}

// lookUp returns the directory's account with the name of a, or nil.
func (op *operation) lookUp(a *account) (*directory.Computer, error) {
	found, err := op.conn.Computer(a.Name)
	if errors.Is(err, directory.ErrNotFound) {
		return nil, nil
	}
	return found, directoryError(err)
}

// find is like lookUp, but refuses an account that belongs to another machine.
func (op *operation) find(a *account) (*directory.Computer, error) {
	found, err := op.lookUp(a)
	if found != nil && !found.Prepared && !op.owns(a, found) {
		return nil, reason.Errorf(win32.ErrObjectAlreadyExists,
			"a machine has already joined as %s$: choose another name, or delete that account if nothing uses it", a.Name)
	}
	return found, err
}

// renew gives an account a new password, and creates it if it is missing. With enable, it also
// enables the account. The password is committed before the directory gets it, so a crash at any
// point loses nothing. It returns the account as the directory has it.
func (op *operation) renew(r *record, a *account, enable bool) (*directory.Computer, error) {
	found, err := op.find(a)
	if err != nil {
		return nil, err
	}
	next, err := op.announce(r.Realm, a, found != nil && found.Prepared)
	if err != nil {
		return nil, err
	}
	settings := directory.Settings{Name: a.Name, Host: a.Host, Description: op.marker(), Password: next.Text}
	switch {
	case found == nil:
		err = op.conn.Create(r.Container, settings)
	case found.Prepared || enable && (found.Disabled || a.Resource == ""):
		err = op.conn.Reset(found, settings)
	default:
		err = op.conn.SetPassword(found, next.Text)
	}
	if err == nil {
		found, err = op.conn.Computer(a.Name)
	}
	if err != nil {
		return nil, directoryError(err)
	}
	return found, op.confirm(r.Realm, a.Name, next, found.GUID)
}

// announce commits the next password of an account, unless it has one, and returns that. It adds a
// new account to the record.
func (op *operation) announce(realm string, a *account, prepared bool) (next *password, _ error) {
	fresh, err := newPassword(a.Name, realm, randomText())
	if err != nil {
		return nil, err
	}
	err = op.update(op.ctx, op.who, realm, func(_ *registry.Tx, r *record) error {
		now := r.account(a.Name)
		if now == nil {
			now = &account{Name: a.Name, Resource: a.Resource, Host: a.Host, Blocked: a.Blocked}
			r.Names = append(r.Names, now)
		}
		if now.Resource != a.Resource || now.Blocked != a.Blocked {
			return errChanged
		}
		if now.Next == nil {
			now.Next = fresh
		}
		now.Prepared = now.Prepared || prepared
		next = now.Next
		return nil
	})
	return next, err
}

// confirm commits that the directory has the announced password.
func (op *operation) confirm(realm, name string, next *password, guid string) error {
	return op.update(op.ctx, op.who, realm, func(tx *registry.Tx, r *record) error {
		a := r.account(name)
		switch {
		case a != nil && a.Current.is(next): // another node has finished the change
			return nil
		case a == nil || !a.Next.is(next):
			return errChanged
		}
		a.promote(tx.Time())
		controller := ""
		if a.GUID != guid {
			controller = `\\` + op.controller
		}
		a.GUID = guid
		return errors.Join(a.show(tx, guid, controller), tx.Asked(registry.Root))
	})
}

// discard deletes an account from the directory, or disables one that an administrator has
// prepared. It leaves the account of another machine alone.
func (op *operation) discard(a *account) error {
	found, err := op.lookUp(a)
	switch {
	case found == nil || !op.owns(a, found):
		return err
	case a.Prepared:
		return directoryError(op.conn.Vacate(found))
	}
	return directoryError(op.conn.Delete(found))
}

// servicesOf returns the service principal names under which clients reach hosts. A host without a
// domain also counts with that of the cluster.
func (r *record) servicesOf(hosts []string) (services []string) {
	for _, host := range hosts {
		forms := []string{host}
		if !strings.Contains(host, ".") {
			forms = append(forms, host+"."+r.dnsName())
		}
		for _, form := range forms {
			for _, class := range []string{auth.ClassCluster, auth.ClassHost} {
				if service := class + "/" + form; !directory.Contains(services, service) {
					services = append(services, service)
				}
			}
		}
	}
	return services
}

// setServices gives an account the services of hosts. It removes only services that the cluster has
// added, and returns an error for each that it cannot add.
func (op *operation) setServices(r *record, a *account, found *directory.Computer, hosts []string) error {
	wanted := r.servicesOf(hosts)
	for _, service := range a.Services {
		if directory.Contains(found.Services, service) && !directory.Contains(wanted, service) {
			if err := op.conn.RemoveService(found, service); err != nil {
				return directoryError(err)
			}
		}
	}
	if !slices.Equal(a.Services, wanted) { // first, so that a crash leaves no service without a record
		if err := op.update(op.ctx, op.who, r.Realm, func(_ *registry.Tx, now *record) error {
			if stored := now.account(a.Name); stored != nil {
				stored.Services = wanted
			}
			return nil
		}); err != nil {
			return err
		}
	}
	var failures error
	for _, service := range wanted {
		if !directory.Contains(found.Services, service) {
			failures = errors.Join(failures, op.addService(found, service))
		}
	}
	return failures
}

// addService adds a service, unless another account has it. A node that has itself joined the
// domain has its own host/NAME, and serves that with its keytab.
func (op *operation) addService(found *directory.Computer, service string) error {
	owner, err := op.conn.ServiceOwner(service)
	switch {
	case errors.Is(err, directory.ErrNotFound):
		return op.conn.AddService(found, service)
	case err != nil:
		return err
	case strings.EqualFold(owner, found.DN), strings.HasPrefix(service, auth.ClassHost+"/"):
		return nil
	}
	return fmt.Errorf("%s belongs to %s: remove it there", service, owner)
}
