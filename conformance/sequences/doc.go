// Package sequences runs the sequences of faults of internal/testkit/sequence on real nodes.
//
// Each cluster has four groups and a promotable clone, whose applications record when they run.
// Clients write to the database and read it through every node. After each sequence the tests check
// that nothing ran twice, that no write was lost, and that the cluster became whole by itself.
// Clients of the applications judge the outages and restarts: see conformance/internal/judge.
//
// The system tier runs some sequences that have failed before, and a few random ones. The long tier
// runs all that have failed. It also runs random sequences for the time in SOAK, from the seed in
// SEED, or the line in SEQUENCE:
//
//	SOAK=10m SEED=800 go test -tags long -timeout 0 -v -run TestRandom ./conformance/sequences
//	SEQUENCE='nodes=3: cut owner; wait 3s' go test -tags long -v -run TestRandom ./conformance/sequences
package sequences
