package admin

import (
	"errors"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/internal/api/restart"
	"clusd/opnums/win32"
)

// RestartGroup restarts the running resources of a group. It returns when the restarts have begun.
// Each restart is a request of its own, so some may have begun although another is refused.
func (s *Session) RestartGroup(group Object) error {
	s.ask("restart %s", s.Label(group))
	if err := s.requireAll(group); err != nil {
		return err
	}
	order, err := s.restartOrder(group)
	if err != nil {
		return err
	}
	begun := false
	for _, r := range order {
		// A resource that is starting or stopping already refuses with ERROR_INVALID_STATE.
		if err = s.RestartResource(r); err != nil && !errors.Is(err, win32.ErrInvalidState) {
			return err
		}
		begun = begun || err == nil
	}
	if begun {
		return nil
	}
	return err
}

func (s *Session) restartOrder(group Object) (order []Object, err error) {
	var ids []string
	objects, providers := map[string]Object{}, map[string][][]string{}
	err = s.View(func(tx *registry.Tx) error {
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
	for _, id := range restart.Order(ids, providers) {
		order = append(order, objects[id])
	}
	return order, err
}
