package admin

import (
	"testing"

	"clusd/failover"
)

func TestFailbackKinds(t *testing.T) {
	t.Parallel()
	for flags, want := range map[uint32]uint32{
		0: 0, 1: failover.FailbackStorage, 2: failover.FailbackGuests, 3: failover.FailbackStorage | failover.FailbackGuests,
		4: failover.FailbackPinnedGuests, 6: failover.FailbackPinnedGuests, 8: failover.FailbackGuests,
	} {
		if got := failbackKinds(flags); got != want {
			t.Errorf("flags %#x: %#x, want %#x", flags, got, want)
		}
	}
}
