// Package redact decides which values look like passwords, and removes passwords from texts. The
// server, the resource hosts and clusctl all use this one rule.
package redact

import (
	"regexp"
	"slices"
	"strings"
)

// Hidden stands for a password in a value that a client may not read.
const Hidden = "(hidden)"

var (
	// passwordName matches a lower-case name that may hold a password.
	passwordName = regexp.MustCompile(`passw|passphrase|secret|token|(api|access|account|primary|private|encryption)[_.-]?key|` +
		`(^|[_.-])(pass|pw|psk|community|hexadecimal_kg|erlang_cookie)\d*$|[_.-]pwd\d*$`)
	// aboutPassword matches a name that says where a password is or how it is used.
	aboutPassword = regexp.MustCompile(`^(no|use)[_-]|(file|filepath|path|dir|script|command|cmd|database|backend|stdin|empty|timeout|ttl|` +
		`length|type|name|url|uri|[_.-]id)$`)

	// setting matches the start of NAME=VALUE and of --NAME VALUE, and the password in a URL.
	setting = regexp.MustCompile(`([\w.-]+)=|(?:^|\s)--?([\w.-]+)\s+|://[^\s/:@]*:([^\s/]+)@`)
	// word matches a value that may have quoted parts.
	word = regexp.MustCompile(`^("[^"]*"|'[^']*'|\S)+`)
)

// IsPassword reports whether the name of a property, variable or option suggests a password.
func IsPassword(name string) bool {
	name = strings.TrimLeft(strings.ToLower(name), "-")
	return passwordName.MatchString(name) && !aboutPassword.MatchString(name)
}

// Text returns the value of a property with Hidden in place of each password. That is the whole
// value if the name suggests a password. Otherwise it is what follows NAME= or --NAME for such a
// name, and the password of a URL.
func Text(name, text string) string {
	return replace(name, []string{text}, false, func(string) {})[0]
}

// List is Text for a list. An item is one argument or variable, so a password in it may have spaces.
func List(name string, items []string) []string { return replace(name, items, true, func(string) {}) }

// replace hides the passwords in a copy of items, and passes each to found.
func replace(name string, items []string, isList bool, found func(password string)) []string {
	out, whole := slices.Clone(items), IsPassword(name)
	for i, item := range items {
		afterOption := i > 0 && strings.HasPrefix(items[i-1], "-") && !strings.ContainsAny(items[i-1], "= ") && IsPassword(items[i-1])
		switch {
		case item == "":
		case whole, afterOption && item[0] != '-':
			found(item)
			out[i] = Hidden
		default:
			out[i] = replaceSettings(item, isList, found)
		}
	}
	return out
}

// replaceSettings hides the passwords within one text. With toEnd, a password ends with the text.
func replaceSettings(text string, toEnd bool, found func(password string)) string {
	var b strings.Builder
	for text != "" {
		m := setting.FindStringSubmatchIndex(text)
		if m == nil {
			break
		}
		from, to := m[1], m[1]
		switch isOption := m[4] >= 0; {
		case m[6] >= 0:
			from, to = m[6], m[7]
		case isOption && (!IsPassword(text[m[4]:m[5]]) || strings.HasPrefix(text[from:], "-")):
		case !isOption && !IsPassword(text[m[2]:m[3]]):
		case toEnd:
			to = len(text)
		default:
			to += len(word.FindString(text[from:]))
		}
		if b.WriteString(text[:from]); to > from {
			found(text[from:to])
			b.WriteString(Hidden)
		}
		text = text[to:]
	}
	return b.String() + text
}
