//go:build system || long

package container

import (
	"testing"

	"clusd/resmon/types"
	"clusd/resmon/types/typetest"
)

func TestMain(m *testing.M) {
	typetest.Main(m, func() (*types.Registry, error) { return types.NewRegistry([]types.Kind{Kind()}) })
}
