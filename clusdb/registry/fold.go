package registry

import (
	"strings"
	"unicode/utf8"

	"clusd/internal/text/regname"
)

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
			dst = append(dst, 0, byte(regname.Upper(uint16(c))))
			units++
			i++
			continue
		}
		r, n := utf8.DecodeRuneInString(name[i:])
		if r == utf8.RuneError && n == 1 {
			u, lone := regname.LoneSurrogate(name[i:])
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
		u := regname.Upper(uint16(r))
		dst = append(dst, byte(u>>8), byte(u))
		units++
	}
	return dst, units, true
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
