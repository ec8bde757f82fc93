package migration

import "testing"

func FuzzParseKind(f *testing.F) {
	for _, text := range []string{"", "live", "quick", "none", "Live", "warm"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		known := text == "" || text == "live" || text == "quick" || text == "none"
		if kind, err := ParseKind(text); (err == nil) != known || known && string(kind) != text {
			t.Errorf("%q: %q, %v", text, kind, err)
		}
	})
}
