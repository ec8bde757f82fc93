//go:build long

package peer

import "testing"

func TestIdleProbesOf64(t *testing.T) { testIdleProbes(t, 64) }
