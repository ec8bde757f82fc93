package admin

import (
	"cmp"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover/engine"
	"clusd/internal/api/health"
	"clusd/internal/api/migration"
	"clusd/internal/api/progress"
	"clusd/internal/api/reason"
)

// Migration returns the migration or save that a group is in, and the result of its last one.
func (s *Session) Migration(group Object) (status migration.Status, err error) {
	err = s.readEntry(group, func(tx *registry.Tx, g *entry) (failed error) {
		status, failed = s.migrationOf(tx, g)
		return failed
	})
	return status, err
}

func (s *Session) migrationOf(tx *registry.Tx, g *entry) (migration.Status, error) {
	live, err := s.liveGroup(tx, g)
	if err != nil {
		return migration.Status{}, err
	}
	return engine.MigrationOf(tx, live, g.members)
}

// Migrations lists the groups that have a migration, or the result of one. A group's first save is
// listed only if the query names the group or its resource.
func (s *Session) Migrations(q migration.Query) (list []migration.Group, err error) {
	if err = s.requireRead(); err != nil {
		return nil, err
	}
	err = s.View(func(tx *registry.Tx) (failed error) {
		list, failed = s.readMigrations(tx, q)
		return failed
	})
	return list, err
}

// listMigrations implements control.ListMigrations.
func listMigrations(s *Session, q migration.Query) (list migration.List, err error) {
	list.Groups, err = s.Migrations(q)
	return list, err
}

func (s *Session) readMigrations(tx *registry.Tx, q migration.Query) ([]migration.Group, error) {
	groups, errGroups := s.queriedGroups(tx, q)
	from, errFrom := s.queriedNode(tx, q.From)
	to, errTo := s.queriedNode(tx, q.To)
	if err := cmp.Or(errGroups, errFrom, errTo); err != nil {
		return nil, err
	}
	matches := func(source, target string) bool { return (from == "" || from == source) && (to == "" || to == target) }
	list := []migration.Group{}
	for _, g := range groups {
		status, err := s.migrationOf(tx, g)
		if err != nil {
			return nil, err
		}
		if m := status.Migration; m != nil && !matches(m.From, m.To) {
			status.Migration = nil
		}
		if r := status.Last; r != nil && !matches(r.From, r.To) {
			status.Last = nil
		}
		if status != (migration.Status{}) {
			list = append(list, migration.Group{ID: g.id, Name: g.name, Status: status})
		}
	}
	return list, nil
}

// queriedNode returns the name of the node with a name or ID, or "" for "".
func (s *Session) queriedNode(tx *registry.Tx, node string) (string, error) {
	if node == "" {
		return "", nil
	}
	n, err := s.lookup(tx, schema.ClassNode, node)
	if err != nil {
		return "", err
	}
	return n.name, nil
}

func (s *Session) queriedGroups(tx *registry.Tx, q migration.Query) ([]*entry, error) {
	switch {
	case q.Group != "":
		g, err := s.lookup(tx, schema.ClassGroup, q.Group)
		return []*entry{g}, err
	case q.Resource != "":
		r, err := s.lookup(tx, schema.ClassResource, q.Resource)
		if err != nil {
			return nil, err
		}
		g, err := s.groupOf(tx, r)
		return []*entry{g}, err
	}
	ids, err := engine.MigratedGroups(tx)
	l := &lister{Session: s, tx: tx}
	groups := l.entries(schema.ClassGroup, ids)
	return groups, cmp.Or(err, l.err)
}

// GuestObserver adds the migrations and saves of a request to the verdict of another observer.
type GuestObserver struct {
	session *Session
	query   migration.Query
	guests  progress.Guests
}

// FollowGuests returns an observer that ignores the migrations which have ended by now. Call it
// before the request.
func (s *Session) FollowGuests(q migration.Query) (*GuestObserver, error) {
	before, err := s.Migrations(q)
	return &GuestObserver{s, q, progress.WatchGuests(before)}, err
}

// Complete turns a verdict into a failure if a migration has failed. Otherwise it names the migration
// that a pending request waits for.
func (o *GuestObserver) Complete(p Progress) (Progress, error) {
	list, err := o.session.Migrations(o.query)
	if err != nil {
		return p, err
	}
	if f := o.guests.Failure(list, p.Result != health.Pending || p.Confirming); f != nil {
		p.Result, p.Cause, p.Next = health.Failed, f.Error(), reason.Why.Group(f.Name)
		return p, nil
	}
	for _, g := range list {
		if g.Migration != nil && p.Result == health.Pending {
			p.Cause = g.Name + ": " + g.Migration.String()
			break
		}
	}
	return p, nil
}
