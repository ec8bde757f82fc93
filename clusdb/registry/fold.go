package registry

import (
	"sort"
	"strings"
	"unicode/utf8"
)

// Names compare as Windows compares registry keys: each UTF-16 code unit is upper-cased by itself,
// whatever the locale. A surrogate pair is therefore never folded, and "ß" is not "SS". A letter is
// mapped only if its capital maps back to it, except for the final sigma. Like Windows' table, this
// leaves out dotless i, long s, micro, the Greek symbol letters and the titlecase digraphs.
// Georgian and Cherokee got capitals only in later Unicode versions, and Windows does not map them.
//
// Strings may hold unpaired surrogates, encoded as three bytes of generalized UTF-8. They are
// preserved.

// foldUnit upper-cases one UTF-16 code unit.
func foldUnit(u uint16) uint16 {
	if u < utf8.RuneSelf {
		if 'a' <= u && u <= 'z' {
			u -= 'a' - 'A'
		}
		return u
	}
	i := sort.Search(len(foldRuns), func(i int) bool { return foldRuns[i].hi >= u })
	if i == len(foldRuns) {
		return u
	}
	if r := foldRuns[i]; u >= r.lo && (u-r.lo)%r.step == 0 {
		return uint16(int32(u) + r.delta)
	}
	return u
}

// NameUnits counts the UTF-16 code units of a name; ok is false when it is not (generalized) UTF-8.
func NameUnits(name string) (units int, ok bool) {
	if asciiOnly(name) {
		return len(name), true
	}
	_, units, ok = appendFolded(nil, name)
	return units, ok
}

// appendFolded appends the folded name in big-endian UTF-16, so that bytes sort as code units do.
// ok is false when the name is not (generalized) UTF-8. units is the length of the name in code
// units.
func appendFolded(dst []byte, name string) (out []byte, units int, ok bool) {
	for i := 0; i < len(name); {
		if c := name[i]; c < utf8.RuneSelf {
			dst = append(dst, 0, byte(foldUnit(uint16(c))))
			units++
			i++
			continue
		}
		r, n := utf8.DecodeRuneInString(name[i:])
		if r == utf8.RuneError && n == 1 {
			u, lone := loneSurrogate(name[i:])
			if !lone {
				return dst, units, false
			}
			r, n = rune(u), 3
		}
		i += n
		if r > 0xffff {
			r -= 0x10000
			hi, lo := 0xd800+r>>10, 0xdc00+r&0x3ff
			dst = append(dst, byte(hi>>8), byte(hi), byte(lo>>8), byte(lo))
			units += 2
			continue
		}
		u := foldUnit(uint16(r))
		dst = append(dst, byte(u>>8), byte(u))
		units++
	}
	return dst, units, true
}

// loneSurrogate decodes the three bytes ED A0..BF 80..BF.
func loneSurrogate(s string) (uint16, bool) {
	if len(s) < 3 || s[0] != 0xed || s[1]&0xe0 != 0xa0 || s[2]&0xc0 != 0x80 {
		return 0, false
	}
	return 0xd000 | uint16(s[1]&0x3f)<<6 | uint16(s[2]&0x3f), true
}

// SameName reports whether two names are equal as registry names.
func SameName(a, b string) bool {
	if a == b || asciiOnly(a) && asciiOnly(b) {
		return strings.EqualFold(a, b)
	}
	fa, _, okA := appendFolded(nil, a)
	fb, _, okB := appendFolded(nil, b)
	return okA && okB && string(fa) == string(fb)
}

func asciiOnly(s string) bool {
	for i := range len(s) {
		if s[i] >= utf8.RuneSelf {
			return false
		}
	}
	return true
}

// foldKeyName checks and folds one component of a key path.
func foldKeyName(name string) ([]byte, int, error) {
	dst, units, ok := appendFolded(nil, name)
	if !ok || units == 0 || units > MaxKeyName || strings.ContainsAny(name, "\\\x00") {
		return dst, units, ErrInvalidName
	}
	return dst, units, nil
}

// foldValueName checks and folds the name of a value; "" is the default value.
func foldValueName(dst []byte, name string) ([]byte, int, error) {
	dst, units, ok := appendFolded(dst, name)
	if !ok || units > MaxValueName || strings.Contains(name, "\x00") {
		return dst, units, ErrInvalidName
	}
	return dst, units, nil
}

// FoldName returns a string that is equal for two names exactly if SameName is true of them. A name
// in lower-case ASCII is returned unchanged.
func FoldName(name string) string {
	if asciiOnly(name) {
		return strings.ToLower(name)
	}
	folded, _, ok := appendFolded([]byte{0xff}, name) // no other letter folds to an ASCII letter
	if !ok {
		return name
	}
	return string(folded)
}
