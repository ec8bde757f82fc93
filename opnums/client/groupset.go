package client

import (
	"errors"
	"fmt"
	"strings"

	"clusd/internal/api/names"
	"clusd/opnums/wire"
)

// CreateGroupSet creates an empty group set.
func (c *Client) CreateGroupSet(name string) error {
	if err := GroupSets.CheckName(name); err != nil {
		return err
	}
	out, err := call[createOut](c, GroupSets.create, &nameIn{name})
	if err != nil {
		return fmt.Errorf("group set %q: %w", name, err)
	}
	c.release(GroupSets, out.Handle)
	return nil
}

// Groups lists the members of a group set.
func (o *Object) Groups() ([]string, error) { return o.Texts(0x2d71) }

// AddGroup adds a group to the group set. The group leaves its previous set.
func (o *Object) AddGroup(group *Object) error {
	return reword(o.with(169, group), invalidState, waitCycle+" (ERROR_INVALID_STATE, 5023)")
}

// AddFreeGroup is like AddGroup, but the server refuses a group that is in a set already.
func (o *Object) AddFreeGroup(group *Object) error { return o.with(167, group) }

// AddSetDependency makes the group set start after another. Neither may be empty.
func (o *Object) AddSetDependency(provider *Object) error { return o.with(171, provider) }

// RemoveSetDependency undoes AddSetDependency.
func (o *Object) RemoveSetDependency(provider *Object) error { return o.with(178, provider) }

// LeaveGroupSet removes the group from its group set.
func (o *Object) LeaveGroupSet() error {
	return reword(o.Do(168), invalidState, "it is in no group set (ERROR_INVALID_STATE, 5023)")
}

// Providers lists the groups that start before a group, or the sets that start before a group set.
func (o *Object) Providers() ([]string, error) {
	if o.Class == GroupSets {
		return o.Texts(0x2d79)
	}
	b, err := o.control(0x08002d7d, nil, 4096) // a group's code, with the top byte of group sets
	return texts(b), err
}

// SetProviders replaces the groups that start before a group, or the sets that start before a group
// set.
func (o *Object) SetProviders(names []string) error {
	var terms []string
	for _, name := range names {
		term, err := o.c.term(o.Class, name)
		if err != nil {
			return err
		}
		terms = append(terms, term)
	}
	opnum := uint16(175)
	if o.Class == GroupSets {
		opnum = 177
	}
	_, err := call[wire.Result](o.c, opnum, &renameIn{o.h, strings.Join(terms, " and ")})
	return reword(err, invalidParameter, waitCycle+", or a global set would depend on one that is not (ERROR_INVALID_PARAMETER, 87)")
}

const waitCycle = "groups would wait for each other when they start"

// ProviderSet returns the group set that starts before a group, or "" if there is none.
func (o *Object) ProviderSet() (string, error) {
	b, err := o.control(0x08002d81, nil, 4096)
	return text(b), err
}

// SetProviderSet sets the group set that starts before a group. The empty name removes it. If the
// server refuses the new set, the group keeps the old one.
func (o *Object) SetProviderSet(name string) error {
	old, err := o.ProviderSet()
	if err != nil || names.Equal(old, name) {
		return err
	}
	change := func(opnum uint16, set string) error {
		if set == "" {
			return nil
		}
		return o.c.With(GroupSets, set, func(s *Object) error {
			return reword(o.with(opnum, s), invalidParameter, waitCycle+" (ERROR_INVALID_PARAMETER, 87)")
		})
	}
	const add, remove = 172, 179
	if err = change(remove, old); err != nil {
		return err
	}
	if err = change(add, name); err != nil && !shouldReconnect(err) {
		return errors.Join(err, change(add, old))
	}
	return err
}
