// Package rpcfuzz calls every method of a real three-node cluster as an administrator, with
// well-typed but nonsensical arguments. It checks that no node exits, hangs or leaks, and that all
// nodes keep the same database.
package rpcfuzz
