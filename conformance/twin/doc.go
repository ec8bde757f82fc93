// Package twin tests that a clustered service is never worse off than the same service alone. Each
// workload runs in a cluster, and its twin runs on one machine under plain systemd. All machines get
// the same chores of an administrator. docs/contributing/testing-twin.md describes the rules.
package twin
