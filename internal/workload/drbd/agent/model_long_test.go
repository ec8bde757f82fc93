//go:build long

package agent

import (
	"testing"
	"testing/synctest"
)

// TestMoreSeeds continues where TestModel stops.
func TestMoreSeeds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { runSeeds(t, *seedCount, 20000) })
}
