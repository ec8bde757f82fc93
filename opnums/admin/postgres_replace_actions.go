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
	target, err := postgres.ParseRestoreTarget(r.req.Time)
	if err != nil {
		return refusef(win32.ErrInvalidParameter, "%v", err)
	}
	if r.config.Repository.Location == "" {
		return errNoRepository(r.db.Name)
	}
	if ready, failed := r.askInstances(); !ready {
		return failed
	}
	backup, err := r.chooseBackup(target)
	if err != nil {
		return err
	}
	list, err := r.candidates(r.record.Primary.Node) // the last primary can archive its remaining WAL
	if err != nil {
		return err
	}
	at := slices.IndexFunc(list, func(i int) bool { return r.hasRoom(i, backup.Bytes) })
	if at < 0 {
		return r.refuse("%s: make room", r.lackOfRoom(list[0], backup.Bytes))
	}
	host := list[at]
	if err = r.checkRoomForCopies(host, backup.Bytes); err != nil {
		return err
	}
	r.answer.Detail = fmt.Sprintf("%s restores the backup %s, and the WAL that follows it", r.hosts[host].Name, backup.Label)
	if len(r.db.Promoted) > 0 && !r.onlyChecks() {
		// A recovery knows that it has reached a time only when it meets a later commit.
		keepsAll := target.IsEnd() && r.req.State == "" && !r.req.Force
		if fault := r.flushArchive(r.db.Name); fault != "" && keepsAll {
			return r.refuse("its archive lacks the newest commits (%s): repair the archive, give a time, or force the restore", fault)
		}
	}
	order := rule.Replacement{Time: target.Time, LSN: target.LSN, State: r.req.State, Force: r.req.Force}
	return r.order(host, order, backup.Stanza)
}

// chooseBackup returns the backup with which a restore begins.
func (r *replacement) chooseBackup(target postgres.RestoreTarget) (backup postgres.Backup, err error) {
	if target.LSN != 0 || r.req.State != "" {
		if err = r.requireStates(); err != nil {
			return backup, err
		}
	}
	ctx, cancel := r.limitedContext(repositoryTimeout)
	defer cancel()
	list, err := r.listFromAny(ctx, r.config.Repository)
	if err != nil {
		return backup, err
	}
	if r.req.State != "" {
		list, err = postgres.BackupsOf(list, r.req.State)
	}
	if err == nil {
		backup, err = postgres.ChooseBackup(list, target, time.Now())
	}
	if err != nil {
		err = refusef(win32.ErrInvalidParameter, "database %q cannot be restored from %s: %v", r.db.Name, r.config.Repository.Location, err)
	}
	return backup, err
}

// roomFor returns the free bytes that a second directory with some data needs.
func roomFor(bytes uint64) uint64 { return bytes + bytes/10 }

// hasRoom is true for a host whose room is unknown, as while its instance is offline.
func (r *replacement) hasRoom(host int, bytes uint64) bool {
	return r.facts[host].Room == 0 || r.facts[host].Room > roomFor(bytes)
}

func (r *replacement) lackOfRoom(host int, bytes uint64) string {
	return fmt.Sprintf("%s needs %d MiB beside its data directory, but %d MiB are free", r.hosts[host].Name, roomFor(bytes)>>20, r.facts[host].Room>>20)
}

// checkRoomForCopies refuses to stop a database that serves if a standby could not copy the new
// data.
func (r *replacement) checkRoomForCopies(source int, bytes uint64) error {
	for i := range r.hosts {
		switch {
		case i == source || r.hasRoom(i, bytes):
		case len(r.db.Promoted) > 0 && !r.req.Force:
			return r.refuse("%s: make room, or force the %s", r.lackOfRoom(i, bytes), r.req.Action)
		default:
			r.note("%s, so it cannot be a standby until you make room", r.lackOfRoom(i, bytes))
		}
	}
	return nil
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
	if err := r.agree(); err != nil || r.onlyChecks() {
		return err
	}
	err := r.change(func(tx *registry.Tx, c *clonestore.Clone, _ rule.Record) error { return c.ForgetData(tx) })
	if err != nil {
		return err
	}
	return r.start()
}
