//go:build system || long

package main

import (
	"os/exec"
	"strings"
	"testing"

	"clusd/internal/testkit/need"
)

// systemd finds no problem in the unit file.
func TestUnitFileWithSystemd(t *testing.T) {
	need.Programs(t, "systemd-analyze")
	// systemd-analyze prints problems even if it succeeds. The binary is not installed here.
	out, _ := exec.Command("systemd-analyze", "verify", "--man=no", "clusd.service").CombinedOutput()
	for line := range strings.Lines(string(out)) {
		if !strings.Contains(line, "is not executable") {
			t.Error(line)
		}
	}
}
