// Package regname has the rules for registry names that the database, hive files and clients share.
//
// Names compare as Windows compares registry keys: each UTF-16 code unit is upper-cased by itself,
// whatever the locale. A surrogate pair is therefore never folded, and "ß" is not "SS". A letter is
// mapped only if its capital maps back to it, except for the final sigma. Like Windows' table, this
// leaves out dotless i, long s, micro, the Greek symbol letters and the titlecase digraphs.
// Georgian and Cherokee got capitals only in later Unicode versions, and Windows does not map them.
//
// Strings may hold unpaired surrogates, encoded as three bytes of generalized UTF-8. They are
// preserved.
package regname

import (
	"sort"
	"unicode/utf8"
)

// Upper upper-cases one UTF-16 code unit.
func Upper(u uint16) uint16 {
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

// LoneSurrogate decodes the three bytes ED A0..BF 80..BF.
func LoneSurrogate(s string) (uint16, bool) {
	if len(s) < 3 || s[0] != 0xed || s[1]&0xe0 != 0xa0 || s[2]&0xc0 != 0x80 {
		return 0, false
	}
	return 0xd000 | uint16(s[1]&0x3f)<<6 | uint16(s[2]&0x3f), true
}
