// Package serving compares what the cluster says about an application with what its client sees. Its
// tests run a web server behind a floating address on real nodes, and need root.
package serving
