package registry

import (
	"testing"
	"unicode"

	"clusd/internal/api/names"
)

// Clients merge exactly the letters that the database merges.
func TestClientsCompareNamesAlike(t *testing.T) {
	t.Parallel()
	for r := range rune(0x20000) {
		a := string(r)
		if !SameName(a, names.Fold(a)) {
			t.Errorf("%U has the key of another name, %q", r, names.Fold(a))
		}
		for _, other := range []rune{unicode.ToLower(r), unicode.ToUpper(r), unicode.SimpleFold(r)} {
			b := string(other)
			if want := SameName(a, b); names.Equal(a, b) != want || (names.Fold(a) == names.Fold(b)) != want {
				t.Errorf("%U and %U: the database says %t", r, other, want)
			}
		}
	}
}
