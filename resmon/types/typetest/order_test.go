//go:build system || long

package typetest_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"clusd/resmon/types"
	"clusd/resmon/types/typetest"
)

// TestShutdownOrder boots a systemd, and runs itself again in its namespaces.
func TestShutdownOrder(t *testing.T) {
	if os.Getenv(booted) != "" {
		shutdownOrder(t)
		return
	}
	write(t, filepath.Join(units, "sysinit.target"), "[Unit]\nDefaultDependencies=no\n")
	pid, group := startSystemd(t, map[string]string{
		"box":   "ExecStart=sleep 1000", // stands for the scope unit of a container
		"clusd": "ExecStart=sleep 1000\nExecStop=sleep 1000",
	})
	runBooted(t, pid, filepath.Join(group, "test"))
}

// shutdownOrder checks that a unit's stop waits while clusd is stopping, until it is released.
func shutdownOrder(t *testing.T) {
	t.Helper()
	systemctl(t, "start", "box", "clusd")
	if err := types.StopAfterClusd(t.Context(), "1", "box.service", "absent.scope"); err != nil {
		t.Fatal(err)
	}
	systemctl(t, "stop", "--no-block", "clusd")
	systemctl(t, "stop", "--no-block", "box")
	jobs, err := exec.Command("systemctl", "list-jobs", "--no-legend", "box.service").Output()
	if err != nil || !strings.Contains(string(jobs), "waiting") || state("box") != "active" {
		t.Errorf("the unit is %s, with the jobs %s (%v)", state("box"), jobs, err)
	}
	types.ReleaseUnits(t.Context(), "1")
	typetest.Until(t, "the unit has stopped", func() (string, bool) { return state("box"), state("box") == "inactive" })
	if got := state("clusd"); got != "deactivating" {
		t.Errorf("clusd is %s", got)
	}
}
