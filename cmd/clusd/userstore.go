package main

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"clusd/cmd/clusd/internal/config"
	"clusd/cmd/clusd/internal/exit"
	"clusd/cmd/clusd/internal/logging"
	"clusd/cmd/clusd/internal/node"
	"clusd/internal/cluster/accounts"
	"clusd/msrpc/auth"
)

// recheckInterval is the longest time for which an open connection does not check its account
// again. Commands that revoke a logon wait that long before they return.
const recheckInterval = 1100 * time.Millisecond

// userFlags are the flags of all user commands.
type userFlags struct {
	config         *string
	local, cluster bool
}

// userStore is both places where a user command finds accounts: the cluster database and the node's
// users.json.
type userStore struct {
	userFlags
	cmd    *cobra.Command
	c      *config.Config
	file   *auth.Users
	shared accounts.Listing // the cluster's accounts
	absent string           // why they are not known, or ""
}

// open reads the configuration and the accounts. With create, it recreates a lost file.
func (f *userFlags) open(cmd *cobra.Command, create bool) (s *userStore, err error) {
	if f.local && f.cluster {
		return nil, exit.Errorf(exit.Usage, "--local and --cluster exclude each other")
	}
	s = &userStore{userFlags: *f, cmd: cmd}
	if s.c, err = config.Load(*f.config); err != nil {
		return nil, err
	}
	if create && node.HasDatabase(s.c) {
		if err = node.CreateUsers(s.c); err != nil {
			return nil, err
		}
	}
	if s.file, err = node.LoadUsers(s.c); err != nil {
		return nil, err
	}
	s.shared, s.absent, err = node.ListAccounts(cmd.Context(), s.c)
	switch {
	case err != nil && !f.local:
		return nil, fmt.Errorf("%w; --local uses only this node's users.json", err)
	case s.absent != "" && f.cluster:
		return nil, exit.Errorf(exit.Access, "the cluster's accounts are not available: %s", s.absent)
	}
	return s, nil
}

func (s *userStore) notef(format string, args ...any) {
	fmt.Fprintf(s.cmd.ErrOrStderr(), "note: "+format+"\n", args...)
}

func (s *userStore) inFile(name string) bool {
	_, ok := s.file.Lookup(name, "")
	return ok
}

// fileError adds the file's path and an exit code to an error of the file.
func (s *userStore) fileError(err error) error {
	switch {
	case errors.Is(err, fs.ErrPermission):
		return exit.Errorf(exit.Access, "%s: %w", s.c.UsersFile(), err)
	case errors.Is(err, auth.ErrNoUser) && s.absent != "" && !s.local:
		return fmt.Errorf("%s: %w; the cluster's accounts were not searched, because %s", s.c.UsersFile(), err, s.absent)
	}
	return fmt.Errorf("%s: %w", s.c.UsersFile(), err)
}

func invoker() string { return cmp.Or(os.Getenv("SUDO_USER"), "root") }

// changedFile ends a change of the file that had the result err. The node may be down, so the
// command itself writes the audit record.
func (s *userStore) changedFile(op accounts.Op, a accounts.Account, err error) error {
	if err != nil {
		return s.fileError(err)
	}
	change := accounts.Change{Op: op, Account: a}
	logging.New(s.c).AuditAccountChange(invoker(), "user "+s.cmd.Name(), change.Describe())
	if op == accounts.Add || s.local || s.absent == "" {
		return nil
	}
	s.notef("only this node's users.json was changed, because %s; an account of that name in the cluster is not affected", s.absent)
	return nil
}

// errUnavailable is wrapped when the cluster cannot store accounts at present.
var errUnavailable = errors.New("the cluster's accounts cannot be changed")

// changeCluster changes an account of the cluster.
func (s *userStore) changeCluster(op accounts.Op, a accounts.Account) (accounts.Result, error) {
	r, err := node.ChangeAccount(s.cmd.Context(), s.c, &accounts.Change{Op: op, Account: a, By: invoker()})
	switch {
	case err != nil:
		return r, err
	case r.Refused != "":
		return r, errors.New(r.Refused)
	case r.Unavailable != "":
		return r, exit.Errorf(exit.Database, "%w: %s", errUnavailable, r.Unavailable)
	}
	return r, nil
}

