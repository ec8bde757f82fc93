// Package need states what a test of the system or long tier needs from the machine.
//
// Whoever chooses one of these tiers asks for its tests to run. So the lack of root or of a program
// fails the test. Only the lack of a kernel feature skips it, because no package can supply that.
package need

import (
	"os"
	"os/exec"
	"testing"
)

// Root fails the test unless it runs as root. The purpose completes "needs root ".
func Root(tb testing.TB, purpose string) {
	tb.Helper()
	if os.Geteuid() != 0 {
		tb.Fatal("needs root " + purpose)
	}
}

// Programs fails the test unless each program is on PATH or is the path of an executable file.
func Programs(tb testing.TB, programs ...string) {
	tb.Helper()
	for _, name := range programs {
		if _, err := exec.LookPath(name); err != nil {
			tb.Fatalf("needs the program %s, which `make deps` installs: %v", name, err)
		}
	}
}

// Files fails the test unless each file or directory exists.
func Files(tb testing.TB, paths ...string) {
	tb.Helper()
	for _, path := range paths {
		if _, err := os.Stat(path); err != nil {
			tb.Fatalf("needs %s, which `make deps` installs: %v", path, err)
		}
	}
}

// Kernel skips the test if the attempt to use a feature of the kernel has returned an error. CI
// accepts the skip only if .ci/skips.txt lists the test.
func Kernel(tb testing.TB, feature string, err error) {
	tb.Helper()
	if err != nil {
		tb.Skipf("the kernel lacks %s: %v", feature, err)
	}
}
