// Package nodes runs clusters of real clusd processes for tests and benchmarks. It needs root.
//
// Each node has its own host, which is a network namespace. One bridge per interconnect joins the
// hosts. The bridges and the clients are in a further namespace, so no traffic reaches the
// machine's own network.
//
// [Start] forms a cluster for tests of resources, and checks that it stops cleanly.
// [StartForFaults] forms a cluster for tests that kill nodes, drop packets and fill disks.
// [Supervise] runs a node of such a cluster as systemd would, on a disk that can fail.
// [StartMachines] boots machines with real systemd, on which the test forms a cluster as users do.
//
// The name of every namespace, cgroup and directory contains the process ID of the test. [Main]
// removes them when the tests end, and also removes those of an earlier run that was killed.
//
// The package uses only clusd's command line and network protocol.
package nodes
