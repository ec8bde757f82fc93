package rollout

import (
	"slices"
	"strings"
	"testing"
)

func FuzzRecord(f *testing.F) {
	f.Add([]byte(`{"done":["\u001b"],"left":["A","B"],"current":{"step":"drain"}}`))
	f.Fuzz(func(t *testing.T, data []byte) {
		r, _ := Parse(data)
		r.DropEvicted([]string{"A"})
		if r.Current.Step != StepCheck && !slices.Contains(r.Left, "A") || strings.Contains(r.String(), "\x1b") {
			t.Errorf("%q yields %#v", data, r)
		}
	})
}
