package regname

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"testing"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"
)

// The table is sorted, agrees with Unicode for the characters that it maps, and is the one that
// existing databases were written with.
func TestFoldTable(t *testing.T) {
	t.Parallel()
	last := -1
	for _, r := range foldRuns {
		if int(r.lo) <= last || r.hi < r.lo || (r.hi-r.lo)%r.step != 0 {
			t.Errorf("run %04x to %04x follows %04x", r.lo, r.hi, last)
		}
		last = int(r.hi)
	}
	sum := sha256.New()
	for u := range 0x10000 {
		f := Upper(uint16(u))
		binary.Write(sum, binary.BigEndian, f)
		switch {
		case Upper(f) != f:
			t.Errorf("%04x folds to %04x, and that to %04x", u, f, Upper(f))
		case f != uint16(u) && unicode.ToUpper(rune(u)) != rune(f):
			t.Errorf("%04x folds to %04x, its capital is %04x", u, f, unicode.ToUpper(rune(u)))
		case u >= utf8.RuneSelf && f < utf8.RuneSelf:
			t.Errorf("%04x folds to %04x, which FoldName assumes is impossible", u, f)
		case utf16.IsSurrogate(rune(u)) && f != uint16(u):
			t.Errorf("surrogate %04x folds to %04x", u, f)
		}
	}
	const frozen = "92beba9f7fd29f55cb2d163030cf4cadf6ec52076e1d3b9dd41771c502f285e4"
	if got := fmt.Sprintf("%x", sum.Sum(nil)); got != frozen {
		t.Errorf("the folding has changed: existing databases have names that would not be found (%s)", got)
	}
}
