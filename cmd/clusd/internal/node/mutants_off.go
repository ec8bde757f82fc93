//go:build !mutants

package node

import "clusd/msrpc"

// enableMutants does nothing but in the build of `make mutants`.
func enableMutants([]*msrpc.Interface) {}
