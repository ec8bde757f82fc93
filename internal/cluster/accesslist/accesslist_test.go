package accesslist

import (
	"strings"
	"testing"

	"clusd/clusdb/sd"
	"clusd/internal/api/access"
)

func TestResolve(t *testing.T) {
	accounts := []access.Name{{Name: "Änne", SID: "S-1-5-21-1"}, {Name: "everyone", SID: "S-1-5-21-2"}}
	for text, want := range map[string]string{"äNNE": "S-1-5-21-1", `builtin\users`: "S-1-5-32-545", "S-1-5-7": "S-1-5-7"} {
		if sid, err := Resolve(text, accounts); err != nil || sid.String() != want {
			t.Errorf("%s: %s, %v", text, sid, err)
		}
	}
	for text, want := range map[string]string{"Everyone": "ambiguous", "": "is not", `CORP\Änne`: "domain account"} {
		if _, err := Resolve(text, accounts); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", text, err)
		}
	}
}

func FuzzParseSDDL(f *testing.F) {
	for _, seed := range []string{"", sd.DefaultClusterSDDL, "D:(A;;XX;;;BA)", "))", strings.Repeat("x", 1<<20)} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if d, err := ParseSDDL(text); (d == nil) == (err == nil) {
			t.Errorf("%v, %v", d, err)
		}
	})
}
