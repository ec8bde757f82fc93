//go:build system || long

package guest

import (
	"fmt"
	"os"
	"testing"

	"clusd/resmon/types"
	"clusd/resmon/types/typetest"
)

func TestMain(m *testing.M) {
	if len(os.Args) == 3 && os.Args[1] == nodeMode {
		if err := serveNode(os.Args[2]); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		return
	}
	typetest.Main(m, func() (*types.Registry, error) { return types.NewRegistry([]types.Kind{Kind()}) })
}
