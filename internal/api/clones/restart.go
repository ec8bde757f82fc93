package clones

import (
	"slices"
	"time"

	"clusd/internal/api/reason"
	"clusd/opnums/win32"
)

// GiveUpTime is how long a database may stay Stuck before a wait fails. The cluster retries its
// parts in that time.
const GiveUpTime = 15 * time.Second

// Stuck reports whether a part of a database is stopped, failed or broken although it should run.
func (c *Clone) Stuck() bool {
	return !c.Wanted || c.GivenUp() || slices.ContainsFunc(c.Instances, func(i Instance) bool {
		return i.Available && (!i.Wanted || i.State == Failed || i.Broken())
	})
}

// Restart gives each running server of a database a new run, the standbys first.
type Restart struct {
	runs map[string]string // by node
}

// NewRestart notes the present runs. It refuses a database that is short of a member.
func NewRestart(db *Clone) (*Restart, error) {
	if err := RequireDatabase(db.Name, db.Type); err != nil {
		return nil, err
	}
	switch refused := db.RefusedSetting(); {
	case refused != "":
		return nil, reason.Errorf(win32.ErrInvalidState, "database %q has a setting that does not work on %s", db.Name, refused)
	case len(db.Promoted) == 0:
		return nil, reason.Errorf(win32.ErrResourceNotOnline, "database %q has no primary", db.Name)
	case !db.Replicated():
		return nil, reason.Errorf(win32.ErrInvalidState, "database %q has a standby that cannot take over: repair it first", db.Name)
	}
	r := &Restart{runs: map[string]string{}}
	for _, i := range db.Instances {
		if i.Database != nil && (i.Available || i.Promoted) {
			r.runs[i.Node] = i.Database.Run
		}
	}
	return r, nil
}

// Next returns the instance to restart now, or nil if none is left. With switchOver, moving the
// primary role restarts it. Each step follows from the present state, because the primary may fail
// over meanwhile.
func (r *Restart) Next(db *Clone) (next *Instance, switchOver bool) {
	for n := range db.Instances {
		i := &db.Instances[n]
		if run, listed := r.runs[i.Node]; !listed || i.Database == nil || i.Database.Run != run {
			continue
		}
		if !i.Promoted {
			return i, false
		}
		next = i
	}
	return next, next != nil && slices.ContainsFunc(db.Instances, func(i Instance) bool { return i.Available && !i.Promoted })
}

// Restarted reports whether the server of an instance has a new run, and is in service again.
func (c *Clone) Restarted(before *Instance) bool {
	now := c.InstanceOn(before.Node)
	return now != nil && now.InService() && now.Database.Run != before.Database.Run
}
