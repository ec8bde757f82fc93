package fileserver

import (
	"slices"
	"testing"
)

const shareTable = `
Service      pid     Machine       Connected at                     Encryption   Signing
---------------------------------------------------------------------------------------------
Data         4711    192.0.2.7     Tue Dec  1 05:40:01 2026 UTC     -            -
data 2026    4712    2001:db8::7   Tue Dec 29 05:40:02 AM 2026 UTC  -            -
`

// A number in the name of another share is not taken for a process to kill.
func TestConnectedTo(t *testing.T) {
	for share, want := range map[string][]int{"data": {4711}, "data 2026": {4712}, "dat.": nil} {
		if got := connectedTo(share, shareTable); !slices.Equal(got, want) {
			t.Errorf("%s is served by %v, want %v", share, got, want)
		}
	}
}

func FuzzConnectedTo(f *testing.F) {
	f.Add(shareTable)
	f.Fuzz(func(t *testing.T, table string) {
		if pids := connectedTo("data", table); len(pids) > 0 && slices.Min(pids) < 2 {
			t.Errorf("%v names init or a process group", pids)
		}
	})
}
