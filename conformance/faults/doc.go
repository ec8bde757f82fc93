// Package faults injects faults into clusters of clusd processes while clients use them. It checks
// that no acknowledged write is lost, no read is stale and no resource runs on two nodes. The
// package has only tests. All except those of the checker need root:
//
//	make faults           # TAGS=long adds the slow tests
//	SOAK=1 ...            # more rounds; SOAK=2m limits each test
//	FAULTS_SEED=4711 ...  # repeats the faults of an earlier run
//
// Package nodes provides the hosts, networks and disks. Tests that only kill and restart nodes use
// loopback addresses.
//
// A history lists the clients' calls with their times and results. Porcupine checks the history of
// each object against the model in model_test.go. A call that ended with a broken connection or an
// RPC fault has an unknown outcome: it may take effect at any later time, or never.
package faults
