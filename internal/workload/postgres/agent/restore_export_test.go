//go:build system || long

package agent

import (
	"clusd/internal/api/postgres"
	"clusd/resmon/types"
)

// AskRestoreTest passes a call to a running instance.
func AskRestoreTest(i types.Instance, call postgres.RestoreTest) postgres.RestoreTestAnswer {
	return i.(*instance).current().testRestore(call)
}
