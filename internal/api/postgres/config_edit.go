package postgres

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// ArchiveReaders are the settings that would make a member read or prune an archive. They are
// always empty, because another database may have written a timeline there.
var ArchiveReaders = []string{"archive_cleanup_command", "recovery_end_command", "restore_command"}

// Overridden says why clusd replaces any value of a setting that is not Reserved, or returns "".
func Overridden(name string) string {
	switch {
	case slices.Contains(ArchiveReaders, name):
		return "the servers take WAL only from each other"
	case name == "synchronized_standby_slots" || name == "sync_replication_slots":
		return "clusd synchronizes the slots itself"
	}
	return ""
}

// CheckEffect says why a database with some instances ignores a setting. ParseParameter accepts
// such a setting, because it may be stored already.
func CheckEffect(s Setting, instances int) error {
	// The copy of each standby takes two senders, and one more is for the questions of clusd.
	least := map[string]int{"max_wal_senders": 2*instances - 1, "max_replication_slots": instances - 1, "max_connections": instances + 7}[s.Name]
	n, err := strconv.ParseFloat(s.Value, 64)
	if whole, failed := strconv.ParseInt(s.Value, 0, 64); failed == nil { // it may be octal or hexadecimal
		n, err = float64(whole), nil
	}
	switch {
	case Overridden(s.Name) != "" && s.Value != "":
		return fmt.Errorf("%s must be empty, because %s", s.Name, Overridden(s.Name))
	case (s.Name == "pre_auth_delay" || s.Name == "post_auth_delay") && strings.ContainsAny(s.Value, "123456789"):
		return fmt.Errorf("%s must be 0, or the server would count as hung", s.Name)
	case least > 0 && err == nil && n < float64(least):
		return fmt.Errorf("%s must be at least %d, or clusd could not run the database", s.Name, least)
	}
	return nil
}

// SetParameter returns the entries of PropParameters with one NAME=VALUE changed or added.
func SetParameter(list []string, entry string) ([]string, error) {
	s, err := ParseParameter(entry)
	if err != nil {
		return nil, err
	}
	at := slices.IndexFunc(list, sets(s.Name))
	if at < 0 {
		at = len(list)
	}
	return slices.Insert(slices.DeleteFunc(slices.Clone(list), sets(s.Name)), at, strings.TrimSpace(entry)), nil
}

// RemoveParameter returns the entries of PropParameters without those that set a name.
func RemoveParameter(list []string, name string) (rest []string, found bool) {
	rest = slices.DeleteFunc(slices.Clone(list), sets(name))
	return rest, len(rest) < len(list)
}

func sets(name string) func(entry string) bool {
	return func(entry string) bool {
		own, _, _ := strings.Cut(entry, "=")
		return strings.EqualFold(strings.TrimSpace(own), strings.TrimSpace(name))
	}
}

// Digest identifies the entries of PropParameters and PropAccessRules. An instance reports it when
// it has applied or refused each of them.
func Digest(parameters, rules []string) string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%q%q", parameters, rules))
	return hex.EncodeToString(sum[:8])
}
