package hungdisk

import (
	"fmt"
	"os"
	"strings"
	"testing"
)

func statOf(state string, flags, pending uint64) string {
	return fmt.Sprintf("7 (a) D (b) %s 1 7 7 0 -1 %d %s%d 0 0 0", state, flags, strings.Repeat("0 ", 21), pending)
}

func TestThreadEnds(t *testing.T) {
	const ordinary, exiting, sigterm, sigkill = 0x400000, 0x400004, 1 << 14, 1 << 8
	for stat, want := range map[string]bool{
		statOf("D", ordinary, sigkill): true,
		statOf("D", exiting, 0):        true,
		statOf("Z", ordinary, 0):       true,
		statOf("D", ordinary, 0):       false,
		statOf("D", ordinary, sigterm): false, // it may have a handler
		statOf("R", ordinary, sigkill): false, // it is worth waiting for
		statOf("S", ordinary, 0):       false,
		"":                             false,
	} {
		if got := threadEnds(stat); got != want {
			t.Errorf("%q: got %t", stat, got)
		}
	}
	if !mayRun(os.Getpid()) {
		t.Error("this process counts as stuck")
	}
}

func FuzzThreadEnds(f *testing.F) {
	f.Add(statOf("D", 4, 256))
	f.Fuzz(func(t *testing.T, stat string) {
		if threadEnds(stat) && !strings.ContainsAny(stat, "DXZ") {
			t.Errorf("%q ends", stat)
		}
	})
}
