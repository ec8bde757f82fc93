// Package msrpc implements DCE/RPC over TCP and UDP ([C706], [MS-RPCE]): a server, an endpoint
// mapper, and small low-level clients for tools and tests.
//
// The package has no knowledge of the cluster. Callers describe each RPC interface with an
// Interface and serve its calls with a Handler. Package ndr encodes the stubs, and package auth
// authenticates clients and protects PDUs. DESIGN.md explains the design.
package msrpc
