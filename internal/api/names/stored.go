package names

import (
	"encoding/binary"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// This file is about stored names that break the rule. Earlier releases accepted any name that was
// not blank, and their data is not rewritten.

// keptLength limits how many characters of an invalid name are shown.
const keptLength = 40

// Decode returns the whole text of a REG_SZ, including what follows a NUL. Only the NULs at its end
// are dropped. Half of a surrogate pair becomes a byte that is not UTF-8, which Check refuses.
func Decode(data []byte) string {
	text := make([]byte, 0, len(data)/2)
	for ; len(data) >= 2; data = data[2:] {
		r := rune(binary.LittleEndian.Uint16(data))
		if utf16.IsSurrogate(r) && len(data) >= 4 {
			if pair := utf16.DecodeRune(r, rune(binary.LittleEndian.Uint16(data[2:]))); pair != utf8.RuneError {
				r, data = pair, data[2:]
			}
		}
		if utf16.IsSurrogate(r) {
			text = append(text, 0xff)
		} else {
			text = utf8.AppendRune(text, r)
		}
	}
	return strings.TrimRight(string(text), "\x00")
}

// Shown returns the name under which the cluster shows the object with the given ID, from the data
// of its value Name. That is the stored name if it is valid, and otherwise its Substitute. It
// returns "" if the value holds nothing but its terminator.
func Shown(data []byte, id string) string {
	if len(data) <= 2 {
		return ""
	}
	stored := Decode(data)
	if Check(stored) == nil {
		return stored
	}
	return Substitute(stored, id)
}

// Substitute returns a valid name for an object whose stored name is not. It consists of the
// beginning of that name, with "_" for each forbidden character, and of the ID, which makes it unique.
func Substitute(stored, id string) string {
	start := strings.TrimSpace(harmless(stored))
	if !strings.ContainsFunc(start, visible) {
		start = "unnamed"
	}
	return start + " (" + harmless(id) + ")"
}

// harmless returns the beginning of text without forbidden characters.
func harmless(text string) string {
	var kept []rune
	for _, r := range text {
		if len(kept) == keptLength {
			return string(kept) + "..."
		}
		if forbidden(r) || r == utf8.RuneError {
			r = '_'
		}
		kept = append(kept, r)
	}
	return string(kept)
}
