package main

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"clusd/cmd/clusctl/internal/logins"
)

// profilePath returns CLUSCTL_PROFILE, or else clusctl.yaml in the user's configuration directory.
func (a *app) profilePath() (string, error) {
	if path := a.getenv("CLUSCTL_PROFILE"); path != "" {
		return path, nil
	}
	dir, err := os.UserConfigDir()
	if err != nil {
		return "", fmt.Errorf("find the profile: %w; name it in CLUSCTL_PROFILE", err)
	}
	return filepath.Join(dir, "clusd", "clusctl.yaml"), nil
}

func (a *app) loadLogins() (*logins.Set, error) {
	path, err := a.profilePath()
	if err != nil {
		return &logins.Set{}, nil // a service has no home directory, but the environment may be enough
	}
	return logins.Load(path)
}

// updateLogins changes the saved logins, and returns the path of the profile.
func (a *app) updateLogins(change func(*logins.Set) error) (string, error) {
	path, err := a.profilePath()
	if err != nil {
		return "", err
	}
	return path, logins.Update(path, change)
}

// loginName returns the login that the flag or the environment names, or "".
func (a *app) loginName() string { return cmp.Or(string(a.loginFlag), a.getenv("CLUSCTL_LOGIN")) }

// loginFlag is the value of --login. It refuses an empty name, so that an unset variable in a
// script does not lead to the current cluster.
type loginFlag string

func (f *loginFlag) String() string { return string(*f) }
func (*loginFlag) Type() string     { return "string" }

func (f *loginFlag) Set(name string) error {
	if name == "" {
		return errors.New("the name is empty")
	}
	*f = loginFlag(name)
	return nil
}

// choice is the login that a command uses. It is empty if there is none.
type choice struct {
	*logins.Login
	among  *logins.Set
	pinned bool // --login names it, so the hosts and the account in the environment do not apply
}

// chooseLogin picks the login for the flags and the environment. It returns the hosts to use.
func (a *app) chooseLogin(s *logins.Set) (*choice, []string, error) {
	c := &choice{Login: cmp.Or(s.Current, &logins.Login{}), among: s}
	saving := a.input != nil // the command login may name a new login, and its hosts are never logins
	if name := a.loginName(); name != "" {
		l, err := s.Get(name)
		if err != nil && !saving {
			return nil, nil, err
		}
		c.Login = cmp.Or(l, &logins.Login{})
		c.pinned = l != nil && a.loginFlag != ""
	}
	given := a.hosts
	if env := a.getenv("CLUSCTL_HOST"); len(given) == 0 && env != "" && !c.pinned {
		given = []string{env}
	}
	if len(given) == 0 {
		return c, c.Hosts, nil
	}
	hosts := logins.SplitHosts(given)
	if c.pinned {
		return c, hosts, nil
	}
	if len(hosts) == 1 && !saving {
		l, err := s.Named(hosts[0], c.Login)
		if err != nil {
			return nil, nil, err
		}
		if l != nil {
			c.Login = l
			return c, l.Hosts, nil
		}
	}
	c.Login = s.At(hosts, c.Login)
	return c, hosts, nil
}
