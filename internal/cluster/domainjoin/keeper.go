package domainjoin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/rs/zerolog"

	"clusd/clusdb/registry"
	"clusd/clusdb/tick"
	"clusd/internal/api/domain"
	"clusd/internal/host/condition"
	"clusd/internal/host/directory"
	"clusd/internal/host/kdc"
)

// Intervals of the keeper.
const (
	pollInterval    = time.Second      // between reads of the replica
	retryInterval   = 10 * time.Second // between passes while no controller answers
	passInterval    = 30 * time.Second // between other passes
	auditInterval   = 10 * time.Minute // between logons as each network name, and checks of all DNS records
	refreshInterval = 24 * time.Hour   // between updates of DNS records that are right, as on Windows
)

var (
	controllerTask = condition.Spec{
		Text: "the domain cannot be reached", Times: 2,
		Advice: "check the controllers and the name servers; groups, local accounts and issued tickets keep working",
	}
	accountTask = condition.Spec{
		Text: "the domain refuses the cluster's account", Delay: condition.AtOnce, Advice: "repair it with clusctl cluster domain join DOMAIN",
	}
	clockTask = condition.Spec{
		Text: "the domain refuses this node's time", Delay: condition.AtOnce, Advice: "synchronize the clock with the domain controllers",
	}
	passwordTask = condition.Spec{
		Text: "the cluster cannot change its passwords in the domain", Times: 2,
		Advice: "give the cluster's account full control of these accounts; their present passwords keep working",
	}
	recordsTask = condition.Spec{
		Text: "the cluster cannot keep its names right in the domain's DNS", Times: 2, Advice: "clients may not find these names; groups keep running",
	}
	namesTask = condition.Spec{
		Text: "Kerberos does not work for all names of the cluster", Times: 2, Advice: "see clusctl cluster domain show",
	}
)

// Wanted lists the names that the domain should know.
type Wanted struct {
	Cluster string   // the cluster's NetBIOS name in upper case
	Hosts   []string // the names of the cluster in DNS, with or without a domain
	Nodes   []string // the names of the nodes, likewise
	Names   []Name   // the other network names that may have accounts

	Records  []Host   // for DNS
	KeyFiles []string // with which resource hosts sign their updates of DNS
}

// findings are the failures of a pass.
type findings struct{ logon, names, passwords, records error }

// keeper checks the cluster's account on every node. On the leader, it also makes the directory
// follow the cluster. One goroutine owns it.
type keeper struct {
	*Service
	readWanted func(*registry.Tx) (*Wanted, error)
	log        zerolog.Logger

	cluster  string // the state of the cluster's account at the last pass
	nextPass time.Time
	leadership
}

// leadership is what the keeper knows only while its node leads.
type leadership struct {
	index              uint64  // at which wanted was read
	wanted             *Wanted // nil unless this node leads
	audited, refreshed time.Time
	failing            map[string]error  // by the name of an account
	registered         map[string]string // see registerHosts
	dnsFailures        int               // passes in a row
}

// Run keeps the accounts until ctx ends, and reports what fails as conditions of the node.
func (s *Service) Run(ctx context.Context, log zerolog.Logger, wanted func(*registry.Tx) (*Wanted, error)) {
	k := keeper{Service: s, readWanted: wanted, log: log}
	defer k.report(findings{})
	var wg sync.WaitGroup
	wg.Go(func() { eachPoll(ctx, func() { s.cfg.Member.current() }) }) // the witness must not wait for a pass
	eachPoll(ctx, func() { k.poll(ctx) })
	wg.Wait()
}

// eachPoll calls fn once in each pollInterval until ctx ends.
func eachPoll(ctx context.Context, fn func()) {
	poll := tick.New(pollInterval)
	defer poll.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-poll.C:
			fn()
		}
	}
}

// poll makes a pass if one is due.
func (k *keeper) poll(ctx context.Context) {
	r := k.cfg.Member.current()
	if r == nil {
		if k.cluster != "" {
			k.cluster, k.leadership = "", leadership{}
			k.report(findings{})
		}
		return
	}
	changed := k.follow()
	if !changed && k.cluster == r.Cluster.version() && time.Now().Before(k.nextPass) {
		return
	}
	k.cluster = r.Cluster.version()
	found := k.pass(ctx, r)
	now := k.cfg.Member.current()
	passwordChanged := now != nil && now.Cluster.version() != k.cluster
	staleFailure := found.logon != nil && passwordChanged
	if ctx.Err() != nil || now == nil || staleFailure {
		return // the result is out of date
	}
	k.report(found)
	k.nextPass = time.Now().Add(passInterval)
	if errors.Is(found.logon, ErrNoController) || found.names != nil || k.dnsFailures == 1 {
		k.nextPass = time.Now().Add(retryInterval)
	}
}

