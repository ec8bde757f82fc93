//go:build long

package resources

import (
	"testing"
	"time"
)

// Applications and their connections also survive an outage of 30 leases.
func TestLongNetworkOutage(t *testing.T) { rideThrough(t, 30*time.Second) }
