package scope

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
)

// A kill explains one death, and only for a while.
func TestOOMKills(t *testing.T) {
	file := filepath.Join(t.TempDir(), "memory.events")
	set := func(kills int) {
		if err := os.WriteFile(file, fmt.Appendf(nil, "oom 99\noom_kill %d\noom_group_kill 0\n", kills), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	set(7)
	k := newOOMKills(file)
	if k.claim() {
		t.Error("a kill from before the start counts")
	}
	set(8)
	k.age()
	if first, second := k.claim(), k.claim(); !first || second {
		t.Errorf("one kill, two deaths: %t, %t", first, second)
	}
	set(9)
	k.age()
	k.age()
	if k.claim() {
		t.Error("an old kill counts")
	}
}
