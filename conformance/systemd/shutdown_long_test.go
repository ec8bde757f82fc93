//go:build long

package systemd

import (
	"testing"
	"time"
)

// A stop may outlast all fixed limits of clusd and its unit.
func TestLongShutdown(t *testing.T) {
	c := start(t, 2)
	c.shutDownSlowly(t, c.Hosts[1], 310*time.Second)
}
