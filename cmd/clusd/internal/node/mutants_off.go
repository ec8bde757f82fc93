//go:build !mutants

package node

import "clusd/msrpc"

// enableMutants does nothing. Only `make mutants` builds the real version.
func enableMutants([]*msrpc.Interface) {}
