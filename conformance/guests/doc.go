// Package guests tests the migration of virtual machines between real nodes, each with its own
// libvirtd. The guests are those of conformance/internal/guestlab.
//
// TestRandom makes 100 migrations, each with a fault that its seed selects. SEED is the first seed,
// and ROUNDS their number:
//
//	SEED=41 ROUNDS=10 make test-long PKG=./conformance/guests TESTFLAGS='-v -run TestRandom'
package guests
