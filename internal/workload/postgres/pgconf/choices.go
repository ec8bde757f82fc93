package pgconf

import (
	"maps"
	"slices"
	"strings"

	"clusd/internal/api/postgres"
)

// Choices holds what administrators have set. A key is an origin followed by the name of a setting,
// or RulesKey. Nothing changes a choices once it is shared.
type Choices map[string]string

// The origins of settings. A later one overrides an earlier one.
const (
	FromFiles      = MainFile + ": "
	FromParameters = postgres.PropParameters + ": "
	FromAlter      = "ALTER SYSTEM: "
)

// RulesKey has all access rules as one value, because without one of them the rest may admit more.
const RulesKey = postgres.PropAccessRules

// NameInKey returns the name of the setting in a key of Choices.
func NameInKey(key string) string { return key[strings.LastIndex(key, " ")+1:] }

// Add leaves out the settings that clusd overrides.
func (c Choices) Add(origin string, settings ...postgres.Setting) {
	for _, s := range settings {
		if !postgres.Reserved(s.Name) && postgres.Overridden(s.Name) == "" {
			c[origin+s.Name] = s.Value
		}
	}
}

// From returns the settings of some origins, in that order.
func (c Choices) From(origins ...string) (settings []postgres.Setting) {
	keys := slices.Sorted(maps.Keys(c))
	for _, origin := range origins {
		for _, key := range keys {
			if name, ok := strings.CutPrefix(key, origin); ok {
				settings = append(settings, postgres.Setting{Name: name, Value: c[key]})
			}
		}
	}
	return settings
}

// Value returns the value that takes effect, or "" for PostgreSQL's default.
func (c Choices) Value(name string) string {
	for _, origin := range []string{FromAlter, FromParameters} {
		if value, ok := c[origin+name]; ok {
			return value
		}
	}
	if at := slices.IndexFunc(Defaults, func(s postgres.Setting) bool { return s.Name == name }); at >= 0 {
		return Defaults[at].Value
	}
	return c[FromFiles+name]
}

// Enables reports whether a Boolean setting is on.
func (c Choices) Enables(name string) bool {
	value := strings.ToLower(c.Value(name))
	return value == "on" || value == "1" || strings.HasPrefix(value, "t") || strings.HasPrefix(value, "y")
}

// Taking returns a copy that agrees with other in some keys.
func (c Choices) Taking(other Choices, keys ...string) Choices {
	next := Choices{}
	maps.Copy(next, c)
	for _, key := range keys {
		delete(next, key)
		if value, ok := other[key]; ok {
			next[key] = value
		}
	}
	return next
}

// Differences returns the keys in which two choices differ, sorted.
func (c Choices) Differences(other Choices) []string {
	keys := slices.AppendSeq(slices.Collect(maps.Keys(c)), maps.Keys(other))
	slices.Sort(keys)
	return slices.DeleteFunc(slices.Compact(keys), func(key string) bool {
		ours, here := c[key]
		theirs, there := other[key]
		return here == there && ours == theirs
	})
}

// Refusal says why some keys keep their earlier values.
type Refusal struct {
	Keys   []string
	Reason string
	Kept   bool // they have worked, and stay until a real start fails
}

func (r Refusal) String() string {
	verdict := " is not applied ("
	if r.Kept {
		verdict = " may not work at the next start ("
	}
	return strings.Join(r.Keys, " with ") + verdict + r.Reason + ")"
}

// Approach takes as many changes from working towards wanted as pass try, which returns the reason
// for a failure.
func Approach(working, wanted Choices, try func(Choices) string) (Choices, []Refusal) {
	var refused []Refusal
	var take func(changes [][]string)
	take = func(changes [][]string) {
		next := working.Taking(wanted, slices.Concat(changes...)...)
		switch reason := try(next); {
		case reason == "":
			working = next
		case len(changes) == 1:
			refused = append(refused, Refusal{Keys: changes[0], Reason: reason})
		default:
			take(changes[:len(changes)/2])
			take(changes[len(changes)/2:])
		}
	}
	for { // a change may need one that came after it
		changes := groupChanges(working.Differences(wanted))
		if refused = nil; len(changes) > 0 {
			take(changes)
		}
		if len(refused) == len(changes) {
			return working, refused
		}
	}
}

// groupChanges keeps the settings of TLS together, because a certificate works only with its key.
func groupChanges(keys []string) (changes [][]string) {
	var tls []string
	for _, key := range keys {
		if slices.Contains([]string{"ssl", "ssl_cert_file", "ssl_key_file", "ssl_passphrase_command"}, NameInKey(key)) {
			tls = append(tls, key)
		} else {
			changes = append(changes, []string{key})
		}
	}
	if tls != nil {
		changes = slices.Insert(changes, 0, tls)
	}
	return changes
}

// Defaults are settings that the property Parameters may change.
var Defaults = []postgres.Setting{
	{Name: "synchronous_commit", Value: "on"},
	{Name: "max_wal_senders", Value: "70"},
	{Name: "max_replication_slots", Value: "70"},
	{Name: "max_slot_wal_keep_size", Value: "10GB"},
	{Name: "wal_keep_size", Value: "256MB"}, // a new primary has no slots yet, and a rewind reads old WAL
	{Name: "wal_sender_timeout", Value: "10s"},
	{Name: "wal_receiver_timeout", Value: "10s"},
	{Name: "wal_retrieve_retry_interval", Value: "500ms"},
}