// revoke changes the password of an account of the cluster or removes it, and waits until open
// connections have lost their rights.
func (s *userStore) revoke(op accounts.Op, a accounts.Account) error {
	r, err := s.changeCluster(op, a)
	if err != nil {
		return err
	}
	if len(r.Revoked) > 0 {
		s.notef("these API tokens of the account are revoked: %s", strings.Join(r.Revoked, ", "))
	}
	if len(r.Behind) > 0 {
		s.notef("the old password may work on these nodes until they rejoin the cluster: %s", strings.Join(r.Behind, ", "))
	}
	time.Sleep(recheckInterval)
	return nil
}

// add creates an account in the cluster if that is possible, and otherwise in the file.
func (s *userStore) add(op accounts.Op, name, password string, groups []string) (sid string, err error) {
	a, err := accounts.New(name, password, groups)
	if err != nil {
		return "", err
	}
	hidden := s.shared.Hides(name)
	switch {
	case s.local:
	case s.absent != "":
		if tty, ok := s.cmd.ErrOrStderr().(*os.File); ok && logging.IsTerminal(tty) {
			s.notef("%s, so the account is for this node only; clusd user import moves it into the cluster", s.absent)
		}
	case s.inFile(name) && !hidden:
		return "", s.fileError(fmt.Errorf("user %q: %w", name, auth.ErrUserExists))
	default:
		r, failed := s.changeCluster(op, a)
		if r.Unchanged {
			s.notef("the cluster had this account already; adding it on one node is enough")
		}
		if !errors.Is(failed, errUnavailable) || s.cluster || hidden {
			return r.SID, failed
		}
		s.notef("%s, so the account is for this node only; clusd user import moves it into the cluster", r.Unavailable)
	}
	if hidden {
		return "", fmt.Errorf("user %q could not log on, because the cluster has or had an account of that name: choose another", name)
	}
	added, err := s.file.Add(name, password, groups)
	if err != nil {
		return "", s.fileError(err)
	}
	return added.SID, s.changedFile(accounts.Add, accounts.Account(*added), nil)
}

// setPassword changes the password of the account that a logon with this name would use.
func (s *userStore) setPassword(name, password string) error {
	if s.local || !s.cluster && !s.shared.Hides(name) {
		return s.changedFile(accounts.Passwd, accounts.Account{Name: name}, s.file.SetPassword(name, password))
	}
	a, err := accounts.WithPassword(name, password)
	if err != nil {
		return err
	}
	return s.revoke(accounts.Passwd, a)
}

// remove deletes the account that a logon with this name would use, or else a hidden one.
func (s *userStore) remove(name string) error {
	switch has := s.shared.Has(name); {
	case s.local:
	case !has && s.shared.Hides(name) && (s.cluster || !s.inFile(name)):
		s.notef("the cluster's account was removed already; removing it on one node is enough")
		return nil
	case has || s.cluster:
		return s.revoke(accounts.Remove, accounts.Account{Name: name})
	}
	return s.changedFile(accounts.Remove, accounts.Account{Name: name}, s.file.Remove(name))
}

// move copies an account from the file into the cluster, and then removes it from the file.
func (s *userStore) move(name string) error {
	a, ok := s.file.Lookup(name, "")
	if !ok {
		return s.fileError(fmt.Errorf("user %q: %w", name, auth.ErrNoUser))
	}
	r, err := s.changeCluster(accounts.Import, accounts.Account(*a))
	if err != nil {
		return err
	}
	if err = s.file.Remove(name); err != nil {
		return s.fileError(err)
	}
	fmt.Fprintf(s.cmd.OutOrStdout(), "moved %s, %s\n", r.Name, r.SID)
	if r.SID != a.SID {
		s.notef("the cluster had %s already, so access rules for %s do not apply to that account", r.Name, a.SID)
	}
	return nil
}
