//go:build system || long

package powershell

import (
	"os/exec"
	"testing"
)

// The cmdlets for witnesses and disks pass each store to clusctl, and no secret as an argument.
func TestStores(t *testing.T) {
	mustOutput(t, pwsh(t, exec.Command, "& testdata/stores.ps1", "CHANGES="+t.TempDir()+"/changes"))
}
