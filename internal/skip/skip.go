// Package skip skips tests that the machine cannot run, and says why. Only tests import it.
package skip

import (
	"fmt"
	"os"
	"os/exec"
	"testing"
)

// UnlessRoot skips the test unless it runs as root. The purpose completes "needs root ".
func UnlessRoot(tb testing.TB, purpose string) {
	tb.Helper()
	if os.Geteuid() != 0 {
		tb.Skip("needs root " + purpose)
	}
}

// UnlessInstalled skips the test unless all the programs are on PATH.
func UnlessInstalled(tb testing.TB, programs ...string) {
	tb.Helper()
	for _, name := range programs {
		if _, err := exec.LookPath(name); err != nil {
			tb.Skipf("needs the program %s: %v", name, err)
		}
	}
}

// All reports that TestMain runs none of the package's tests. The second line makes go test mark
// the package with "[no tests to run]" instead of a plain "ok".
func All(reason string) {
	fmt.Printf("SKIP all tests: %s\ntesting: warning: no tests to run\n", reason)
}
