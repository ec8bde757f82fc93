package admin

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"clusd/clusdb/registry"
	"clusd/internal/api/postgres"
	"clusd/internal/cluster/clonestore"
	"clusd/internal/workload/postgres/rule"
	"clusd/opnums/win32"
)

// This file has the checks of each action of ReplaceDatabase.

func (r *replacement) restore() error {
	target, err := postgres.ParseRestoreTime(r.req.Time)
	if err != nil {
		return refusef(win32.ErrInvalidParameter, "%v", err)
	}
	if r.config.Repository.Location == "" {
		return errNoRepository(r.db.Name)
	}
	if ready, failed := r.askInstances(); !ready {
		return failed
	}
	ctx, cancel := r.limitedContext(repositoryTimeout)
	defer cancel()
	list, err := r.listFromAny(ctx, r.config.Repository)
	if err != nil {
		return err
	}
	backup, err := postgres.ChooseBackup(list, target, time.Now())
	if err != nil {
		return refusef(win32.ErrInvalidParameter, "database %q cannot be restored from %s: %v", r.db.Name, r.config.Repository.Location, err)
	}
	host, err := r.hostWithRoom(backup.Bytes + backup.Bytes/10)
	if err != nil {
		return err
	}
	r.answer.Detail = fmt.Sprintf("%s restores the backup %s, and the WAL that follows it", r.hosts[host].Name, backup.Label)
	if len(r.db.Promoted) > 0 && !r.onlyChecks() {
		// A recovery knows that it has reached a time only when it meets a later commit.
		if fault := r.flushArchive(r.db.Name); fault != "" && target.IsZero() && !r.req.Force {
			return r.refuse("its archive lacks the newest commits (%s): repair the archive, give a time, or force the restore", fault)
		}
	}
	return r.order(host, rule.Replacement{Time: target, Force: r.req.Force})
}

// hostWithRoom prefers the last primary, which can archive its remaining WAL. The room of a node whose
// instance is offline is unknown.
func (r *replacement) hostWithRoom(need uint64) (int, error) {
	list, err := r.candidates(r.record.Primary.Node)
	if err != nil {
		return 0, err
	}
	at := slices.IndexFunc(list, func(i int) bool { return r.facts[i].Room > need })
	return list[max(at, 0)], nil
}

func (r *replacement) upgrade() error {
	list, err := r.candidates(r.record.Primary.Node)
	if err != nil {
		return err
	}
	host := list[0]
	switch {
	case !r.hosts[host].primary:
		return r.refuse("it has no primary, or the primary's node is paused")
	case r.req.Major <= r.record.Major:
		return refusef(win32.ErrInvalidParameter, "database %q has PostgreSQL %d: name a later major version", r.db.Name, r.record.Major)
	case !r.db.Replicated():
		return r.refuse("it has a standby that cannot take over: repair it first")
	}
	for _, h := range r.hosts {
		if h.instance == "" && !r.req.Force {
			return r.refuse("the instance on %s does not run, so it cannot be checked: start it, or force the upgrade", h.Name)
		}
	}
	if ready, failed := r.askInstances(); !ready {
		return failed
	}
	for i, f := range r.facts {
		lacking := slices.DeleteFunc(f.Missing, func(name string) bool { return !slices.Contains(r.facts[host].Present, name) })
		if len(lacking) > 0 && !r.req.Force {
			return r.refuse("PostgreSQL %d has the libraries %s on %s, but not on %s: install them, or force the upgrade",
				r.req.Major, strings.Join(lacking, ", "), r.hosts[host].Name, r.hosts[i].Name)
		}
	}
	r.answer.Detail = fmt.Sprintf("%s upgrades from PostgreSQL %d to %d", r.hosts[host].Name, r.record.Major, r.req.Major)
	return r.order(host, rule.Replacement{Major: r.req.Major})
}

func (r *replacement) undo() error {
	before := r.record.Before
	if before == nil {
		return r.refuse("it has no data that a restore or an upgrade has replaced")
	}
	if ready, err := r.askInstances(); !ready {
		return err
	}
	list, err := r.candidates(before.Primary.Node)
	if err != nil {
		return err
	}
	at := slices.IndexFunc(list, func(i int) bool { return r.facts[i].Kept != nil })
	if at < 0 {
		return r.refuse("no node that could take its primary role has a complete directory of the replaced data; its last primary was on %s",
			strings.ToUpper(before.Primary.Node))
	}
	host := list[at]
	r.answer.Detail = fmt.Sprintf("%s returns to %s, of PostgreSQL %d", r.hosts[host].Name, r.facts[host].Kept[0], before.Major)
	return r.order(host, rule.Replacement{})
}

// discard first forgets the way back, so that no undo can name a directory that is being deleted.
func (r *replacement) discard() error {
	if r.record.AwaitsFirstPromotion() || len(r.db.Promoted) == 0 && !r.req.Force {
		return r.refuse("it has no primary, so a kept directory may have its only data")
	}
	if r.record.Before != nil && !r.onlyChecks() {
		err := r.change(func(tx *registry.Tx, c *clonestore.Clone, now rule.Record) error {
			return c.SetRecord(tx, now.WithoutWayBack().Encode())
		})
		if err != nil {
			return err
		}
	}
	if ready, err := r.askInstances(); !ready {
		return err
	}
	var kept []string
	for i, h := range r.hosts {
		if h.instance == "" {
			r.note("the instance on %s does not run, so it keeps its directories", h.Name)
		}
		for _, path := range r.facts[i].Kept {
			kept = append(kept, h.Name+":"+path)
		}
	}
	r.answer.Detail = "no running instance has a kept directory"
	if kept != nil {
		r.answer.Detail = "the kept directories are " + strings.Join(kept, ", ")
	}
	return nil
}

// recreate lets a database begin again. It overwrites nothing: the first instance is made only once
// all report that they are empty.
func (r *replacement) recreate() error {
	for _, h := range r.hosts {
		i := r.db.InstanceOn(h.Name)
		if h.instance == "" || i.Database.State != postgres.Empty {
			return r.refuse("%s has not shown that it has no data: bring the clone online, and see clusctl clone show", h.Name)
		}
	}
	if ready, err := r.askInstances(); !ready {
		return err
	}
	r.answer.Detail = "it begins as at its creation"
	if r.onlyChecks() {
		return nil
	}
	err := r.change(func(tx *registry.Tx, c *clonestore.Clone, _ rule.Record) error { return c.ForgetData(tx) })
	if err != nil {
		return err
	}
	return r.start()
}
