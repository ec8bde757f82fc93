package domainjoin

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/internal/api/domain"
	"clusd/internal/api/reason"
	"clusd/internal/host/directory"
	"clusd/internal/host/kdc"
	"clusd/internal/text/printable"
	"clusd/opnums/win32"
)

// Join makes the cluster a member of a domain. In a member, it repairs the cluster's account. It
// does not keep the administrator's password.
func (s *Service) Join(ctx context.Context, who registry.Who, req *domain.JoinRequest, wanted *Wanted) (result domain.Result, _ error) {
	op, end, err := s.begin(ctx, who, &s.changes)
	if err != nil {
		return result, err
	}
	defer end()
	realm := strings.ToUpper(req.Domain)
	var r *record
	if err = s.cfg.DB.View(op.ctx, func(tx *registry.Tx) (failed error) {
		r, failed = recordForJoin(tx, realm, wanted.Cluster)
		return failed
	}); err != nil {
		return result, err
	}
	if err = op.connect(realm, req.Account(), func(ctx context.Context, addr string) (*kdc.Session, error) {
		return kdc.LoginWithPassword(ctx, req.Account(), realm, req.Password, addr)
	}); err != nil {
		return result, err
	}
	if r, err = op.prepareJoin(r, req.OU); err != nil {
		return result, err
	}
	found, err := op.renew(r, r.Cluster, true)
	if errors.Is(err, statusNoRight) && !r.joined() {
		err = fmt.Errorf("%w; if the account has rights only in one organizational unit, name that", err)
		if r.Cluster.Next == nil { // no earlier attempt has reached the directory either
			err = errors.Join(err, op.withdraw())
		}
	}
	if err != nil {
		return result, err
	}
	note := func(text string, err error) {
		if err != nil {
			result.Notes = append(result.Notes, text+": "+oneLine(err))
		}
	}
	note("the cluster cannot add nodes to its account or change its password", op.conn.GrantControl(found, found))
	note("the cluster cannot create the accounts of network names", op.conn.GrantCreation(r.Container, found))
	refused := op.grantNames(r, found)
	note("Kerberos does not work for all names", op.finishJoin(wanted))
	if op.conn != nil {
		note("the domain's DNS does not have all names yet", op.registerHosts(wanted.Records, map[string]string{}, false))
	}
	note("the cluster cannot manage the accounts of all network names, so give "+r.Cluster.Name+"$ full control of them", op.unmanaged(refused))
	return result, nil
}

// grantNames gives the cluster's account control of the accounts of its names. One that a repair has
// created has a new SID, and none of the former rights. It returns the failures by name.
func (op *operation) grantNames(r *record, cluster *directory.Computer) map[string]error {
	refused := map[string]error{}
	for _, a := range r.Names {
		found, err := op.lookUp(a)
		if found != nil && found.GUID == a.GUID {
			err = op.conn.GrantControl(found, cluster)
		}
		if err != nil {
			refused[a.Name] = err
		}
	}
	return refused
}

// unmanaged returns the failures of grantNames, except for accounts that the cluster may change
// anyway. It follows finishJoin, which connects as the cluster.
func (op *operation) unmanaged(refused map[string]error) error {
	if op.conn != nil {
		maps.DeleteFunc(refused, func(name string, _ error) bool {
			found, err := op.conn.Computer(name)
			return err == nil && found.Writable
		})
	}
	return summary(refused)
}

// withdraw deletes the record of a join that has changed nothing in the directory.
func (op *operation) withdraw() error {
	return op.cfg.DB.Update(op.ctx, op.who, func(tx *registry.Tx) error {
		r, err := read(tx)
		if err != nil || r == nil || r.joined() {
			return err
		}
		_, err = forget(tx)
		return err
	})
}

// finishJoin adds the services as the cluster's account. An administrator with delegated rights may
// add only those that match the name of the account.
func (op *operation) finishJoin(wanted *Wanted) error {
	defer op.conn.Close()
	op.conn = nil
	if err := op.connectAsCluster(); err != nil {
		return err
	}
	return op.updateCluster(op.loaded, wanted)
}

