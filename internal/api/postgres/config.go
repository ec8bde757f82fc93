// Package postgres has what the resource type PostgreSQL shares with the server and its clients:
// the properties, the requests and the reports of instances. It does no I/O.
package postgres

import (
	"errors"
	"fmt"
	"net/netip"
	"path"
	"regexp"
	"slices"
	"strings"
)

// Type is the name of the resource type.
const Type = "PostgreSQL"

// IsType reports whether a resource type is PostgreSQL. Names are case-insensitive.
func IsType(name string) bool { return strings.EqualFold(name, Type) }

// The private properties of a clone.
const (
	PropPort          = "Port"          // DWORD
	PropDataDirectory = "DataDirectory" // "" selects DefaultDirectory
	PropBinDirectory  = "BinDirectory"  // directories, separated by colons; "" searches those of the distributions
	PropUser          = "User"          // the Linux account that runs the server
	PropAdopt         = "Adopt"         // NODE:DIRECTORY, which stays the data directory of that node
	PropAllow         = "Allow"         // MULTI_SZ: the networks from which clients may log on
	PropParameters    = "Parameters"    // MULTI_SZ: settings of PostgreSQL, as NAME=VALUE
	PropDurability    = "Durability"    // Available or Strict

	PropPassword            = "Password"            // an optional secret: the password of Superuser
	PropReplicationPassword = "ReplicationPassword" // a required secret: the password of Role
)

// The values of PropDurability.
const (
	Available = "available" // a primary without standbys commits alone
	Strict    = "strict"    // its commits wait for a standby
)

// Defaults and limits.
const (
	DefaultPort = 5432
	DefaultUser = "postgres"
	Superuser   = "postgres" // the first role of a new database
	Role        = "clusd"    // the role that replicates and supervises
	OldestMajor = 14
	MaxListed   = 256 // entries of each list
)

// DefaultDirectory returns the data directory of a clone that names none.
func DefaultDirectory(clone string) string {
	return "/var/lib/postgresql/clusd/" + strings.ToLower(clone)
}

// CheckDirectory refuses a path that cannot be a data directory.
func CheckDirectory(dir string) error {
	switch {
	case !path.IsAbs(dir):
		return fmt.Errorf("%q is not an absolute path", dir)
	case path.Dir(path.Clean(dir)) == "/":
		return fmt.Errorf("%q is too near the root: copies are made beside it, so use a directory below it", dir)
	case strings.Contains(path.Base(path.Clean(dir)), "~"):
		return fmt.Errorf("%q has a ~ in its name, which marks the copies that clusd makes: rename it", dir)
	}
	return nil
}

// ParseAdopt splits the value of PropAdopt.
func ParseAdopt(text string) (node, dir string, err error) {
	node, dir, ok := strings.Cut(text, ":")
	if !ok || node == "" {
		return "", "", fmt.Errorf("%q is not of the form NODE:DIRECTORY", text)
	}
	return node, path.Clean(dir), CheckDirectory(dir)
}

// ParseAllow parses an entry of PropAllow: a network, or one address.
func ParseAllow(text string) (netip.Prefix, error) {
	text = strings.TrimSpace(text)
	if address, err := netip.ParseAddr(text); err == nil && address.Zone() == "" {
		return netip.PrefixFrom(address, address.BitLen()), nil
	}
	network, err := netip.ParsePrefix(text)
	if err != nil {
		return network, fmt.Errorf("%q is not a network such as 192.0.2.0/24", text)
	}
	return network.Masked(), nil
}

// Setting is a setting of PostgreSQL. Its name is in lower case, and its value has no quotes.
type Setting struct{ Name, Value string }

var settingName = regexp.MustCompile(`^[a-z_][a-z0-9_]*(\.[a-z_][a-z0-9_]*)?$`)

// reserved are the settings that the rule or the healing relies on.
var reserved = []string{
	"cluster_name", "config_file", "data_directory", "external_pid_file", "fsync", "full_page_writes", "hba_file",
	"hot_standby", "ident_file", "include", "include_dir", "include_if_exists", "listen_addresses", "port",
	"primary_conninfo", "primary_slot_name", "promote_trigger_file", "recovery_min_apply_delay",
	"restart_after_crash", "synchronous_standby_names", "unix_socket_directories", "wal_log_hints",
}

// Reserved reports whether only clusd may change a setting. The name is in lower case.
func Reserved(name string) bool {
	return slices.Contains(reserved, name) || strings.HasPrefix(name, "recovery_target")
}

// ParseParameter parses an entry of PropParameters. The value may be in single quotes.
func ParseParameter(text string) (Setting, error) {
	name, value, ok := strings.Cut(text, "=")
	s := Setting{strings.ToLower(strings.TrimSpace(name)), strings.TrimSpace(value)}
	if len(s.Value) > 1 && s.Value[0] == '\'' && s.Value[len(s.Value)-1] == '\'' {
		s.Value = strings.ReplaceAll(s.Value[1:len(s.Value)-1], "''", "'")
	}
	is := func(values ...string) bool { return slices.Contains(values, strings.ToLower(s.Value)) }
	switch {
	case !ok:
		return s, fmt.Errorf(`%q is not of the form NAME=VALUE: in a list, put an entry with commas in double quotes, as in '"NAME=a,b"'`, text)
	case !settingName.MatchString(s.Name):
		return s, fmt.Errorf("%q is not of the form NAME=VALUE", text)
	case strings.ContainsAny(s.Value, "\x00\r\n"):
		return s, fmt.Errorf("the value of %s contains a line break or a NUL", s.Name)
	case Reserved(s.Name):
		return s, fmt.Errorf("clusd sets %s itself", s.Name)
	case s.Name == "synchronous_commit" && !is("on", "remote_apply"):
		return s, errors.New("synchronous_commit must be on or remote_apply, or a failover could lose commits")
	case s.Name == "wal_level" && !is("replica", "logical"):
		return s, errors.New("wal_level must be replica or logical, or the standbys could not follow")
	}
	return s, nil
}
