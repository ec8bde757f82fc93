// Package bench holds the benchmarks that run whole clusters, for docs/performance.md. It needs
// root, and Debian's etcd-server for the comparisons with etcd. Run it with `make bench` or
// `make bench-failover`.
package bench
