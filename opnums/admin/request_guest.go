package admin

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strings"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover"
	"clusd/internal/api/migration"
	"clusd/internal/api/restypes"
	"clusd/opnums/property"
	"clusd/opnums/proplist"
	"clusd/opnums/win32"
)

// The values of migration.ActionProperty that keep the memory of a guest. The lower ones turn a guest
// off or shut it down, and the resource type carries them out.
const (
	saveGuest    = 1
	migrateGuest = 4
)

// checkInput sets the kind of migration that the input of a request asks for. It refuses a request
// that the engine would answer by stopping a guest in another way. Any other input is for the
// resource types to interpret.
func (s *Session) checkInput(tx *registry.Tx, r *failover.Request, o Object) error {
	if migration.IsOrder(r.Input) {
		return refusef(win32.ErrInvalidParameter, "only the cluster orders the steps of a migration: send a property list as the input")
	}
	read, problem := s.readGuestInput(*r)
	if problem == nil && read.Migration == migration.Best {
		return nil
	}
	guests, err := s.guestsOf(tx, o)
	if err != nil || len(guests) == 0 {
		return err
	}
	if problem = cmp.Or(problem, s.checkKind(&read)); problem == nil {
		*r = read
		return nil
	}
	r.Input, r.Migration = read.Input, migration.Best
	for _, guest := range guests {
		state, failed := s.resourceState(tx, guest)
		if failed != nil {
			return failed
		}
		if startsGuests(r) || state != failover.ResourceOffline {
			return fmt.Errorf("resource %q was left as it is: %w", guest.name, problem)
		}
	}
	if movesGuests(r) && r.Flags&failover.MoveIgnoreLock == 0 {
		r.Flags &^= failover.MoveQueue // move now or refuse, because a guest may run by the time that a queued move begins
	}
	return nil
}

func startsGuests(r *failover.Request) bool {
	return r.Kind == failover.RequestOnlineGroup || r.Kind == failover.RequestOnlineResource
}

func movesGuests(r *failover.Request) bool {
	return r.Kind == failover.RequestMoveGroup || r.Kind == failover.RequestMoveGroupTo
}

// checkKind returns why a request cannot have its kind of migration, whatever the guests allow.
func (s *Session) checkKind(r *failover.Request) error {
	switch {
	case r.Migration == migration.None:
		return nil
	case startsGuests(r):
		return refusef(win32.ErrNotSupported, "a start neither saves nor migrates a guest: leave out the input property %q", migration.ActionProperty)
	case r.Migration == migration.Live && !movesGuests(r):
		return refusef(win32.ErrNotSupported, "only a move can migrate a guest: ask for a save or a shutdown instead")
	case !s.db.AllKnow(registry.RoutineVersion): // an older leader would drop the kind, and reboot the guest
		return refusef(win32.ErrClusterUpgradeIncompatible, "saving or migrating a guest needs a newer version of clusd on every node: finish the upgrade first")
	}
	return nil
}

// readGuestInput returns a request with the kind of migration that its input asks for, and with
// ActionProperty spelled as the resource type expects it. The error says why the input is invalid.
func (s *Session) readGuestInput(r failover.Request) (_ failover.Request, problem error) {
	if len(bytes.Trim(r.Input, "\x00")) == 0 {
		return r, nil
	}
	list, err := proplist.Parse(r.Input)
	if err != nil {
		s.noteType("input", "that is no property list")
		return r, refusef(win32.ErrInvalidParameter, "the input does not say how to treat a guest: %w", err)
	}
	var values []proplist.Value
	ownAction := false
	for i, p := range list {
		switch {
		case contains([]string{migration.ActionProperty, "VirtualMachine"}, strings.ReplaceAll(p.Name, "_", " ")): // a name in WMI has no space
			list[i].Name, values = migration.ActionProperty, append(values, p.Values...)
		case p.Name == migration.OwnActionProperty:
			ownAction = true
		default:
			s.noteProperty("input", p.Name)
		}
	}
	if values == nil {
		return r, nil
	}
	r.Input = proplist.Append(nil, list)
	if r.Migration, problem = s.readGuestAction(values); ownAction && r.Migration == migration.None {
		r.Input = nil
	}
	return r, problem
}

func (s *Session) readGuestAction(values []proplist.Value) (migration.Kind, error) {
	const name = migration.ActionProperty
	if slices.ContainsFunc(values, func(v proplist.Value) bool {
		return v.Syntax != proplist.SyntaxDWord || len(v.Data) == 0 || !bytes.Equal(v.Data, values[0].Data)
	}) {
		s.noteProperty("input", name+", which is not one DWORD")
		return migration.Best, refusef(win32.ErrInvalidParameter, "the input property %q must be one DWORD", name)
	}
	action := property.Number(values[0].Data)
	switch {
	case action == saveGuest:
		return migration.Quick, nil
	case action == migrateGuest:
		return migration.Live, nil
	case action < migrateGuest:
		return migration.None, nil
	}
	s.noteProperty("input", fmt.Sprintf("%s = %d", name, action))
	return migration.Best, refusef(win32.ErrInvalidParameter, "the input property %q has the unknown value %d", name, action)
}

// guestsOf returns the virtual machines in a group, or among a resource and all that depend on it.
func (s *Session) guestsOf(tx *registry.Tx, o Object) (list []*entry, err error) {
	if o.Class == schema.ClassGroup {
		_, list, err = s.withMembers(tx, o)
	} else {
		list, err = s.withDependents(tx, o)
	}
	return slices.DeleteFunc(list, func(r *entry) bool { return !restypes.Find(r.kind).Guest }), err
}

func (s *Session) withDependents(tx *registry.Tx, resource Object) ([]*entry, error) {
	m, err := s.member(tx, resource)
	if err != nil {
		return nil, err
	}
	resources, err := s.catalog(tx, schema.ClassResource)
	if err != nil {
		return nil, err
	}
	list := []*entry{m.entry}
	for i := 0; i < len(list); i++ {
		for _, id := range m.deps.dependents(list[i].id) {
			if r, ok := resources.id(id); ok && !slices.Contains(list, r) {
				list = append(list, r)
			}
		}
	}
	return list, nil
}
