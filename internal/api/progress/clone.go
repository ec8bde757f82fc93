package progress

import (
	"errors"
	"slices"
	"time"

	"clusd/internal/api/clones"
	"clusd/internal/api/health"
	"clusd/internal/api/reason"
	"clusd/opnums/win32"
)

// CloneObserver follows an action on a clone over several calls of Observe.
type CloneObserver struct {
	members      []clones.Member
	confirmation Confirmation
}

// Observe judges the present state of a clone.
func (o *CloneObserver) Observe(c *clones.Clone, goal clones.Goal, now time.Time) (Report, clones.Failure) {
	if members := c.Members(); !slices.Equal(members, o.members) {
		o.members, o.confirmation = members, Confirmation{}
	}
	seen, failure := goal(c)
	result := o.confirmation.Judge(seen, now)
	return Report{Result: result, State: c.State, Cause: failure.Text, Confirming: o.confirmation.Final() != result}, failure
}

// Cluster takes the requests of a DatabaseRestart. Objects go by name.
type Cluster interface {
	GroupState(group string) (string, error)
	MoveGroup(group string) error
	RestartResource(resource string) error
}

// Database follows a database until it is ready. It fails if the cluster is not resolving the cause.
type Database struct {
	stuckSince time.Time
}

// Waiting judges a database that is not ready. stuck is true if nothing is being done about that.
func (d *Database) Waiting(cause string, stuck bool, now time.Time) Report {
	if !stuck || d.stuckSince.IsZero() {
		d.stuckSince = now
	}
	if now.Sub(d.stuckSince) > clones.GiveUpTime {
		return Report{Result: health.Failed, Cause: cause}
	}
	return Report{Cause: cause}
}

// Ready is reached when every standby can take over, and the group of the primary is online.
func (d *Database) Ready(c Cluster, db *clones.Clone, now time.Time) (Report, error) {
	if !db.Replicated() {
		return d.Waiting("it lacks a primary, or a standby cannot take over", db.Stuck(), now), nil
	}
	state, err := c.GroupState(db.Roles[0].Group)
	if err != nil {
		return Report{}, err
	}
	if state != clones.Online {
		return d.Waiting("the group with its address is "+state, health.Steady(state), now), nil
	}
	d.stuckSince = now
	return Report{Result: health.Reached}, nil
}

// Settings is reached when every running server has accepted the settings and the access rules.
func Settings(db *clones.Clone) Report {
	if refused := db.RefusedSetting(); refused != "" {
		return Report{Result: health.Failed, Cause: "a setting is stored, but does not work on " + refused}
	}
	for _, i := range db.Instances {
		if i.SettingsPending {
			return Report{Cause: "the server on " + i.Node + " has not tried the settings yet"}
		}
	}
	return Report{Result: health.Reached}
}

// DatabaseRestart restarts all servers of a database. It may be abandoned at any time, because the
// cluster completes each step itself.
type DatabaseRestart struct {
	Plan *clones.Restart
	// Done, if set, is called for each restarted instance, as it was before its step.
	Done func(i *clones.Instance, switchedOver bool)

	database  Database
	current   *clones.Instance // nil between steps
	switching bool
}

// Advance starts the next step if the previous one is complete and the database is ready. It does
// not wait.
func (r *DatabaseRestart) Advance(c Cluster, db *clones.Clone, now time.Time) (Report, error) {
	if r.current != nil && !db.Restarted(r.current) {
		return r.awaitStep(c, db, now)
	}
	if ready, err := r.database.Ready(c, db, now); ready.Result != health.Reached {
		return ready, err
	}
	if tried := Settings(db); tried.Result != health.Reached {
		return tried, nil
	}
	if r.switching && slices.Contains(db.Promoted, r.current.Node) {
		return Report{Result: health.Failed, Cause: "all servers were restarted, but the primary is still on " + r.current.Node}, nil
	}
	if r.current != nil && r.Done != nil {
		r.Done(r.current, r.switching)
	}
	r.current, r.switching = nil, false
	next, switchOver := r.Plan.Next(db)
	if next == nil {
		return Report{Result: health.Reached}, nil
	}
	return Report{}, r.begin(c, db, next, switchOver)
}

// awaitStep judges a step that is not complete. A group that is online where it was has not moved.
func (r *DatabaseRestart) awaitStep(c Cluster, db *clones.Clone, now time.Time) (Report, error) {
	if r.switching && slices.Contains(db.Promoted, r.current.Node) {
		group := db.Roles[0].Group
		state, err := c.GroupState(group)
		if err != nil {
			return Report{}, err
		}
		if state == clones.Online {
			return r.database.Waiting("the primary stays on "+r.current.Node+": see clusctl why "+reason.ShellQuote(group), true, now), nil
		}
	}
	return r.database.Waiting("the server on "+r.current.Node+" is not back in service", db.Stuck(), now), nil
}

// Rehearse sends the requests of all steps without waiting, as a dry run needs.
func (r DatabaseRestart) Rehearse(c Cluster, db *clones.Clone) error {
	left := *db
	left.Instances = slices.Clone(db.Instances)
	for next, switchOver := r.Plan.Next(&left); next != nil; next, switchOver = r.Plan.Next(&left) {
		if err := r.begin(c, db, next, switchOver); err != nil {
			return err
		}
		next.Database = nil // as if it had a new run
	}
	return nil
}

// begin sends the request of a step. A step that comes too early is left to a later call.
func (r *DatabaseRestart) begin(c Cluster, db *clones.Clone, next *clones.Instance, switchOver bool) error {
	request, name := c.RestartResource, next.Resource
	if switchOver {
		role, obstacle := db.SwitchableRole("")
		if obstacle != nil { // a restarted standby may not have its score yet
			return nil
		}
		request, name = c.MoveGroup, role.Group
	}
	switch err := request(name); {
	case errors.Is(err, win32.ErrInvalidState): // its group is still busy
	case err != nil && !errors.Is(err, win32.ErrIOPending):
		return err
	default:
		r.current, r.switching = next, switchOver
	}
	return nil
}
