package admin

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/internal/api/clones"
	"clusd/internal/api/control"
	"clusd/internal/api/postgres"
	"clusd/internal/api/progress"
	"clusd/internal/cluster/clonestore"
	"clusd/internal/workload/postgres/rule"
	"clusd/opnums/win32"
)

// This file replaces the data of an existing database. It checks a request, and puts an order into
// the record. The instances carry that out, so the client may go away.
// postgres_replace_actions.go has the checks.

var requestToken = regexp.MustCompile(`^[A-Za-z0-9]{1,64}$`)

// replacement is the state of one ReplaceDatabase.
type replacement struct {
	*backupScope
	req    postgres.ReplaceRequest
	record rule.Record
	db     *clones.Clone
	facts  []postgres.ReplaceFacts // by host; zero for one without a running instance
	answer postgres.ReplaceAnswer
}

// ReplaceDatabase checks a request, and begins to replace the data of a database. It waits a few
// seconds at most.
func (s *Session) ReplaceDatabase(req postgres.ReplaceRequest) (answer postgres.ReplaceAnswer, err error) {
	s.ask("%s", describeReplaceRequest(&req))
	if err = s.requireAll(); err != nil {
		return answer, err
	}
	r := &replacement{req: req, answer: postgres.ReplaceAnswer{Action: req.Action}}
	if err = r.load(s); err != nil {
		return answer, err
	}
	switch order, known := r.record.Replacement, outcomeOf(r.record, req.Token); {
	case known.Pending: // the answer was lost
		return known, r.start()
	case known.Begun:
		return known, nil
	case r.record.Outcome != nil && r.record.Outcome.CancelledBy == req.Token: // it must not become an undo
		return postgres.ReplaceAnswer{Detail: "the replacement is cancelled, and the present data stays"}, nil
	case order != nil && cancels(req):
		err = r.cancel()
	case order != nil:
		err = r.refuse("its %s is under way: wait, or cancel that with clusctl postgres cancel", order.Action)
	default:
		err = r.begin()
	}
	return r.answer, err
}

// ReadReplacement returns the state of a replacement that has begun.
func (s *Session) ReadReplacement(req postgres.ReplaceRequest) (answer postgres.ReplaceAnswer, err error) {
	if err = s.requireAll(); err != nil {
		return answer, err
	}
	err = s.View(func(tx *registry.Tx) error {
		_, record, failed := databaseRecord(tx, req.Name)
		answer = outcomeOf(record, req.Token)
		return failed
	})
	if err == nil && !answer.Begun {
		err = refusef(win32.ErrInvalidState, "the cluster has lost the outcome of the %s of database %q: see clusctl clone show", req.Action, req.Name)
	}
	return answer, err
}

// outcomeOf returns a zero answer if the record does not know a token.
func outcomeOf(record rule.Record, token string) postgres.ReplaceAnswer {
	switch order, last := record.Replacement, record.Outcome; {
	case order != nil && order.ID == token:
		return postgres.ReplaceAnswer{Begun: true, Pending: true}
	case last != nil && last.ID == token:
		return postgres.ReplaceAnswer{Begun: true, Fault: last.Fault, Detail: last.Detail}
	}
	return postgres.ReplaceAnswer{}
}

// cancels reports whether a request ends a replacement that is under way. Scripts for release 0.5.0
// do that with an undo.
func cancels(req postgres.ReplaceRequest) bool {
	return req.Action == postgres.Cancel || req.Action == postgres.Undo && req.State == ""
}

func describeReplaceRequest(req *postgres.ReplaceRequest) string {
	var details []string
	if req.Time != "" {
		details = append(details, "time "+req.Time)
	}
	if req.State != "" {
		details = append(details, "state "+req.State)
	}
	if req.Major != 0 {
		details = append(details, fmt.Sprint("to ", req.Major))
	}
	if req.Force {
		details = append(details, "by force")
	}
	if req.Check {
		details = append(details, "check")
	}
	return withDetails(fmt.Sprintf("%s database %s", req.Action, req.Name), details)
}

func (r *replacement) load(s *Session) (err error) {
	if r.backupScope, err = s.storedScope(r.req.Name); err != nil {
		return err
	}
	if !requestToken.MatchString(r.req.Token) {
		return refusef(win32.ErrInvalidParameter, "the token of the request must be 1 to 64 letters and digits")
	}
	if !s.db.AllKnow(registry.RoutineVersion) {
		return refusef(win32.ErrClusterUpgradeIncompatible, "a node has an earlier release of clusd: upgrade all nodes first")
	}
	if r.db, err = s.FindClone(r.req.Name); err != nil {
		return err
	}
	return s.View(func(tx *registry.Tx) (failed error) {
		_, r.record, failed = databaseRecord(tx, r.req.Name)
		return failed
	})
}

