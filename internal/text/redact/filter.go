package redact

import (
	"slices"
	"strings"
)

// minGuessedBytes is the length below which a value that only looks like a password stays in
// messages. Such a value is mostly a switch, and removing every "1" would garble them.
const minGuessedBytes = 4

// maxFiltered limits the passwords of a Filter. The oldest are dropped first.
const maxFiltered = 1024

// Filter removes known passwords from messages. The zero Filter knows none. The methods do not
// change their receiver.
type Filter struct {
	passwords []string // oldest first
}

// WithSecret returns a filter that also removes a secret. Programs print line by line, so each line
// of the secret counts by itself.
func (f Filter) WithSecret(secret string) Filter {
	for line := range strings.Lines(secret) {
		if line = strings.TrimSpace(line); line != "" {
			others := slices.DeleteFunc(slices.Clone(f.passwords), func(p string) bool { return p == line })
			f.passwords = append(others[max(len(others)+1-maxFiltered, 0):], line)
		}
	}
	return f
}

// WithProperty returns a filter that also removes what Text or List hides in a value. It ignores a
// value that is neither a string nor a list of strings.
func (f Filter) WithProperty(name string, value any) Filter {
	add := func(password string) {
		if password = strings.Trim(password, `"'`); len(password) >= minGuessedBytes {
			f = f.WithSecret(password)
		}
	}
	switch v := value.(type) {
	case string:
		replace(name, []string{v}, false, add)
	case []string:
		replace(name, v, true, add)
	}
	return f
}

// Apply returns text with *** in place of the passwords, even if they overlap.
func (f Filter) Apply(text string) string {
	var covered []bool
	for _, p := range f.passwords {
		for from := 0; ; from += len(p) {
			at := strings.Index(text[from:], p)
			if at < 0 {
				break
			}
			if from += at; covered == nil {
				covered = make([]bool, len(text))
			}
			for i := range len(p) {
				covered[from+i] = true
			}
		}
	}
	if covered == nil {
		return text
	}
	var b strings.Builder
	for i, secret := range covered {
		if !secret {
			b.WriteByte(text[i])
		} else if i == 0 || !covered[i-1] {
			b.WriteString("***")
		}
	}
	return b.String()
}
