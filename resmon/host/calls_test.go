package host

import (
	"slices"
	"testing"
	"time"

	"clusd/resmon/guard"
)

// Calls go on while the disk stalls, and the file catches up afterwards.
func TestCallsWhileDiskStalls(t *testing.T) {
	dir := t.TempDir()
	c := newCalls(dir, "h")
	leave := c.enter("before")
	c.writing.Lock() // as a write that hangs does
	leave()
	c.enter("during")
	c.writing.Unlock()
	for end := time.Now().Add(time.Minute); !slices.Equal(guard.Running(dir, "h"), []string{"during"}); time.Sleep(time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("the file names %v", guard.Running(dir, "h"))
		}
	}
}
