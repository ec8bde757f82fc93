//go:build mutants

package node

import (
	"clusd/conformance/mutants"
	"clusd/msrpc"
)

// enableMutants injects bugs for clients that request them. See `make mutants`.
func enableMutants(interfaces []*msrpc.Interface) { mutants.Let(interfaces) }
