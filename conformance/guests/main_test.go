//go:build system || long

package guests

import (
	"os"
	"testing"

	"clusd/conformance/nodes"
)

func TestMain(m *testing.M) { os.Exit(nodes.Main(m)) }

func check(tb testing.TB, err error) {
	tb.Helper()
	if err != nil {
		tb.Fatal(err)
	}
}
