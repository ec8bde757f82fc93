package logins

import (
	"cmp"
	"net"
	"slices"
	"strings"

	"clusd/internal/frontend/exit"
)

// This file decides which login a host belongs to.

// SplitHosts splits host lists at commas and spaces.
func SplitHosts(hosts []string) []string {
	return strings.FieldsFunc(strings.Join(hosts, ","), func(r rune) bool { return r == ',' || r == ' ' })
}

// endpoint returns a host with the port of its endpoint mapper.
func endpoint(host string) string {
	if _, _, err := net.SplitHostPort(host); err == nil {
		return host
	}
	return net.JoinHostPort(host, "135")
}

func (l *Login) has(host string) bool {
	return slices.ContainsFunc(l.Hosts, func(own string) bool { return strings.EqualFold(endpoint(own), endpoint(host)) })
}

// own returns those of hosts that the login lists.
func (l *Login) own(hosts []string) []string {
	return slices.DeleteFunc(slices.Clone(hosts), func(host string) bool { return !l.has(host) })
}

func (l *Login) hasAll(hosts []string) bool { return len(l.own(hosts)) == len(hosts) }

// isClusterName reports whether a host is the bare name of the login's cluster.
func (l *Login) isClusterName(host string) bool {
	name, _, _ := strings.Cut(host, ":")
	return name != "" && strings.EqualFold(name, l.Cluster)
}

// SameCluster reports whether a newer login is for the cluster of l. Neither the name nor the ID
// proves that, because a copy that was restored on other machines can have both.
func (l *Login) SameCluster(newer *Login) bool {
	if len(slices.DeleteFunc(l.own(newer.Hosts), newer.isClusterName)) == 0 {
		return false
	}
	switch {
	case l.ClusterID != "":
		return strings.EqualFold(l.ClusterID, newer.ClusterID)
	case l.Cluster != "":
		return strings.EqualFold(l.Cluster, newer.Cluster)
	}
	return newer.hasAll(slices.DeleteFunc(slices.Clone(l.Hosts), newer.isClusterName))
}

func (l *Login) differs(other *Login) bool {
	return l != other && !l.SameCluster(other) && !other.SameCluster(l)
}

// dropSharedName removes the name of a cluster from the hosts if another cluster has it too. DNS
// can lead to either of them.
func (s *Set) dropSharedName(l *Login) {
	for _, other := range s.All {
		namesake := l.isClusterName(other.Cluster) || slices.ContainsFunc(other.Hosts, l.isClusterName)
		if !namesake || !l.differs(other) {
			continue
		}
		other.Cluster = cmp.Or(other.Cluster, l.Cluster) // so that Named knows both
		for _, each := range []*Login{l, other} {
			if rest := slices.DeleteFunc(slices.Clone(each.Hosts), l.isClusterName); len(rest) > 0 {
				each.Hosts = rest
			}
		}
	}
}

// Named returns the login that has a name, or whose cluster has it. It returns nil if there is
// none, or if the name is that of a node. A name that fits two clusters is an error. The name of
// the cluster of preferred means that login, so that it does not change the account.
func (s *Set) Named(name string, preferred *Login) (*Login, error) {
	var found []*Login
	for _, l := range s.All {
		switch {
		case l.has(name) && !l.isClusterName(name):
			return nil, nil
		case strings.EqualFold(l.Name, name):
			found = slices.Insert(found, 0, l)
		case strings.EqualFold(l.Cluster, name):
			found = append(found, l)
		}
	}
	if len(found) == 0 {
		return nil, nil
	}
	if slices.ContainsFunc(found, found[0].differs) {
		return nil, exit.Usagef("%q can mean several clusters, with the logins %s: choose one with --login, or see clusctl login rename", name, names(found))
	}
	if slices.Contains(found, preferred) {
		return preferred, nil
	}
	return found[0], nil
}

// At returns the login that lists one of the hosts. It returns preferred if that does, or if the
// hosts lead to no single cluster.
func (s *Set) At(hosts []string, preferred *Login) *Login {
	found := slices.DeleteFunc(slices.Clone(s.All), func(l *Login) bool { return len(l.own(hosts)) == 0 })
	if len(found) == 0 || slices.Contains(found, preferred) || slices.ContainsFunc(found, found[0].differs) {
		return preferred
	}
	return found[0]
}

// Trusted returns those of hosts at which the password of a login may be used. An unlisted host
// can be another name of any cluster's node. So it is trusted only if no other cluster is known,
// and if the user has not named the account, which may be a different one there.
func (s *Set) Trusted(l *Login, hosts []string, accountNamed bool) []string {
	if !slices.ContainsFunc(s.All, l.differs) && (!accountNamed || len(l.Hosts) == 0) {
		return hosts
	}
	return l.own(hosts)
}
