//go:build system || long

package postgresql

import (
	"os"
	"testing"

	"clusd/conformance/nodes"
)

func TestMain(m *testing.M) { os.Exit(nodes.Main(m)) }