func databaseRecord(tx *registry.Tx, name string) (*clonestore.Clone, rule.Record, error) {
	c, err := findClone(tx, name)
	if err != nil {
		return nil, rule.Record{}, err
	}
	if err = clones.RequireDatabase(c.Name, c.Type); err != nil {
		return nil, rule.Record{}, err
	}
	text, err := c.Record(tx)
	if err != nil {
		return nil, rule.Record{}, err
	}
	record, err := rule.DecodeRecord(text)
	return c, record, err
}

func (r *replacement) refuse(format string, args ...any) error {
	return refusef(win32.ErrInvalidState, "database %q is unchanged: %s", r.db.Name, fmt.Sprintf(format, args...))
}

// onlyChecks reports whether the request is to change nothing.
func (r *replacement) onlyChecks() bool { return r.req.Check || r.InDryRun() }

func (r *replacement) note(format string, args ...any) {
	r.answer.Notes = append(r.answer.Notes, fmt.Sprintf(format, args...))
}

// agree sets the basis of the answer, and refuses a request that was confirmed for another. details
// are what the question has shown besides the action and the present data.
func (r *replacement) agree(details ...string) error {
	order, last := cmp.Or(r.record.Replacement, &rule.Replacement{}), cmp.Or(r.record.Outcome, &rule.Outcome{})
	r.answer.Basis = postgres.Digest([]string{string(r.answer.Action), r.record.Epoch, order.ID, last.ID}, details)
	if r.req.Basis != "" && r.req.Basis != r.answer.Basis {
		return r.refuse("its state has changed since the question was asked: check the request again")
	}
	return nil
}

func (r *replacement) begin() error {
	switch r.req.Action { //nolint:exhaustive // the others are no requests
	case postgres.Cancel:
		return r.refuse("it has no restore, upgrade or undo under way%s", r.lastOutcome())
	case postgres.RestoreInPlace:
		return r.restore()
	case postgres.Upgrade:
		return r.upgrade()
	case postgres.Undo:
		return r.undo()
	case postgres.Discard:
		return r.discard()
	case postgres.Recreate:
		return r.recreate()
	}
	return refusef(win32.ErrInvalidParameter, "unknown action %q", r.req.Action)
}

// lastOutcome returns a clause about the last replacement, with a leading separator, or "".
func (r *replacement) lastOutcome() string {
	last := r.record.Outcome
	switch {
	case last == nil:
		return ""
	case last.Fault != "":
		return fmt.Sprintf("; its last %s has failed (%s), and has changed nothing", cmp.Or(last.Action.Noun(), "operation"), last.Fault)
	}
	return "; the last one is complete: " + last.Detail
}

// askInstances sets facts. ready is false after an error, and while an answer is pending. An instance
// of an earlier release is a fault, because it would ignore the order.
func (r *replacement) askInstances() (ready bool, err error) {
	req := r.req
	req.Check = r.onlyChecks()
	return r.askInstancesFor(req)
}

func (r *replacement) askInstancesFor(req postgres.ReplaceRequest) (ready bool, err error) {
	r.facts = r.replaceFacts(req)
	var faults []string
	for i, f := range r.facts {
		if f.Fault != "" {
			faults = append(faults, r.hosts[i].Name+": "+f.Fault)
		}
		r.answer.Pending = r.answer.Pending || f.Pending
		for _, note := range f.Notes {
			if !slices.Contains(r.answer.Notes, note) {
				r.answer.Notes = append(r.answer.Notes, note)
			}
		}
	}
	if faults != nil {
		return false, r.refuse("%s", strings.Join(faults, "; "))
	}
	return !r.answer.Pending, nil
}

// replaceFacts asks the running instances, and returns their answers by host.
func (b *backupScope) replaceFacts(req postgres.ReplaceRequest) []postgres.ReplaceFacts {
	ctx, cancel := b.limitedContext(surveyTimeout)
	defer cancel()
	facts := make([]postgres.ReplaceFacts, len(b.hosts))
	var wg sync.WaitGroup
	for i, h := range b.hosts {
		if h.instance == "" {
			continue
		}
		wg.Go(func() {
			if fault := b.askNode(ctx, h.ID, h.instance, postgres.Type, control.CallPostgreSQLReplace, req, &facts[i]); fault != "" {
				facts[i].Fault = fault
			}
		})
	}
	wg.Wait()
	return facts
}

