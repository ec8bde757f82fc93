//go:build system || long

package ocf_test

import (
	"os"
	"testing"

	"clusd/resmon/types"
	"clusd/resmon/types/ocf"
	"clusd/resmon/types/typetest"
)

// debian is the agent directory of Debian's resource-agents package.
const debian = ocf.DefaultFolder

func TestMain(m *testing.M) { typetest.Main(m, registry) }

// folderVariable selects another agent directory for the test and its hosts.
const folderVariable = "CLUSD_TEST_OCF"

func registry() (*types.Registry, error) {
	folder := os.Getenv(folderVariable)
	if folder == "" {
		folder = debian
	}
	return types.NewRegistry(nil, ocf.Folder(folder, ""))
}
