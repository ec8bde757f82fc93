//go:build system || long

package fileserver_test

import (
	"testing"

	"clusd/resmon/types"
	"clusd/resmon/types/storage"
	"clusd/resmon/types/typetest"
)

// The resource hosts have all types of storage, because a server with its own users needs a disk.
func TestMain(m *testing.M) {
	typetest.Main(m, func() (*types.Registry, error) { return types.NewRegistry(storage.Kinds()) })
}
