package domainjoin

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"clusd/clusdb/registry"
	"clusd/internal/api/domain"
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
	found, _, err := op.findRetired(a)
	return found, err
}

// findRetired is like find, and also returns the ledger's entry if the cluster has once disabled the
// account.
func (op *operation) findRetired(a *account) (*directory.Computer, *retiredAccount, error) {
	found, err := op.lookUp(a)
	if found == nil {
		return nil, nil, err
	}
	l, err := op.ledger()
	if err != nil {
		return nil, nil, err
	}
	retired := l.retired(found)
	if !found.Prepared && retired == nil && !op.owns(a, found) {
		return nil, nil, reason.Errorf(win32.ErrObjectAlreadyExists,
			"a machine has already joined as %s$: choose another name, or delete that account if nothing uses it", a.Name)
	}
	return found, retired, nil
}

// passwordError means that the directory keeps the former password of an account, which works.
type passwordError struct{ error }

func (e passwordError) Unwrap() error { return e.error }

// renew gives an account a new random password, and creates it if it is missing. With enable, it
// also enables the account. It returns the account as the directory has it.
func (op *operation) renew(r *record, a *account, enable bool) (*directory.Computer, error) {
	return op.renewWith(r, a, &password{Text: randomText()}, enable)
}

// renewWith is like renew for a given password. An unfinished change goes on with its own. The
// password is committed before the directory gets it, so a crash at any point loses nothing.
func (op *operation) renewWith(r *record, a *account, fresh *password, enable bool) (*directory.Computer, error) {
	found, retired, err := op.findRetired(a)
	if err != nil {
		return nil, err
	}
	prepared := found != nil && found.Prepared
	if retired != nil {
		prepared = retired.Prepared
		a.GUID = found.GUID // the ledger proves nothing once the password has changed
	}
	next, err := op.announce(r.Realm, a, fresh, prepared)
	if err != nil {
		return nil, err
	}
	settings := directory.Settings{Name: a.Name, Host: a.Host, Description: op.marker(), Password: next.Text}
	switch {
	case found == nil:
		err = op.conn.Create(r.Container, settings)
	case found.Prepared, retired != nil, enable && (found.Disabled || a.Resource == ""):
		err = op.conn.Reset(found, settings)
	default:
		if err = op.conn.SetPassword(found, next.Text); err != nil && a.Current != nil && a.Given == nil {
			err = passwordError{err}
		}
	}
	if err == nil {
		found, err = op.conn.Computer(a.Name)
	}
	if err != nil {
		return nil, directoryError(err)
	}
	if a.Resource == "" {
		op.used = next
	}
	return found, op.confirm(r.Realm, a.Name, next, found.GUID)
}

// announce commits the next password of an account, unless it has one, and returns that. It adds a
// new account to the record.
func (op *operation) announce(realm string, a *account, fresh *password, prepared bool) (next *password, _ error) {
	fresh, err := fresh.withKeys(a.Name, realm)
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
		if now.Current == nil {
			now.GUID = cmp.Or(now.GUID, a.GUID)
		}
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

// discard deletes an account from the directory. It disables one that an administrator has prepared
// or protected. undeleted says why it has just disabled one that it should have deleted. It leaves
// the account of another machine alone.
func (op *operation) discard(a *account) (undeleted, _ error) {
	found, err := op.lookUp(a)
	if found == nil || !op.owns(a, found) {
		return nil, err
	}
	description := op.marker()
	if !a.Prepared {
		if undeleted = op.conn.Delete(found); undeleted == nil {
			return nil, nil
		}
		description = "" // it tells the administrator where the account comes from
	}
	if err = op.cfg.DB.Update(op.ctx, op.who, func(tx *registry.Tx) error {
		return changeLedger(tx, func(l *ledger) { l.retire(found, a.Prepared) })
	}); err != nil {
		return nil, err
	}
	services := a.Services
	if a.Blocked == domain.StatusDeleted { // the record no longer has them
		services = op.loaded.servicesOfName(&Name{Hosts: []string{a.Name}})
	}
	if err = op.conn.Vacate(found, services, description); err != nil {
		return nil, directoryError(errors.Join(undeleted, err))
	}
	if found.Disabled {
		return nil, nil
	}
	return undeleted, nil
}

// The classes of the service principal names that Windows gives the accounts of a cluster.
const (
	classVirtualServer = "MSClusterVirtualServer" // of each network name
	classServerCluster = "MSServerCluster"        // of the cluster's own name
)

// servicesOf returns the service principal names under which clients reach hosts, and those of
// further classes. A host without a domain also counts with that of the cluster.
func (r *record) servicesOf(hosts []string, classes ...string) (services []string) {
	classes = append([]string{auth.ClassCluster, auth.ClassHost, auth.ClassWSMan}, classes...)
	for _, host := range hosts {
		forms := []string{host}
		if !strings.Contains(host, ".") {
			forms = append(forms, host+"."+r.dnsName())
		}
		for _, form := range forms {
			for _, class := range classes {
				if service := class + "/" + form; !directory.Contains(services, service) {
					services = append(services, service)
				}
			}
		}
	}
	return services
}

func (r *record) servicesOfName(n *Name) []string { return r.servicesOf(n.Hosts, classVirtualServer) }

func (r *record) servicesOfCluster(w *Wanted) []string {
	return append(r.servicesOf(w.Hosts, classVirtualServer, classServerCluster), r.servicesOf(w.Nodes)...)
}

// setServices gives an account the wanted services. It removes only services that the cluster has
// added, and returns an error for each that it cannot add.
func (op *operation) setServices(r *record, a *account, found *directory.Computer, wanted []string) error {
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
// domain has its own host/NAME and maybe WSMAN/NAME, and serves those with its keytab.
func (op *operation) addService(found *directory.Computer, service string) error {
	owner, err := op.conn.ServiceOwner(service)
	switch {
	case errors.Is(err, directory.ErrNotFound):
		return op.conn.AddService(found, service)
	case err != nil:
		return err
	case strings.EqualFold(owner, found.DN), strings.HasPrefix(service, auth.ClassHost+"/"), strings.HasPrefix(service, auth.ClassWSMan+"/"):
		return nil
	}
	return fmt.Errorf("%s belongs to %s: remove it there", service, owner)
}