func oneLine(err error) string { return printable.OneLine(err.Error()) }

// recordForJoin returns the record that a join continues, or a new one. An account keeps its name
// when the cluster is renamed.
func recordForJoin(tx *registry.Tx, realm, cluster string) (*record, error) {
	r, err := read(tx)
	switch {
	case err != nil:
		return nil, err
	case r.joined() && r.Realm != realm:
		return nil, reason.Errorf(win32.ErrInvalidState, "the cluster is a member of %s: leave that domain first", r.dnsName())
	case r.joined(), r != nil && r.Realm == realm && r.Cluster.Name == cluster:
		return r, nil
	}
	return &record{Realm: realm, Cluster: &account{Name: cluster, Host: strings.ToLower(cluster + "." + realm)}}, nil
}

// chooseContainer returns the container for new accounts: ou, or else the one that a member has
// recorded, or else that of the cluster's account, or else the domain's default.
func (op *operation) chooseContainer(r *record, ou, standard string) (string, error) {
	found, err := op.find(r.Cluster)
	if err != nil {
		return "", err
	}
	if ou != "" {
		container, failed := op.conn.Container(ou)
		return container, directoryError(failed)
	}
	if r.joined() {
		container, failed := op.conn.Container(r.Container)
		if !errors.Is(failed, directory.ErrNotFound) {
			return container, directoryError(failed)
		}
		if found == nil {
			return "", fmt.Errorf("%w; name another organizational unit", directoryError(failed))
		}
	}
	if found == nil {
		return standard, nil
	}
	_, container, _ := strings.Cut(found.DN, ",")
	return container, nil
}

// prepareJoin commits what the directory says about its domain.
func (op *operation) prepareJoin(r *record, ou string) (*record, error) {
	d, err := op.conn.Domain()
	if err != nil {
		return nil, directoryError(err)
	}
	container, err := op.chooseContainer(r, ou, d.Computers)
	if err != nil {
		return nil, err
	}
	realm, name := r.Realm, r.Cluster.Name
	err = op.cfg.DB.Update(op.ctx, op.who, func(tx *registry.Tx) (failed error) {
		if r, failed = recordForJoin(tx, realm, name); failed != nil {
			return failed
		}
		r.NetBIOS = d.NetBIOS
		r.SID = d.SID
		r.Container = container
		r.DefaultOU = strings.EqualFold(container, d.Computers)
		return r.write(tx)
	})
	return r, err
}

// Leave ends the membership, and deletes the accounts and DNS records that the cluster has created.
// check runs before anything else and in the update, and may refuse. With force, it leaves even
// without a controller. It also ends a join that has not finished, which needs no force.
func (s *Service) Leave(ctx context.Context, who registry.Who, force bool, check func(*registry.Tx) error) (result domain.Result, _ error) {
	op, end, err := s.begin(ctx, who, &s.changes)
	if err != nil {
		return result, err
	}
	defer end()
	if err = s.cfg.DB.View(op.ctx, func(tx *registry.Tx) (failed error) {
		if failed = check(tx); failed == nil {
			op.loaded, failed = read(tx)
		}
		return failed
	}); err != nil {
		return result, err
	}
	if op.loaded == nil {
		return result, ErrNotJoined
	}
	unconnected := op.connectAsLoaded()
	if unconnected != nil && !force && op.loaded.joined() {
		return result, fmt.Errorf("%w; to leave and keep the accounts in the domain, use force", unconnected)
	}
	var accounts []*account
	var left *ledger
	if err = s.cfg.DB.Update(op.ctx, who, func(tx *registry.Tx) (failed error) {
		if failed = check(tx); failed != nil {
			return failed
		}
		if left, failed = readLedger(tx); failed == nil {
			accounts, failed = forget(tx)
		}
		return failed
	}); err != nil {
		return result, err
	}
	if err = op.unregister(left, unconnected); err != nil {
		result.Notes = append(result.Notes, "delete the cluster's records in DNS: "+oneLine(err))
	}
	result.Notes = append(result.Notes, op.discardAll(accounts, unconnected)...)
	return result, nil
}

