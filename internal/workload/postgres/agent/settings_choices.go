package agent

import (
	"maps"
	"slices"
	"strings"

	"clusd/internal/api/postgres"
)

// choices holds what administrators have set. A key is an origin followed by the name of a setting,
// or rulesKey. Nothing changes a choices once it is shared.
type choices map[string]string

// The origins of settings. A later one overrides an earlier one.
const (
	fromFiles      = mainFile + ": "
	fromParameters = postgres.PropParameters + ": "
	fromAlter      = "ALTER SYSTEM: "
)

// rulesKey has all access rules as one value, because without one of them the rest may admit more.
const rulesKey = postgres.PropAccessRules

func nameInKey(key string) string { return key[strings.LastIndex(key, " ")+1:] }

// add leaves out the settings that clusd overrides.
func (c choices) add(origin string, settings ...postgres.Setting) {
	for _, s := range settings {
		if !postgres.Reserved(s.Name) && postgres.Overridden(s.Name) == "" {
			c[origin+s.Name] = s.Value
		}
	}
}

// from returns the settings of some origins, in that order.
func (c choices) from(origins ...string) (settings []postgres.Setting) {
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

// value returns the value that takes effect, or "" for PostgreSQL's default.
func (c choices) value(name string) string {
	for _, origin := range []string{fromAlter, fromParameters} {
		if value, ok := c[origin+name]; ok {
			return value
		}
	}
	if at := slices.IndexFunc(defaults, func(s postgres.Setting) bool { return s.Name == name }); at >= 0 {
		return defaults[at].Value
	}
	return c[fromFiles+name]
}

// enables reports whether a Boolean setting is on.
func (c choices) enables(name string) bool {
	value := strings.ToLower(c.value(name))
	return value == "on" || value == "1" || strings.HasPrefix(value, "t") || strings.HasPrefix(value, "y")
}

// taking returns a copy that agrees with other in some keys.
func (c choices) taking(other choices, keys ...string) choices {
	next := choices{}
	maps.Copy(next, c)
	for _, key := range keys {
		delete(next, key)
		if value, ok := other[key]; ok {
			next[key] = value
		}
	}
	return next
}

// differences returns the keys in which two choices differ, sorted.
func (c choices) differences(other choices) []string {
	keys := slices.AppendSeq(slices.Collect(maps.Keys(c)), maps.Keys(other))
	slices.Sort(keys)
	return slices.DeleteFunc(slices.Compact(keys), func(key string) bool {
		ours, here := c[key]
		theirs, there := other[key]
		return here == there && ours == theirs
	})
}

// refusal says why some keys keep their earlier values.
type refusal struct {
	keys   []string
	reason string
	kept   bool // they have worked, and stay until a real start fails
}

func (r refusal) String() string {
	verdict := " is not applied ("
	if r.kept {
		verdict = " may not work at the next start ("
	}
	return strings.Join(r.keys, " with ") + verdict + r.reason + ")"
}

// approach takes as many changes from working towards wanted as pass try, which returns the reason
// for a failure.
func approach(working, wanted choices, try func(choices) string) (choices, []refusal) {
	var refused []refusal
	var take func(changes [][]string)
	take = func(changes [][]string) {
		next := working.taking(wanted, slices.Concat(changes...)...)
		switch reason := try(next); {
		case reason == "":
			working = next
		case len(changes) == 1:
			refused = append(refused, refusal{keys: changes[0], reason: reason})
		default:
			take(changes[:len(changes)/2])
			take(changes[len(changes)/2:])
		}
	}
	for { // a change may need one that came after it
		changes := groupChanges(working.differences(wanted))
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
		if slices.Contains([]string{"ssl", "ssl_cert_file", "ssl_key_file", "ssl_passphrase_command"}, nameInKey(key)) {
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

// defaults are settings that the property Parameters may change.
var defaults = []postgres.Setting{
	{Name: "synchronous_commit", Value: "on"},
	{Name: "max_wal_senders", Value: "70"},
	{Name: "max_replication_slots", Value: "70"},
	{Name: "max_slot_wal_keep_size", Value: "10GB"},
	{Name: "wal_keep_size", Value: "256MB"}, // a new primary has no slots yet, and a rewind reads old WAL
	{Name: "wal_sender_timeout", Value: "10s"},
	{Name: "wal_receiver_timeout", Value: "10s"},
	{Name: "wal_retrieve_retry_interval", Value: "500ms"},
}
