//go:build system || long

package resmon

import (
	"fmt"
	"os"
	"strings"
	"testing"
)

// Every page of the guardian's program is resident and locked, so that it needs no disk to act.
func TestGuardianIsLockedInMemory(t *testing.T) {
	status := newNode(t, nil).Status()
	if !status.Locked {
		t.Fatal("the guardian reports that its memory is not locked")
	}
	smaps, err := os.ReadFile(fmt.Sprintf("/proc/%d/smaps", status.Guardian))
	if err != nil {
		t.Fatal(err)
	}
	mapping, size, checked := "", "", 0
	for line := range strings.Lines(string(smaps)) {
		switch f := strings.Fields(line); {
		case !strings.HasSuffix(f[0], ":"):
			mapping = strings.TrimSpace(line)
		case !strings.HasSuffix(mapping, self()):
		case f[0] == "Size:":
			size = f[1]
		case f[0] == "Rss:" && f[1] != size:
			t.Errorf("%s of %s kB are resident: %s", f[1], size, mapping)
		case f[0] == "VmFlags:":
			if checked++; !strings.Contains(line, " lo") {
				t.Errorf("not locked: %s", mapping)
			}
		}
	}
	if checked == 0 {
		t.Error("found no mapping of the program")
	}
}
