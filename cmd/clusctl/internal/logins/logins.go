// Package logins keeps the hosts and the account of each cluster that a user administers.
//
// The profile holds the current login, in the format that every release reads. A second file beside
// it holds all logins with their names. The current login is the one that equals the profile. If
// none does, an editor or an earlier release has written the profile, and it is one more login.
package logins

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"clusd/internal/frontend/exit"
)

// Login names the hosts of a cluster, and an account there.
type Login struct {
	// These three are not in the profile. Cluster and ClusterID are empty if they are unknown.
	Name      string `json:"name,omitempty"`
	Cluster   string `json:"cluster,omitempty"`
	ClusterID string `json:"clusterId,omitempty"`

	Hosts    []string `json:"hosts"`
	Kerberos bool     `json:"kerberos,omitempty"` // log on with the user's tickets
	User     string   `json:"user,omitempty"`
	Password string   `json:"password,omitempty"`
}

// HasAccount reports whether there is anything to log out of.
func (l *Login) HasAccount() bool { return l.User != "" || l.Password != "" || l.Kerberos }

func (l *Login) sameAccount(other *Login) bool {
	return l.Kerberos == other.Kerberos && strings.EqualFold(l.User, other.User)
}

// profile returns the part of a login that the profile holds.
func (l *Login) profile() *Login {
	return &Login{Hosts: slices.Clone(l.Hosts), Kerberos: l.Kerberos, User: l.User, Password: l.Password}
}

func (l *Login) sameProfile(other *Login) bool {
	return slices.Equal(l.Hosts, other.Hosts) && l.sameAccount(other) && l.Password == other.Password
}

// Set is all logins of a user.
type Set struct {
	All     []*Login
	Current *Login // one of All, or nil
}

// unnamed is the name of a login whose cluster is unknown.
const unnamed = "default"

// maxNameLen limits the characters of a name. As a count in validName it would cost 3 MB at each
// start, because the compiled expression repeats its Unicode classes.
const maxNameLen = 80

var validName = regexp.MustCompile(`^[\pL\pN_][\pL\pM\pN_.@-]*$`)

func checkName(name string) error {
	if utf8.RuneCountInString(name) > maxNameLen || !validName.MatchString(name) {
		return exit.Usagef("%.100q cannot be the name of a login; allowed: up to 80 letters, digits and _ . @ -, with none of the last three first", name)
	}
	return nil
}

// Find returns the login that has a name in any letter case, or nil.
func (s *Set) Find(name string) *Login {
	for _, l := range s.All {
		if strings.EqualFold(l.Name, name) {
			return l
		}
	}
	return nil
}

// Get is like Find, but a missing login is an error.
func (s *Set) Get(name string) (*Login, error) {
	if l := s.Find(name); l != nil {
		return l, nil
	}
	return nil, exit.Errorf(exit.NotFound, "there is no login %.100q; saved logins: %s", name, cmp.Or(names(s.All), "none"))
}

func names(list []*Login) string {
	var all []string
	for _, l := range list {
		all = append(all, l.Name)
	}
	slices.Sort(all)
	return strings.Join(all, ", ")
}

// freeName returns base, with a number if that is taken.
func (s *Set) freeName(base string) string {
	name := base
	for n := 2; s.Find(name) != nil; n++ {
		name = fmt.Sprint(base, "-", n)
	}
	if checkName(name) != nil {
		return s.freeName(unnamed)
	}
	return name
}

// Put stores a login. One without a name renews the login of its cluster and account, or else gets
// a new name. Put never replaces the login of another cluster.
func (s *Set) Put(l *Login) error {
	if l.Name == "" {
		l.Name = s.nameFor(l)
	}
	if err := checkName(l.Name); err != nil {
		return err
	}
	old := s.Find(l.Name)
	if old != nil && !old.SameCluster(l) {
		return exit.Usagef("the login %q belongs to another cluster: choose another name with --login, or run clusctl login rm %[1]s", old.Name)
	}
	if old != nil && s.Current == old {
		s.Current = l
	}
	s.Remove(old)
	s.dropSharedName(l)
	s.All = append(s.All, l)
	return nil
}

func (s *Set) nameFor(l *Login) string {
	for _, old := range s.All {
		// Without an ID, only the addresses suggest that the old password is of no more use.
		renews := old.sameAccount(l) && (old.ClusterID != "" || old.Password == "" || old.Password == l.Password)
		if old.SameCluster(l) && (renews || !old.HasAccount()) {
			return old.Name
		}
	}
	return s.freeName(l.Cluster)
}

// PasswordFor returns the saved password of the cluster and the account of l, or "". It prefers the
// login that identifies the cluster best.
func (s *Set) PasswordFor(l *Login) string {
	var byID, byName, byHosts string
	for _, old := range s.All {
		switch {
		case !old.sameAccount(l) || !old.SameCluster(l):
		case old.ClusterID != "":
			byID = cmp.Or(byID, old.Password)
		case old.Cluster != "":
			byName = cmp.Or(byName, old.Password)
		case l.ClusterID != "": // otherwise the machines have left the cluster of old
			byHosts = cmp.Or(byHosts, old.Password)
		}
	}
	return cmp.Or(byID, byName, byHosts)
}

// Rename gives a login a name that no other one has.
func (s *Set) Rename(l *Login, name string) error {
	if err := checkName(name); err != nil {
		return err
	}
	if other := s.Find(name); other != nil && other != l {
		return exit.Usagef("there is a login %q already: rename or remove it first", other.Name)
	}
	l.Name = name
	return nil
}

// Remove removes a login. No other one becomes current in its place.
func (s *Set) Remove(l *Login) {
	s.All = slices.DeleteFunc(s.All, func(other *Login) bool { return other == l })
	if s.Current == l {
		s.Current = nil
	}
}