// version changes when the account gets another current password, or one from a client.
func (a *account) version() string { return fmt.Sprint(a.Current.Time.UnixNano(), a.Given != nil) }

// follow reads the wanted names while this node leads, and reports whether they have changed.
func (k *keeper) follow() (changed bool) {
	if _, leads := k.cfg.DB.Leads(); !leads {
		changed = k.wanted != nil
		k.leadership = leadership{}
		return changed
	}
	_ = k.cfg.DB.Local(func(tx *registry.Tx) error { // the next poll tries again
		if tx.Index() == k.index {
			return nil
		}
		wanted, err := k.readWanted(tx)
		if err != nil {
			return err
		}
		changed = !reflect.DeepEqual(wanted, k.wanted)
		k.wanted = wanted
		k.index = tx.Index()
		return nil
	})
	return changed
}

// pass logs on as the cluster, and on the leader updates the accounts and DNS.
func (k *keeper) pass(ctx context.Context, r *record) (found findings) {
	if k.wanted == nil {
		_, err := k.verify(ctx, r.Realm, r.Cluster.Name, r.Cluster.candidates(time.Now()))
		return findings{logon: logonError(r.Cluster.Name+"$", err)}
	}
	logon := k.asCluster(ctx, registry.Who{Call: "domain"}.WithAction("update the accounts in the domain"), func(op *operation) error {
		k.follow() // the names must not be older than the record, or a new account would look unused
		if k.wanted == nil {
			return nil
		}
		audit := time.Since(k.audited) >= auditInterval
		if audit {
			k.audited = time.Now()
		}
		op.log, op.keyFiles = k.log, k.wanted.KeyFiles
		found.names, found.passwords = k.updateAccounts(op, audit)
		found.records = k.updateRecords(op, audit)
		return nil
	})
	found.logon = logon
	return found
}

// report sets the conditions. Errors of the database, as during an election, are not the domain's.
func (k *keeper) report(found findings) {
	var unreachable, clock, refused error
	switch logon := found.logon; {
	case errors.Is(logon, kdc.ErrClock):
		clock = logon
	case errors.Is(logon, statusNoController):
		unreachable = logon
	case errors.Is(logon, statusLogon):
		refused = logon
	case logon != nil:
		return
	}
	conditions := k.cfg.DB.Conditions()
	conditions.Report(controllerTask, unreachable)
	conditions.Report(clockTask, clock)
	conditions.Report(accountTask, refused)
	conditions.Report(namesTask, found.names)
	conditions.Report(passwordTask, found.passwords)
	conditions.Report(recordsTask, found.records)
}

// updateRecords makes DNS follow the wanted names. With audit, it also checks those that were right.
func (k *keeper) updateRecords(op *operation, audit bool) error {
	refresh := time.Since(k.refreshed) >= refreshInterval
	if refresh {
		k.refreshed = time.Now()
	}
	if audit || refresh {
		k.registered = map[string]string{}
	}
	err := op.registerHosts(k.wanted.Records, k.registered, refresh)
	k.dnsFailures++
	if err == nil {
		k.dnsFailures = 0
	}
	return err
}

// updateAccounts makes the directory follow the wanted names. It returns the first few failures:
// those that keep Kerberos from working, and those that only keep a password.
func (k *keeper) updateAccounts(op *operation, audit bool) (names, passwords error) {
	r := op.loaded
	failing := map[string]error{}
	for _, a := range slices.Clone(r.Names) {
		if !slices.ContainsFunc(k.wanted.Names, func(n Name) bool { return n.Resource == a.Resource && n.Name == a.Name }) {
			failing[a.Name] = op.release(r, a)
		}
	}
	for i := range k.wanted.Names {
		n := &k.wanted.Names[i]
		failing[n.Name] = errors.Join(failing[n.Name], op.updateName(r, n, audit || k.failing[n.Name] != nil))
	}
	failing[r.Cluster.Name] = errors.Join(failing[r.Cluster.Name], op.updateCluster(r, k.wanted))
	maps.DeleteFunc(failing, func(_ string, err error) bool { return err == nil })
	k.failing = maps.Clone(failing)
	unchanged := map[string]error{}
	for name, err := range failing {
		if errors.As(err, new(passwordError)) {
			unchanged[name] = err
			delete(failing, name)
		}
	}
	return summary(failing), summary(unchanged)
}

