//go:build mutants

package node

import (
	"clusd/conformance/mutants"
	"clusd/msrpc"
)

// enableMutants makes the server wrong for clients that ask for it: see `make mutants`.
func enableMutants(interfaces []*msrpc.Interface) { mutants.Let(interfaces) }
