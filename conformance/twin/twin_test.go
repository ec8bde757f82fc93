//go:build system || long

package twin

import (
	"cmp"
	"os"
	"testing"
)

// TestRound does a few chores of each kind, or those of SEQUENCE.
func TestRound(t *testing.T) {
	const fixed = "restart; wrong-unit; upgrade-postfix; disable; cut-off app; enable; power-cut restarting"
	playRound(t, cmp.Or(os.Getenv("SEQUENCE"), fixed))
}
