package resmon

import (
	"errors"

	"clusd/resmon/scope"
)

// PruneScopes removes the empty cgroups of deleted resources that no Close has removed, such as
// those of an earlier release. deleted is as for PruneOutput.
func (m *Monitor) PruneScopes(deleted func(ids []string) ([]string, error)) error {
	ids, err := m.scopeRoot().Cgroups()
	if err != nil || len(ids) == 0 {
		return err
	}
	if ids, err = deleted(ids); err != nil {
		return err
	}
	for _, id := range ids {
		err = errors.Join(err, m.removeScope(id))
	}
	return err
}

// removeScope removes the cgroup of a resource, unless it has processes.
func (m *Monitor) removeScope(id string) error {
	s, err := m.scopeRoot().Scope(id, nil)
	if err != nil {
		return err
	}
	return s.Renew()
}

// scopeRoot returns the root of the scopes. It has no cgroup while there is no guardian.
func (m *Monitor) scopeRoot() scope.Root {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.guardian == nil {
		return scope.Root{}
	}
	return m.guardian.welcome.Root
}