// discardAll removes the accounts of a cluster that has left, and returns a note for each that stays.
func (op *operation) discardAll(accounts []*account, unconnected error) (notes []string) {
	for _, a := range slices.Backward(accounts) { // the cluster's account deletes itself last
		var undeleted error
		failed := unconnected
		if failed == nil {
			undeleted, failed = op.discard(a)
		}
		switch {
		case undeleted != nil:
			notes = append(notes, fmt.Sprintf("delete the account %s$ in the domain, which is now disabled: %s", a.Name, oneLine(undeleted)))
		case failed != nil && op.loaded.joined():
			notes = append(notes, fmt.Sprintf("delete the account %s$ in the domain: %s", a.Name, oneLine(failed)))
		case failed != nil && a.Next != nil && !errors.Is(failed, kdc.ErrUnknownAccount):
			notes = append(notes, fmt.Sprintf("delete the account %s$ if the unfinished join has created it: %s", a.Name, oneLine(failed)))
		}
	}
	return notes
}

// forget deletes the record and the ledger's DNS records, and returns its accounts.
func forget(tx *registry.Tx) ([]*account, error) {
	r, err := read(tx)
	if err != nil {
		return nil, err
	}
	if r == nil {
		return nil, ErrNotJoined
	}
	for _, a := range r.accounts() {
		err = errors.Join(err, a.hide(tx))
	}
	err = errors.Join(err, hideRegistrations(tx), changeLedger(tx, func(l *ledger) { clear(l.Records) }))
	return r.accounts(), errors.Join(err, tx.SetSealed(schema.DomainRecord, nil), tx.Asked(registry.Root))
}

// ChangePasswords gives the cluster's account and those of its network names new passwords. It
// restores the accounts that clients have deleted, and the keeper then adds their services.
func (s *Service) ChangePasswords(ctx context.Context, who registry.Who) (result domain.Result, err error) {
	err = s.asCluster(ctx, who, func(op *operation) error {
		r := op.loaded
		if failed := op.randomize(r, r.Cluster); failed != nil {
			return failed
		}
		for _, a := range r.Names {
			if failed := op.randomize(r, a); failed != nil {
				result.Notes = append(result.Notes, fmt.Sprintf("%s$ has no new password: %s", a.Name, oneLine(failed)))
			}
		}
		return nil
	})
	return result, err
}

// randomize gives an account a password that follows from no earlier one. An unfinished change may
// have one that does, so that change is finished first.
func (op *operation) randomize(r *record, a *account) error {
	_, err := op.renew(r, a, a.Blocked == domain.StatusDeleted)
	if err == nil && a.Next != nil && a.Current != nil {
		finished := *a
		finished.Blocked = 0
		_, err = op.renew(r, &finished, false)
	}
	return err
}

// Membership describes the membership, and asks a controller whether it accepts the cluster's
// account. Account.Resource holds the ID of a resource.
func (s *Service) Membership(ctx context.Context) (domain.Membership, error) {
	r, err := s.load(ctx)
	if errors.Is(err, ErrNotJoined) {
		return domain.Membership{}, nil
	} else if err != nil {
		return domain.Membership{}, err
	}
	m := domain.Membership{Joined: true, Domain: r.dnsName(), NetBIOS: r.NetBIOS, SID: r.SID, Container: r.Container}
	for _, a := range r.accounts() {
		shown := domain.Account{Name: a.Name + "$", Resource: a.Resource, State: a.state()}
		if a.Current != nil {
			shown.PasswordSet = a.Current.Time.UTC().Truncate(time.Second)
		}
		m.Accounts = append(m.Accounts, shown)
	}
	if err = s.reads.take(ctx); err != nil {
		return domain.Membership{}, err
	}
	defer s.reads.release()
	if m.Controller, err = s.verify(ctx, r.Realm, r.Cluster.Name, r.Cluster.candidates(time.Now())); err != nil {
		m.Problem = logonError(r.Cluster.Name+"$", err).Error()
	}
	return m, nil
}
