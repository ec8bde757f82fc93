package admin

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"clusd/clusdb/registry"
	"clusd/internal/api/postgres"
	"clusd/internal/api/reason"
	"clusd/internal/cluster/clonestore"
	"clusd/internal/workload/postgres/rule"
	"clusd/opnums/win32"
)

// This file lists the earlier states of a database, returns to one, and gives them up.

// DatabaseHistory lists what the nodes and the repository have of each state of a database.
func (s *Session) DatabaseHistory(name string) (h postgres.History, err error) {
	b, err := s.storedScope(name)
	if err != nil {
		return h, err
	}
	var record rule.Record
	if err = s.View(func(tx *registry.Tx) (failed error) {
		_, record, failed = databaseRecord(tx, name)
		return failed
	}); err != nil {
		return h, err
	}
	var directories []postgres.KeptDirectory
	for i, f := range b.replaceFacts(postgres.ReplaceRequest{Name: name, Action: postgres.ListKept}) {
		host := b.hosts[i]
		if host.instance == "" {
			f.Fault = "its instance does not run"
		}
		if f.Fault != "" {
			h.Notes = append(h.Notes, fmt.Sprintf("the directories of %s are not listed: %s", host.Name, f.Fault))
		}
		for _, d := range f.Directories {
			d.Node = host.Name
			directories = append(directories, d)
		}
	}
	var backups []postgres.Backup
	if b.config.Repository.Location != "" {
		ctx, cancel := s.limitedContext(repositoryTimeout)
		defer cancel()
		if backups, err = b.listFromAny(ctx, b.config.Repository); err != nil {
			h.Notes = append(h.Notes, "the backups are not listed: "+err.Error())
		}
	}
	h.States = record.History(directories, backups)
	return h, nil
}

// undoTarget returns the state to which an undo returns. Without a name, that is the one that was
// replaced last. After a failure the request may have meant to cancel, so it must name the state.
func (r *replacement) undoTarget() (postgres.DataState, error) {
	if r.req.State != "" {
		return r.record.State(strings.ToLower(r.req.State)), nil
	}
	if r.record.Before == nil {
		return postgres.DataState{}, r.refuse("it has no data that a restore or an upgrade has replaced")
	}
	state := r.record.State(postgres.StateID(r.record.Before.Epoch))
	if last := r.record.Outcome; last != nil && last.Fault != "" && last.Action != postgres.Undo {
		return state, r.refuse("there is nothing to cancel%s; to return to %s, name the state %s", r.lastOutcome(), state.Describe(), state.ID)
	}
	return state, nil
}

// directoriesOf returns the directories of a state on a host. An instance of release 0.5.0 names
// only the complete one that was replaced last.
func (r *replacement) directoriesOf(host int, state postgres.DataState) []postgres.KeptDirectory {
	f := r.facts[host]
	if !f.KnowsStates && f.Kept != nil {
		return []postgres.KeptDirectory{{Path: f.Kept[0], Major: r.record.Before.Major, Complete: true}}
	}
	return slices.DeleteFunc(slices.Clone(f.Directories), func(d postgres.KeptDirectory) bool { return d.State != state.ID })
}

// wayBack is a directory on a host.
type wayBack struct {
	postgres.KeptDirectory
	host int
}

// chooseWayBack prefers a complete directory, and then the one that was written last.
func (r *replacement) chooseWayBack(state postgres.DataState) (best wayBack, err error) {
	hosts, err := r.candidates(cmp.Or(r.record.Before, &r.record).Primary.Node)
	if err != nil {
		return best, err
	}
	why := "see clusctl postgres history"
	for _, host := range hosts {
		for _, d := range r.directoriesOf(host, state) {
			switch {
			case d.Complete:
				return wayBack{d, host}, nil
			case d.Fault != "":
				why = fmt.Sprintf("%s on %s cannot be used, because %s", d.Path, r.hosts[host].Name, d.Fault)
			case best.Path == "" || d.Written.After(best.Written):
				best = wayBack{d, host}
			}
		}
	}
	switch {
	case best.Path == "":
		return best, r.refuse("no node that could take its primary role has a complete directory with %s; %s", state.Describe(), why)
	case !r.req.Force:
		return best, r.refuse("%s has %s, but it may lack the last commits of that state: start the other nodes, or force the undo",
			r.hosts[best.host].Name, state.Describe())
	}
	r.note("the directory may lack the last commits of its state")
	return best, nil
}

