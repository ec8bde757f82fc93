//go:build system || long

package checkpoint

import (
	"testing"

	"clusd/internal/testkit/need"
)

func TestRestoreForOtherUser(t *testing.T) {
	need.Root(t, "to give files to another user")
	testRestore(t, 1234, 1234)
}