// summary returns the first few failures of accounts.
func summary(failing map[string]error) error { return summaryOf(failing, "$") }

// summaryOf returns the first few failures, each after its key and a suffix.
func summaryOf(failing map[string]error, suffix string) error {
	const maxShown = 3
	if len(failing) == 0 {
		return nil
	}
	var lines []string
	for _, name := range slices.Sorted(maps.Keys(failing)) {
		lines = append(lines, fmt.Sprintf("%s%s: %.300s", name, suffix, oneLine(failing[name])))
	}
	if len(lines) > maxShown {
		lines = append(lines[:maxShown], fmt.Sprintf("and %d more", len(lines)-maxShown))
	}
	return errors.New(strings.Join(lines, "; "))
}

// retire removes an account from the directory. An account that the cluster may not remove is no
// failure, because no retry would help and nothing uses its password.
func (op *operation) retire(a *account) error {
	undeleted, err := op.discard(a)
	switch {
	case undeleted != nil:
		op.log.Warn().Err(undeleted).Str("account", a.Name+"$").Msg("disabled a computer account that cannot be deleted")
	case errors.Is(err, statusNoRight) && a.Blocked != domain.StatusDeleted:
		op.log.Warn().Err(err).Str("account", a.Name+"$").Msg("failed to remove an unused computer account: delete it in the domain")
		return nil
	}
	return err
}

// release removes the account of a name that is gone from the directory, and then from the record.
func (op *operation) release(r *record, a *account) error {
	if err := op.retire(a); err != nil {
		return err
	}
	same := func(other *account) bool { return other.Name == a.Name && other.Resource == a.Resource }
	r.Names = slices.DeleteFunc(r.Names, same)
	return op.update(op.ctx, op.who, r.Realm, func(tx *registry.Tx, now *record) error {
		now.Names = slices.DeleteFunc(now.Names, same)
		return a.hide(tx)
	})
}

// updateCluster updates the services of the cluster's account, and changes its password if that is
// due or has begun.
func (op *operation) updateCluster(r *record, w *Wanted) error {
	a := r.Cluster
	found, err := op.find(a)
	if found == nil {
		return err
	}
	switch next := op.nextByItself(a, found, op.used); {
	case a.Next != nil || a.Given != nil:
		_, err = op.renew(r, a, false)
	case next != nil:
		_, err = op.renewWith(r, a, next, false)
	case !op.used.is(a.Current): // the controller has missed a change, or a slow node has undone it
		if err = op.conn.SetPassword(found, a.Current.Text); err == nil {
			op.used = a.Current
		}
	}
	return cmp.Or(op.setServices(r, a, found, r.servicesOfCluster(w)), err)
}

// updateName creates the account of a name that is online, and finishes its changes. With audit, it
// also checks an account for which the record shows nothing to do.
func (op *operation) updateName(r *record, n *Name, audit bool) error {
	if r.account(n.Name) == nil && !n.Online {
		return nil
	}
	a, err := r.accountOf(n)
	switch {
	case err != nil:
		return err
	case a.Blocked == domain.StatusDeleted && audit:
		return op.retire(a)
	case a.Blocked != 0: // the name shows that itself
		return nil
	case a.state() == domain.Changing:
		return op.establish(r, a, n, false)
	case !audit && slices.Equal(a.Services, r.servicesOfName(n)):
		return nil
	}
	found, err := op.find(a)
	if err != nil {
		return err
	}
	if found == nil || found.Prepared && !op.owns(a, found) {
		return op.establish(r, a, n, false)
	}
	return cmp.Or(op.equip(r, a, found, n), op.checkPassword(r, a, found))
}

// checkPassword logs on as the account of a name, and changes its password if that is due.
func (op *operation) checkPassword(r *record, a *account, found *directory.Computer) error {
	var used *password
	_, err := op.logOn(op.ctx, r.Realm, a.Name, append(present(a.Current), a.successors(time.Now())...), &used)
	if errors.Is(err, kdc.ErrWrongKey) {
		return fmt.Errorf("%w, so set a new one with clusctl cluster domain passwd", logonError(a.Name+"$", err))
	} else if err != nil {
		return logonError(a.Name+"$", err)
	}
	if next := op.nextByItself(a, found, used); next != nil {
		_, err = op.renewWith(r, a, next, false)
	}
	return err
}
