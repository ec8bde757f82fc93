// Package names holds the rule for the names of cluster objects. The server enforces it, and clients
// use it to explain a refusal, because [MS-CMRP] carries only a status code.
//
// Check is the rule for every object. The other functions narrow it for names that have a second
// use, such as a registry key or a host name. Their errors give the cause and the next step, and the
// caller names the object.
package names

import (
	"errors"
	"fmt"
	"strings"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"

	"clusd/internal/text/usertext"
)

// Maximum lengths of names, in UTF-16 code units.
const (
	Max        = 255 // any name; the name of a registry key has the same limit
	MaxClone   = 64  // leaves room for the node and the suffixes of derived names
	MaxHost    = 63  // a DNS label
	MaxNetBIOS = 15
)

// Check returns an error unless an object may have the name. [MS-CMRP] 3.1.1.1.4 only asks for one
// character that is not white space, so punctuation and outer spaces are valid.
func Check(name string) error {
	if !strings.ContainsFunc(name, visible) {
		return errors.New("the name is blank: use at least one visible character")
	}
	if !utf8.ValidString(name) {
		return errors.New("the name is not valid Unicode: check its encoding")
	}
	units := 0
	for _, r := range name {
		units += utf16.RuneLen(r)
	}
	if units > Max {
		return tooLong(units, Max)
	}
	if i := strings.IndexFunc(name, forbidden); i >= 0 {
		return fmt.Errorf("the name contains %s: remove it", describe(name[i:]))
	}
	return nil
}

// CheckKey is Check for a name that also names a registry key, as that of a resource type does.
func CheckKey(name string) error {
	if err := Check(name); err != nil {
		return err
	}
	if strings.Contains(name, `\`) {
		return errors.New("the name contains a backslash: remove it")
	}
	return nil
}

// CheckTopology is CheckKey for an affinity rule or a fault domain. It also refuses outer spaces.
func CheckTopology(name string) error {
	if err := CheckKey(name); err != nil {
		return err
	}
	if name != strings.TrimSpace(name) {
		return errors.New("the name begins or ends with a space: remove it")
	}
	return nil
}

// CheckClone is Check for a clone. Agents put its name into shell commands and patterns without
// quoting it.
func CheckClone(name string) error {
	cause := ""
	switch i := strings.IndexFunc(name, func(r rune) bool { return !alphanumeric(r) && !strings.ContainsRune("_.-", r) }); {
	case name == "":
		cause = "is blank"
	case i >= 0:
		cause = "contains " + describe(name[i:])
	case len(name) > MaxClone:
		cause = fmt.Sprintf("has %d characters", len(name))
	case !alphanumeric(rune(name[0])):
		cause = "starts with " + describe(name)
	default:
		return nil
	}
	return fmt.Errorf(`the name of a clone has at most %d ASCII letters, digits, "_", "." and "-", and starts with a letter or digit, but this one %s`,
		MaxClone, cause)
}

// CheckHost is Check for a cluster or a node, whose name is a DNS label of at most limit characters.
func CheckHost(name string, limit int) error {
	switch i := strings.IndexFunc(name, func(r rune) bool { return !alphanumeric(r) && r != '-' }); {
	case name == "":
		return Check(name)
	case i >= 0:
		return fmt.Errorf("the name contains %s: use only ASCII letters, digits and hyphens", describe(name[i:]))
	case len(name) > limit:
		return tooLong(len(name), limit)
	case name[0] == '-' || name[len(name)-1] == '-':
		return errors.New("the name begins or ends with a hyphen: remove it")
	case strings.Trim(name, "0123456789") == "":
		return errors.New("the name is a number: add a letter")
	}
	return nil
}

// Quote quotes a name for a message. It shortens a name that is longer than any valid one.
func Quote(name string) string {
	if utf8.RuneCountInString(name) > Max {
		return fmt.Sprintf("%.*q...", keptLength, name)
	}
	return fmt.Sprintf("%q", name)
}

func tooLong(length, limit int) error {
	return fmt.Errorf("the name has %d characters: shorten it to %d", length, limit)
}

// forbidden reports whether r would end a stored name, act on a terminal, or make XML invalid.
func forbidden(r rune) bool { return usertext.Unsafe(r) || r == 0xFFFE || r == 0xFFFF }

func visible(r rune) bool {
	return !unicode.IsSpace(r) && (r < utf8.RuneSelf || !unicode.Is(unicode.Cf, r))
}

func alphanumeric(r rune) bool {
	return 'a' <= r && r <= 'z' || 'A' <= r && r <= 'Z' || '0' <= r && r <= '9'
}

// describe names the first character of text for a message.
func describe(text string) string {
	switch r, _ := utf8.DecodeRuneInString(text); {
	case r == 0:
		return "the character NUL"
	case r == '\n' || r == '\r':
		return "a line break"
	case r == '\t':
		return "a tab"
	case r == ' ':
		return "a space"
	case forbidden(r):
		return fmt.Sprintf("the control character %U", r)
	default:
		return fmt.Sprintf("%q", string(r))
	}
}