func (r *replacement) undo() error {
	state, err := r.undoTarget()
	if err != nil {
		return err
	}
	if state.Present {
		return r.refuse("%s is its present state", state.ID)
	}
	if ready, failed := r.askInstances(); !ready {
		return failed
	}
	if r.req.State != "" || r.req.Force {
		if err = r.requireStates(); err != nil {
			return err
		}
	}
	to, err := r.chooseWayBack(state)
	if err != nil {
		return err
	}
	if err = r.checkRoomForCopies(to.host, to.Bytes); err != nil {
		return err
	}
	r.answer.Detail = fmt.Sprintf("%s returns to %s, of PostgreSQL %d: %s", r.hosts[to.host].Name, to.Path, to.Major, state.Describe())
	return r.order(to.host, rule.Replacement{Member: to.Member, Force: r.req.Force}, state.ID, strconv.FormatBool(to.Complete))
}

// keptPaths returns the directories that the instances have named, as NODE:PATH.
func (r *replacement) keptPaths() (kept []string) {
	for i, h := range r.hosts {
		for _, path := range r.facts[i].Kept {
			kept = append(kept, h.Name+":"+path)
		}
	}
	return kept
}

// discard first forgets the way back, so that no undo can name a directory that is being deleted.
func (r *replacement) discard() error {
	if r.record.AwaitsFirstPromotion() || len(r.db.Promoted) == 0 && !r.req.Force {
		return r.refuse("it has no primary, so a kept directory may have its only data")
	}
	if begun := r.record.Discarded != nil && r.record.Discarded.Token == r.req.Token; !begun {
		if err := r.forgetWayBack(); err != nil {
			return err
		}
	}
	if ready, err := r.askInstances(); !ready {
		return err
	}
	for _, h := range r.hosts {
		if h.instance == "" {
			r.note("the instance on %s does not run, so it keeps its directories", h.Name)
		}
	}
	if r.config.Repository.Location != "" && r.record.Earlier != nil {
		r.note("the backups of its earlier states then expire like any others")
	}
	switch kept := strings.Join(r.keptPaths(), ", "); {
	case kept == "":
		r.answer.Detail = "no running instance has a kept directory"
	case r.onlyChecks():
		r.answer.Detail = "the kept directories are " + kept
	default:
		r.answer.Detail = "these directories are deleted: " + kept
	}
	return nil
}

// forgetWayBack stores the decision, if the nodes still have the directories that were shown.
func (r *replacement) forgetWayBack() error {
	check := r.req
	check.Check = true
	if _, err := r.askInstancesFor(check); err != nil {
		return err
	}
	if err := r.agree(r.keptPaths()...); err != nil || r.onlyChecks() || !r.record.NamesData() {
		return err
	}
	return r.change(func(tx *registry.Tx, c *clonestore.Clone, now rule.Record) error {
		return c.SetRecord(tx, now.WithoutWayBack(rule.Discard{Token: r.req.Token, At: time.Now().UTC()}).Encode())
	})
}

// checkNoReplacement refuses to pause a node that makes the new data of a database. No other node
// could take the primary role afterwards.
func (s *Session) checkNoReplacement(node Object) error {
	return s.View(func(tx *registry.Tx) error {
		n, err := s.node(tx, node)
		if err != nil {
			return nil //nolint:nilerr // the request reports it
		}
		list, err := clonestore.List(tx)
		for _, c := range list {
			if !postgres.IsType(c.Type) {
				continue
			}
			_, r, failed := databaseRecord(tx, c.Name)
			if failed == nil && r.Replacement != nil && registry.SameName(r.Replacement.Node, n.Name) {
				return refusef(win32.ErrInvalidState, "node %q carries out the %s of database %q: wait, or cancel that with clusctl postgres cancel %s",
					n.Name, r.Replacement.Action, c.Name, reason.ShellQuote(c.Name))
			}
		}
		return err
	})
}
