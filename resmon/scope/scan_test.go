package scope

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// A file that is longer than the buffer is read whole, and the buffer can be used again.
func TestProcReader(t *testing.T) {
	var r procReader
	for _, size := range []int{0, 1, 100_000, 4096, 7} {
		path, want := filepath.Join(t.TempDir(), "environ"), strings.Repeat("x", size)
		if err := os.WriteFile(path, []byte(want), 0o600); err != nil {
			t.Fatal(err)
		}
		if got, err := r.read(path); err != nil || string(got) != want {
			t.Errorf("read %d of %d bytes: %v", len(got), size, err)
		}
	}
}
