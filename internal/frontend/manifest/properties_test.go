package manifest

import (
	"testing"

	"clusd/opnums/client"
	"clusd/opnums/proplist"
)

// The registry has no signed type. Applying the same manifest again must change nothing.
func TestSignedValueEqualsStoredOne(t *testing.T) {
	stored := []client.Property{{Name: "Offset", Private: true, Syntax: proplist.SyntaxDWord, Data: []byte{0xfe, 0xff, 0xff, 0xff}}}
	for text, same := range map[string]bool{"-2": true, "2": false} {
		want := &client.Property{Name: "Offset", Private: true, Syntax: proplist.SyntaxLong}
		if err := want.SetText(text); err != nil {
			t.Fatal(err)
		}
		if have := find(stored, want); have == nil || sameValue(have, want) != same {
			t.Errorf("%s: found %+v, want equality to be %v", text, have, same)
		}
	}
}
