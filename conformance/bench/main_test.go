//go:build long

package bench

import (
	"os"
	"testing"

	"clusd/conformance/nodes"
)

func TestMain(m *testing.M) { os.Exit(nodes.Main(m)) }
