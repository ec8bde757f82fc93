package httpapi

import (
	"clusd/clusdb/schema"
	"clusd/internal/api/health"
	"clusd/internal/api/migration"
	"clusd/opnums/admin"
)

// guestChoice holds the fields of a body that say what happens to virtual machines.
type guestChoice struct {
	Migration string
	Save      *bool
}

// kind returns the choice for a request that moves, stops or does neither.
func (in guestChoice) kind(moves, stops bool) (migration.Kind, error) {
	switch {
	case in.Migration != "" && !moves:
		return migration.Best, invalid("only a move takes the field migration")
	case in.Save != nil && !stops:
		return migration.Best, invalid("only taking a group or resource offline takes the field save")
	case stops:
		return migration.SaveKind(in.Save), nil
	}
	kind, err := migration.ParseKind(in.Migration)
	if err != nil {
		return kind, invalid("%s", err.Error())
	}
	return kind, nil
}

// stops returns the handler that takes a group or resource offline.
func stops(do func(*admin.Session, admin.Object, admin.Action) error) objectHandler {
	return func(c *call, o admin.Named) (any, error) {
		var in struct{ Save *bool }
		if err := c.decode(&in); err != nil {
			return nil, err
		}
		var probe func() (admin.Progress, error)
		err := c.whenIdle(o, func() (failed error) {
			if probe, failed = c.withGuests(guestsOf(o), c.follow(o, health.GoalOffline)); failed != nil {
				return failed
			}
			return do(c.Session, o.Object, admin.Action{Migration: migration.SaveKind(in.Save)})
		})
		return c.conclude(err, probe)
	}
}

// guestsOf returns the query for the migrations of a group, or of a resource's group.
func guestsOf(o admin.Named) migration.Query {
	if o.Class == schema.ClassResource {
		return migration.Query{Resource: o.ID}
	}
	return migration.Query{Group: o.ID}
}

// withGuests returns a probe that also fails if a migration or save fails from now on. Call it before
// the request.
func (c *call) withGuests(q migration.Query, probe func() (admin.Progress, error)) (func() (admin.Progress, error), error) {
	if c.wait == 0 {
		return probe, nil
	}
	guests, err := c.FollowGuests(q)
	return func() (admin.Progress, error) {
		p, failed := probe()
		if failed != nil {
			return p, failed
		}
		return guests.Complete(p)
	}, err
}
