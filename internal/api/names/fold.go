package names

import (
	"strings"
	"unicode"
	"unicode/utf8"

	"clusd/internal/text/regname"
)

// Equal reports whether the cluster treats two names as one. Use it instead of strings.EqualFold,
// which merges more letters than the cluster does.
func Equal(a, b string) bool { return a == b || strings.EqualFold(a, b) && Fold(a) == Fold(b) }

// Fold returns the key of a name for maps and for sorting. That is its lower case, except for the
// letters that the cluster keeps apart from theirs, such as "İ". Do not store it.
func Fold(name string) string {
	if !strings.ContainsFunc(name, func(r rune) bool { return r >= utf8.RuneSelf }) {
		return strings.ToLower(name)
	}
	if !utf8.ValidString(name) {
		return name
	}
	return strings.Map(foldRune, name)
}

// foldRune is Fold for one character.
func foldRune(r rune) rune {
	if r > 0xffff { // the cluster compares UTF-16 code units
		return r
	}
	upper := regname.Upper(uint16(r))
	if lower := unicode.ToLower(rune(upper)); regname.Upper(uint16(lower)) == upper {
		return lower
	}
	return rune(upper)
}
