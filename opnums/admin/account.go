package admin

import (
	"strings"

	"clusd/clusdb/registry"
	"clusd/internal/api/access"
	"clusd/internal/cluster/accounts"
	"clusd/opnums/win32"
)

var levelNames = [...]access.Level{LevelNone: access.None, LevelRead: access.Read, LevelBackup: access.Backup, LevelAll: access.All}

// Accounts returns the accounts in the cluster database. It requires LevelAll.
func (s *Session) Accounts() (list []access.Account, err error) {
	if err = s.requireAll(); err != nil {
		return nil, err
	}
	err = s.View(func(tx *registry.Tx) (failed error) {
		list, failed = s.readAccounts(tx)
		return failed
	})
	return list, err
}

func (s *Session) readAccounts(tx *registry.Tx) ([]access.Account, error) {
	d, err := s.readSecurity(tx)
	if err != nil {
		return nil, err
	}
	stored, err := accounts.Read(tx)
	list := make([]access.Account, len(stored.Accounts))
	for i, a := range stored.Accounts {
		list[i] = access.Account{
			Name: a.Name, SID: a.SID, Groups: append([]string{}, a.Groups...), Disabled: a.Disabled,
			Access: levelNames[LevelOfAccount(d, a.SID, a.Groups)],
		}
	}
	return list, err
}

// AddAccount adds an account to the cluster. logsOn reports whether this node has any account of a
// name. A name in its users.json is refused, because the new account would hide that one.
func (s *Session) AddAccount(r *access.NewAccount, logsOn func(name string) bool) (access.AccountResult, error) {
	if err := s.requireAll(); err != nil {
		return access.AccountResult{}, err
	}
	change := accounts.Change{Op: accounts.Add, Account: accounts.Account{Name: r.Name, Groups: r.Groups}}
	switch {
	case r.Access == access.Read && r.Groups == nil:
		change.Op, change.Account.Groups = accounts.AddReader, []string{accounts.GroupUsers}
	case r.Access == access.All && r.Groups == nil:
		change.Account.Groups = []string{accounts.GroupAdministrators}
	case r.Access != "" || r.Groups == nil:
		return access.AccountResult{}, refusef(win32.ErrInvalidParameter, "a new account needs either the access read or all, or groups")
	}
	s.ask("add user %.80s, with the groups %s", r.Name, listOf(change.Account.Groups, strings.Clone))
	var err error
	if change.Account, err = accounts.New(r.Name, r.Password, change.Account.Groups); err != nil {
		return access.AccountResult{}, err
	}
	known := logsOn(r.Name)
	return s.changeAccount(func(tx *registry.Tx, stored *accounts.Listing) error {
		if known && !stored.Hides(r.Name) {
			return refusef(win32.ErrAlreadyExists, "user %q exists in the users.json of %s: choose another name, or run clusd user import there",
				r.Name, s.nodeName)
		}
		d, failed := s.readSecurity(tx)
		if failed != nil || r.Access != access.All || LevelOfAccount(d, change.Account.SID, change.Account.Groups) == LevelAll {
			return failed
		}
		return refusef(win32.ErrInvalidState, "the group Administrators lacks full access: add user %q as a reader, and grant it full access", r.Name)
	}, change)
}

// ChangeAccount sets the password of an account of the cluster, and disables or enables it.
func (s *Session) ChangeAccount(name string, r access.AccountChange) (access.AccountResult, error) {
	if err := s.requireAll(); err != nil {
		return access.AccountResult{}, err
	}
	var changes []accounts.Change
	var details []string
	if r.Password != nil {
		a, err := accounts.WithPassword(name, *r.Password)
		if err != nil {
			return access.AccountResult{}, err
		}
		changes, details = append(changes, accounts.Change{Op: accounts.Passwd, Account: a}), append(details, "set password")
	}
	check := func(*registry.Tx, *accounts.Listing) error { return nil }
	if r.Disabled != nil {
		op := accounts.Enable
		if *r.Disabled {
			op, check = accounts.Disable, s.notOwnAccount("disable", name)
		}
		changes, details = append(changes, accounts.Change{Op: op, Account: accounts.Account{Name: name}}), append(details, string(op))
	}
	if len(changes) == 0 {
		return access.AccountResult{}, refusef(win32.ErrInvalidParameter, "the change is empty: give password or disabled")
	}
	s.ask("change user %.80s (%s)", name, strings.Join(details, ", "))
	return s.changeAccount(check, changes...)
}

// RemoveAccount removes an account of the cluster with its API tokens.
func (s *Session) RemoveAccount(name string) (access.AccountResult, error) {
	s.ask("remove user %.80s", name)
	return s.changeAccount(s.notOwnAccount("remove", name), accounts.Change{Op: accounts.Remove, Account: accounts.Account{Name: name}})
}

// accountStep is a part of an update that has read the cluster's accounts.
type accountStep func(*registry.Tx, *accounts.Listing) error

func (s *Session) notOwnAccount(verb, name string) accountStep {
	return func(_ *registry.Tx, stored *accounts.Listing) error {
		if a := stored.Find(name); a != nil && a.SID == s.client.Who().SID {
			return refusef(win32.ErrInvalidParameter, "you cannot %s your own account: ask another administrator", verb)
		}
		return nil
	}
}

// changeAccount commits the changes of one account together, unless check refuses.
func (s *Session) changeAccount(check accountStep, changes ...accounts.Change) (result access.AccountResult, err error) {
	err = s.administer("change accounts", func(tx *registry.Tx, stored *accounts.Listing) error {
		if failed := s.requireUpgraded("storing accounts in the cluster"); failed != nil {
			return failed
		}
		if failed := check(tx, stored); failed != nil {
			return failed
		}
		result = access.AccountResult{}
		for i := range changes {
			r, failed := changes[i].Write(tx)
			if failed != nil {
				return failed
			}
			result.Name, result.SID, result.Changed = r.Name, r.SID, result.Changed || !r.Unchanged
			result.RevokedTokens = append(result.RevokedTokens, r.Revoked...)
		}
		return nil
	})
	if err != nil {
		return access.AccountResult{}, err
	}
	result.Behind = accounts.Behind(s.db)
	return result, nil
}

// administer commits a change of who has access. It checks the caller again in the transaction, so
// that of two administrators who shut each other out, one remains.
func (s *Session) administer(action string, change accountStep) error {
	return s.change(func(tx *registry.Tx) error {
		if err := s.requireLogon(action); err != nil {
			return err
		}
		d, err := s.readSecurity(tx)
		if err != nil {
			return err
		}
		if err = s.checkLevel(d, LevelAll); err != nil {
			return err
		}
		stored, err := accounts.Read(tx)
		if err != nil {
			return err
		}
		if stored.Withdrawn(s.client.Who().SID) {
			return refusef(win32.ErrAccessDenied, "your account was removed or disabled")
		}
		return change(tx, &stored)
	})
}