// requireStates refuses an order of which an instance of release 0.5.0 would drop a part.
func (r *replacement) requireStates() error {
	for i, h := range r.hosts {
		if h.instance != "" && !r.facts[i].KnowsStates {
			return refusef(win32.ErrClusterUpgradeIncompatible,
				"the instance on %s runs an earlier release of clusd, which knows no states and no LSN: upgrade that node, and restart the instance", h.Name)
		}
	}
	return nil
}

// candidates returns the indexes of the hosts that could take the primary role, with that of a node
// first. Only the host that makes the new data can be promoted afterwards.
func (r *replacement) candidates(first string) (list []int, err error) {
	barred, err := r.barredNodes()
	if err != nil {
		return nil, err
	}
	for i, h := range r.hosts {
		switch instance := r.db.InstanceOn(h.Name); {
		case instance == nil || !instance.Available || barred[h.ID]:
		case registry.SameName(h.Name, first):
			list = slices.Insert(list, 0, i)
		default:
			list = append(list, i)
		}
	}
	if list == nil {
		return nil, r.refuse("all nodes that could take its primary role are down or paused")
	}
	return list, nil
}

// barredNodes returns the IDs of the hosts that are no possible owners of the primary role.
func (r *replacement) barredNodes() (map[uint32]bool, error) {
	barred := map[uint32]bool{}
	if len(r.db.Roles) == 0 {
		return barred, nil
	}
	role, err := r.Find(schema.ClassResource, r.db.Roles[0].Resource)
	if err != nil {
		return nil, err
	}
	return barred, r.View(func(tx *registry.Tx) error {
		e, failed := r.lookup(tx, schema.ClassResource, role.ID)
		if failed != nil {
			return failed
		}
		owners, failed := r.possibleOwners(tx, e)
		for _, h := range r.hosts {
			barred[h.ID] = !slices.ContainsFunc(owners, func(n schema.Node) bool { return n.ID == h.ID })
		}
		return failed
	})
}

// change writes the record, unless it has got another epoch or order since it was checked.
func (r *replacement) change(write func(*registry.Tx, *clonestore.Clone, rule.Record) error) error {
	orderOf := func(record rule.Record) string {
		if record.Replacement == nil {
			return ""
		}
		return record.Replacement.ID
	}
	return r.Update(func(tx *registry.Tx) error {
		c, now, err := databaseRecord(tx, r.req.Name)
		if err != nil {
			return err
		}
		if now.Epoch != r.record.Epoch || orderOf(now) != orderOf(r.record) {
			return r.refuse("another restore, upgrade or promotion has come between: try again")
		}
		return write(tx, c, now)
	})
}

// order has a host replace the data. shown is passed to agree.
func (r *replacement) order(host int, order rule.Replacement, shown ...string) error {
	if err := r.agree(shown...); err != nil || r.onlyChecks() {
		return err
	}
	order.ID, order.Action = r.req.Token, r.req.Action
	order.Node = strings.ToLower(r.hosts[host].Name)
	err := r.change(func(tx *registry.Tx, c *clonestore.Clone, now rule.Record) error {
		return c.SetRecord(tx, now.Ordered(order).Encode())
	})
	if err != nil {
		return err
	}
	r.answer.Begun, r.answer.Pending = true, true
	return r.start()
}

// start brings the clone online. After the restore of a cluster it is offline.
func (r *replacement) start() error {
	return r.ChangeClone(clones.Change{Verb: clones.BringOnline, Name: r.req.Name})
}

func (r *replacement) cancel() error {
	r.answer.Action = postgres.Cancel
	r.answer.Detail = fmt.Sprintf("its %s is cancelled, and the present data stays", r.record.Replacement.Action)
	if err := r.agree(); err != nil || r.onlyChecks() {
		return err
	}
	return r.change(func(tx *registry.Tx, c *clonestore.Clone, now rule.Record) error {
		return c.SetRecord(tx, now.Cancelled(r.req.Token).Encode())
	})
}

// ObserveDatabase judges whether a database has its primary and all its standbys.
func (s *Session) ObserveDatabase(name string, observer *progress.Database) (Progress, error) {
	db, err := s.FindClone(name)
	if err != nil {
		return Progress{}, err
	}
	report, err := observer.Ready(byName{s}, db, time.Now())
	return cloneProgress(db, report), err
}
