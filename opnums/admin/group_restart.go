package admin

import (
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/internal/api/restart"
)

// RestartGroup restarts the running resources of a group. It returns when the restarts have begun.
// Each restart is a request of its own, so a dry run first checks that none is refused.
func (s *Session) RestartGroup(group Object) error {
	s.ask("restart %s", s.Label(group))
	if err := s.requireAll(group); err != nil {
		return err
	}
	var ids []string
	objects, providers := map[string]Object{}, map[string][][]string{}
	err := s.View(func(tx *registry.Tx) error {
		g, members, failed := s.withMembers(tx, group)
		if failed != nil {
			return failed
		}
		deps, failed := s.dependencies(tx, g)
		if failed != nil {
			return failed
		}
		ids = make([]string, len(members))
		for i, r := range members {
			ids[i], objects[r.id], providers[r.id] = r.id, Object{LevelAll, schema.ClassResource, r.key, r.id}, deps.providers(r.id)
		}
		return nil
	})
	if err != nil {
		return err
	}
	send := func() error {
		return restart.Group(ids, providers, func(id string) error { return s.RestartResource(objects[id]) })
	}
	if len(restart.Order(ids, providers)) > 1 {
		_, _ = s.DryRun(func() error { err = send(); return err }) // the restart does not depend on a free dry run
	}
	if err != nil {
		return err
	}
	return send()
}
