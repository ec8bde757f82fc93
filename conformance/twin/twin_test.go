//go:build system || long

package twin

import (
	"cmp"
	"os"
	"testing"
)

// TestRound does a few chores of each kind, or those of SEQUENCE.
func TestRound(t *testing.T) {
	playRound(t, cmp.Or(os.Getenv("SEQUENCE"), "restart; wrong-unit; reinstall-nginx; enable; power-cut restarting"))
}
